package orlop

/*
#include <stdlib.h>
#include <orlop.h>
*/
import "C"

import (
	"context"
	"runtime"
	"strconv"
	"strings"
	"unsafe"
)

// Status is the state of one member.
type Status struct {
	MemberID                      uint64
	LeaderID                      uint64 // 0 if the member knows no leader
	Version                       string // the etcd version that it implements
	Revision                      int64
	Term, RaftIndex, AppliedIndex uint64
	DBBytes, DBBytesInUse         int64
	QuotaBytes                    int64 // 0 from etcd before 3.6
	IsLearner                     bool
	Errors                        []string // active alarms, and a missing leader
}

// Member is a member of the cluster.
type Member struct {
	ID                   uint64
	Name                 string // empty if it was added and has not started yet
	PeerURLs, ClientURLs []string
	IsLearner            bool
}

// AlarmType is the cause of an alarm.
type AlarmType int

// The causes of alarms.
const (
	NoSpace AlarmType = 1 // the database has reached its quota
	Corrupt AlarmType = 2 // a member's data differs from the others'
)

func (t AlarmType) String() string {
	switch t {
	case NoSpace:
		return "NOSPACE"
	case Corrupt:
		return "CORRUPT"
	}
	return strconv.Itoa(int(t))
}

// Alarm makes the cluster reject writes while it is active.
type Alarm struct {
	MemberID uint64
	Type     AlarmType
}

// Status returns the state of the member that the client is connected to.
func (c *Client) Status(ctx context.Context) (Status, error) {
	return ask(ctx, c.h, C.orlop_status(c.h.c), reply.status)
}

// Members lists the members of the cluster. It needs a quorum.
func (c *Client) Members(ctx context.Context) ([]Member, error) {
	return ask(ctx, c.h, C.orlop_members(c.h.c), reply.members)
}

// RemoveMember removes a member for good, given its ID. It needs a quorum. A dead member counts as a voter until it is removed.
func (c *Client) RemoveMember(ctx context.Context, id uint64) error {
	_, err := ask(ctx, c.h, C.orlop_member_remove(c.h.c, C.uint64_t(id)), reply.revision)
	return err
}

// Alarms lists the active alarms of all members.
func (c *Client) Alarms(ctx context.Context) ([]Alarm, error) {
	return ask(ctx, c.h, C.orlop_alarms(c.h.c), reply.alarms)
}

// Disarm clears an alarm. Remove its cause first, or it returns.
func (c *Client) Disarm(ctx context.Context, alarm Alarm) error {
	_, err := ask(ctx, c.h, C.orlop_alarm_disarm(c.h.c, C.uint64_t(alarm.MemberID), C.enum_orlop_alarm_type(alarm.Type)), reply.revision)
	return err
}

// CompactPhysical is like CompactContext, but waits until the old revisions are removed.
func (c *Client) CompactPhysical(ctx context.Context, revision int64) error {
	_, err := ask(ctx, c.h, withFlag(C.orlop_compact(c.h.c, C.int64_t(revision)), C.ORLOP_PHYSICAL, true), reply.revision)
	return err
}

// Snapshot saves an etcd snapshot file and returns its size. The file is replaced atomically, and only its owner can read it.
// Options.Timeout limits only the start.
func (c *Client) Snapshot(ctx context.Context, path string) (int64, error) {
	if c.h.refused != nil {
		return 0, c.h.refused
	}
	if strings.Contains(path, "\x00") {
		return 0, invalid("the path contains a zero byte")
	}
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	name := C.CString(path)
	defer C.free(unsafe.Pointer(name))
	defer runtime.KeepAlive(c.h)
	s := C.orlop_open(C.orlop_snapshot(c.h.c), nil, nil)
	defer C.orlop_close(s)
	defer cancelWith(ctx, c.h, s)()
	r, err := checked(C.orlop_snapshot_save(s, name))
	if err != nil {
		return 0, cause(ctx, err)
	}
	defer r.free()
	return r.count(), nil
}

func (r reply) status() Status {
	s := Status{
		MemberID: uint64(r.number(C.ORLOP_MEMBER_ID)), LeaderID: uint64(r.number(C.ORLOP_LEADER_ID)),
		Version: string(take(C.orlop_chunk(r.r))), Revision: r.revision(), Term: uint64(r.number(C.ORLOP_TERM)),
		RaftIndex: uint64(r.number(C.ORLOP_RAFT_INDEX)), AppliedIndex: uint64(r.number(C.ORLOP_APPLIED_INDEX)),
		DBBytes: r.number(C.ORLOP_DB_BYTES), DBBytesInUse: r.number(C.ORLOP_DB_BYTES_IN_USE),
		QuotaBytes: r.number(C.ORLOP_QUOTA_BYTES), IsLearner: r.number(C.ORLOP_IS_LEARNER) != 0,
	}
	var count C.size_t
	first := C.orlop_names(r.r, &count)
	for _, text := range unsafe.Slice(first, int(count)) {
		s.Errors = append(s.Errors, C.GoString(text))
	}
	return s
}

func urlsOf(list **C.char) (urls []string) {
	for ; *list != nil; list = (**C.char)(unsafe.Add(unsafe.Pointer(list), unsafe.Sizeof(*list))) {
		urls = append(urls, C.GoString(*list))
	}
	return urls
}

func (r reply) members() (members []Member) {
	var count C.size_t
	first := C.orlop_member_list(r.r, &count)
	for _, m := range unsafe.Slice(first, int(count)) {
		members = append(members, Member{uint64(m.id), C.GoString(m.name), urlsOf(m.peer_urls), urlsOf(m.client_urls), bool(m.is_learner)})
	}
	return members
}

func (r reply) alarms() (alarms []Alarm) {
	var count C.size_t
	first := C.orlop_alarm_list(r.r, &count)
	for _, a := range unsafe.Slice(first, int(count)) {
		alarms = append(alarms, Alarm{uint64(a.member_id), AlarmType(a._type)})
	}
	return alarms
}
