package main

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"time"
)

// A datastore of three members, one of them killed every twenty seconds, each in its turn, and started again a
// few seconds later. Everything else goes on: workloads are made, changed, deleted and watched beside it. The
// API server has all endpoints and must ride through.

const (
	killPeriod = 20 * time.Second
	rideRounds = 3 // one turn: the leader is among them
	longRounds = 15
)

func testMembersKilled(t *T) {
	defer close(t.killing)
	rounds := rideRounds
	if options.long {
		rounds = longRounds
	}
	watched := t.watchMarkers()
	defer watched.stop()
	w := t.startWriters("ride")
	defer w.stop()
	gaps := w.measureGaps()
	leaders := 0
	next := time.Now().Add(3 * time.Second)
	for round := range rounds {
		time.Sleep(time.Until(next))
		next = next.Add(killPeriod)
		victim := t.store.members[round%len(t.store.members)]
		leads, err := t.store.leads(victim)
		t.must(err)
		// The leadership can move ahead of the turns.
		for i := 0; round == rounds-1 && leaders == 0 && !leads && i < len(t.store.members); i++ {
			victim = t.store.members[i]
			leads, err = t.store.leads(victim)
			t.must(err)
		}
		if leads {
			leaders++
		}
		t.outage(victim)
		watched.expect(t, round)
		t.must(t.check())
	}
	t.recovered(w)
	t.note = fmt.Sprintf("%d kills, %d of them of the leader; %d writes acknowledged, longest silence %v; %d requests of all were asked again",
		rounds, leaders, w.acks.Load(), gaps().Round(time.Millisecond), t.admin.again.Load())
	if leaders == 0 {
		t.fail("no leader was killed in %d kills", rounds)
	}
}

// whileKilled repeats a test, in a namespace of its own each time, until the last kill is over.
func whileKilled(run func(*T)) func(*T) {
	return func(t *T) {
		for round := 1; ; round++ {
			one := &T{cluster: t.cluster, name: t.name, namespace: fmt.Sprintf("%s-%d", t.namespace, round), patience: t.patience}
			one.makeNamespace()
			run(one)
			select {
			case <-t.killing:
				t.note = fmt.Sprintf("%d times", round)
				return
			case <-time.After(time.Second):
			}
		}
	}
}

// outage kills one member and starts it again on what it left.
func (t *T) outage(victim *member) {
	victim.kill()
	time.Sleep(2*time.Second + rand.N(3*time.Second))
	t.must(victim.start())
}

// testObjectsSurviveKills: one kill more, in the long form of each member, with nothing going on but the control plane
// itself: every object that the tests left is still the same.
func testObjectsSurviveKills(t *T) {
	before := t.takeInventory()
	victims := t.store.members
	if !options.long {
		victims = victims[:1]
	}
	for _, victim := range victims {
		t.outage(victim)
		t.wantInventory(before)
	}
	t.wantWorking("after-kills")
	t.note = fmt.Sprintf("%d objects", len(before))
}

// testMembersEqual compares the whole history of all members at one revision. The API server compacts every ten
// seconds, so they are asked again until no compaction fell between the answers.
func testMembersEqual(t *T) {
	var hashes []memberHash
	t.eventually("the hashes of all members, none compacted meanwhile", func() string {
		var err error
		if hashes, err = t.store.hashes(); err != nil {
			return err.Error()
		}
		for _, h := range hashes[1:] {
			if h.CompactRevision != hashes[0].CompactRevision || h.HashRevision != hashes[0].HashRevision {
				return fmt.Sprint(hashes)
			}
		}
		return ""
	})
	t.wantEqual("number of members that answered", len(hashes), len(t.store.members))
	for _, h := range hashes[1:] {
		if h.Hash != hashes[0].Hash {
			t.fail("the members differ: %v", hashes)
		}
	}
	t.note = fmt.Sprintf("hash %d at revision %d, compacted at %d", hashes[0].Hash, hashes[0].HashRevision, hashes[0].CompactRevision)
}

// testEventsKept and testEventsGone: an event is held by a lease of the datastore. A new leader grants every lease its
// whole time again, so after kills an event may go late, by one time to live; never early, and it does go.
func testEventsKept(t *T) {
	born := time.Now() // the first of them
	for i := range 20 {
		t.createEvent(fmt.Sprintf("ride-%02d", i))
	}
	t.joinAsync()
	for time.Since(born) < eventTTL-2*time.Second {
		count := len(t.get(t.path("v1", "events")).items())
		if count != 20 && time.Since(born) < eventTTL {
			t.fail("%d of 20 events are there after %v of their %v", count, time.Since(born), eventTTL)
		}
		time.Sleep(500 * time.Millisecond)
	}
}

func testEventsGone(t *T) {
	t.eventually("the events of events-kept to go", func() string {
		keys, err := t.store.keys("/registry/events/events-kept/ride-")
		t.must(err)
		if len(keys) != 0 {
			return fmt.Sprintf("%d are left", len(keys))
		}
		return ""
	})
}

// memberHash is one member's answer to HashKV.
type memberHash struct {
	Endpoint        string
	Hash            uint32
	HashRevision    int64
	CompactRevision int64
}

// hashes asks every member for the hash of everything up to one revision that is now past.
func (d *datastore) hashes() ([]memberHash, error) {
	out, err := d.etcdctl("get", "any", "-w", "json")
	if err != nil {
		return nil, fmt.Errorf("etcdctl get: %s", out)
	}
	var now struct{ Header struct{ Revision int64 } }
	if err := json.Unmarshal([]byte(out), &now); err != nil {
		return nil, err
	}
	out, err = d.etcdctl("endpoint", "hashkv", fmt.Sprintf("--rev=%d", now.Header.Revision), "-w", "json")
	if err != nil {
		return nil, fmt.Errorf("etcdctl endpoint hashkv: %s", out)
	}
	var answers []struct {
		Endpoint string
		HashKV   struct {
			Hash            uint32
			HashRevision    int64 `json:"hash_revision"`
			CompactRevision int64 `json:"compact_revision"`
		}
	}
	if err := json.Unmarshal([]byte(out), &answers); err != nil {
		return nil, fmt.Errorf("etcdctl endpoint hashkv: %w in %q", err, out)
	}
	var hashes []memberHash
	for _, a := range answers {
		hashes = append(hashes, memberHash{a.Endpoint, a.HashKV.Hash, a.HashKV.HashRevision, a.HashKV.CompactRevision})
	}
	return hashes, nil
}

// leads tells whether this member says that it is the leader.
func (d *datastore) leads(m *member) (bool, error) {
	out, err := d.etcdctl("endpoint", "status", "-w", "json")
	if err != nil {
		return false, fmt.Errorf("etcdctl endpoint status: %s", out)
	}
	var answers []struct {
		Endpoint string
		Status   struct {
			Header struct {
				MemberID uint64 `json:"member_id"`
			}
			Leader uint64
		}
	}
	if err := json.Unmarshal([]byte(out), &answers); err != nil {
		return false, fmt.Errorf("etcdctl endpoint status: %w in %q", err, out)
	}
	for _, a := range answers {
		if strings.HasSuffix(m.url, a.Endpoint) || a.Endpoint == m.url {
			return a.Status.Leader == a.Status.Header.MemberID, nil
		}
	}
	return false, fmt.Errorf("%s is missing in %s", m.url, out)
}

// measureGaps watches the writers; the function it returns gives the longest time without an acknowledgement.
func (w *writers) measureGaps() func() time.Duration {
	var longest atomic.Int64
	go func() {
		last, seen := time.Now(), w.acks.Load()
		for {
			select {
			case <-w.ctx.Done():
				return
			case <-time.After(10 * time.Millisecond):
			}
			if acks := w.acks.Load(); acks != seen {
				last, seen = time.Now(), acks
			}
			longest.Store(max(longest.Load(), int64(time.Since(last))))
		}
	}()
	return func() time.Duration { return time.Duration(longest.Load()) }
}
