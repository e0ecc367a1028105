// Twenty runs the tests of tests/client/twenty.txt.
//
//	twenty ENDPOINTS PREFIX < twenty.txt
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"

	"orlop"
)

const (
	patience = 20 * time.Second
	short    = 300 * time.Millisecond
)

var escaped = regexp.MustCompile(`\\x(..)`)

func unquote(word string) string {
	if word == `""` {
		return ""
	}
	return escaped.ReplaceAllStringFunc(word, func(s string) string {
		b, _ := strconv.ParseUint(s[2:], 16, 8)
		return string([]byte{byte(b)})
	})
}

func quote(data []byte) string {
	if len(data) == 0 {
		return `""`
	}
	var out strings.Builder
	for _, b := range data {
		if b > ' ' && b < 0x7f {
			out.WriteByte(b)
		} else {
			fmt.Fprintf(&out, "\\x%02x", b)
		}
	}
	return out.String()
}

func yesOrNo(answer bool, err error) (string, error) {
	if answer {
		return "yes", err
	}
	return "no", err
}

type test struct {
	etcd       *orlop.Client
	prefix     string
	mark, last int64
	watch      *orlop.Watch
	follow     *orlop.Follow
	events     []orlop.Event // that were not asked for yet
	sessions   map[string]*orlop.Session
}

func (t *test) close() {
	if t.watch != nil {
		t.watch.Close()
	}
	if t.follow != nil {
		t.follow.Close()
	}
	for _, s := range t.sessions {
		s.Close()
	}
	t.etcd.Close()
}

func (t *test) ok(revision int64, err error) (string, error) {
	t.last = revision
	return "ok", err
}

func (t *test) shown(key []byte) string {
	return quote(key[len(t.prefix):])
}

func (t *test) list(pairs []orlop.Pair, err error) (string, error) {
	all := []string{}
	for _, p := range pairs {
		all = append(all, t.shown(p.Key)+"="+quote(p.Value))
	}
	if len(all) == 0 {
		return "-", err
	}
	return strings.Join(all, " "), err
}

func (t *test) scan(prefix string) (string, error) {
	var pairs []orlop.Pair
	scan := t.etcd.Scan(context.Background(), orlop.Get{Keys: orlop.Prefix(prefix)})
	for scan.Next() {
		pairs = append(pairs, scan.Pair())
	}
	return t.list(pairs, scan.Err())
}

func (t *test) grantedTTL(key string) (string, error) {
	pair, err := t.etcd.GetPair(context.Background(), key)
	if err != nil {
		return "", err
	}
	status, err := t.etcd.TimeToLive(context.Background(), pair.Lease, false)
	return fmt.Sprint(status.GrantedTTL), err
}

func (t *test) value(key string, revision int64) (string, error) {
	value, err := t.etcd.GetAt(key, revision)
	if err == orlop.ErrNotFound {
		return "-", nil
	}
	return quote(value), err
}

func (t *test) next(more func(time.Duration) ([]orlop.Event, error)) (string, error) {
	if len(t.events) == 0 {
		events, err := more(patience)
		if err != nil || len(events) == 0 {
			return "nothing", err
		}
		t.events = events
	}
	e := t.events[0]
	t.events = t.events[1:]
	if e.Deleted {
		return "-" + t.shown(e.Key), nil
	}
	return "+" + t.shown(e.Key) + "=" + quote(e.Value), nil
}

func (t *test) fill(key string, count int) (string, error) {
	pairs := make([]orlop.Pair, count)
	for i := range pairs {
		text := strconv.Itoa(i)
		pairs[i] = orlop.Pair{Key: []byte(key + text), Value: []byte(text)}
	}
	return t.ok(t.etcd.PutAll(pairs))
}

// A lease ends a moment after it was revoked.
func (t *test) gone(key string) (string, error) {
	follow := t.etcd.Follow(key)
	defer follow.Close()
	for end := time.Now().Add(patience); time.Now().Before(end); {
		view, err := follow.View(0, -1)
		if err != nil || view.Get(key) == nil {
			return "yes", err
		}
		if _, err := follow.Changes(patience); err != nil {
			return "", err
		}
	}
	return "no", nil
}

func (t *test) lock(key, session string) (string, error) {
	wait := patience
	if session != "one" && t.sessions["one"] != nil {
		wait = short
	}
	_, err := t.etcd.Lock(key, t.sessions[session], wait)
	return "ok", err
}

func (t *test) step(w []string) (said string, err error) {
	key := ""
	if len(w) > 1 {
		key = t.prefix + unquote(w[1])
	}
	switch w[0] {
	case "put":
		return t.ok(t.etcd.Put(key, unquote(w[2])))
	case "nameless":
		return t.ok(t.etcd.Put("", "1"))
	case "get":
		return t.value(key, 0)
	case "past":
		return t.value(key, t.mark)
	case "future":
		return t.value(key, math.MaxInt64)
	case "delete":
		count, err := t.etcd.Delete(key)
		return fmt.Sprint(count), err
	case "list":
		return t.list(t.etcd.List(key))
	case "scan":
		return t.scan(key)
	case "put-ttl":
		ttl, _ := strconv.ParseInt(w[3], 10, 64)
		result, err := t.etcd.Do(context.Background(), orlop.Put{Key: key, Value: w[2], TTL: ttl})
		return t.ok(result.Revision, err)
	case "granted-ttl":
		return t.grantedTTL(key)
	case "count":
		count, err := t.etcd.Count(key)
		return fmt.Sprint(count), err
	case "fill":
		count, _ := strconv.Atoi(w[2])
		return t.fill(key, count)
	case "create":
		return yesOrNo(t.etcd.Create(key, w[2]))
	case "swap":
		return yesOrNo(t.etcd.Replace(key, w[2], w[3]))
	case "mark":
		t.mark, err = t.etcd.Revision()
	case "compact":
		return "ok", t.etcd.Compact(t.last)
	case "watch":
		t.mark, err = t.etcd.Revision()
		t.watch = t.etcd.Watch(key, t.mark+1)
	case "watch-past":
		t.watch = t.etcd.Watch(key, t.mark+1)
	case "event":
		return t.next(t.watch.Next)
	case "follow":
		t.follow = t.etcd.Follow(key)
	case "view":
		view, err := t.follow.View(t.last, patience)
		if err != nil {
			return "", err
		}
		return t.list(view.Pairs(), nil)
	case "change":
		return t.next(t.follow.Changes)
	case "session":
		ttl, _ := strconv.ParseInt(w[2], 10, 64)
		t.sessions[w[1]], err = t.etcd.Session(ttl)
	case "hold":
		return t.ok(t.etcd.PutWith(key, w[2], t.sessions[w[3]].Lease()))
	case "end":
		t.sessions[w[1]].Close()
		delete(t.sessions, w[1])
	case "gone":
		return t.gone(key)
	case "revoke":
		return "ok", t.etcd.Revoke(t.sessions[w[1]].Lease())
	case "lost":
		return yesOrNo(t.sessions[w[1]].Lost(patience), nil)
	case "lock":
		return t.lock(key, w[2])
	case "nobody":
		nowhere := orlop.Connect(orlop.Options{Endpoints: "unix:///nonexistent/socket"})
		defer nowhere.Close()
		_, err = nowhere.Get("a")
	default:
		return "no step", nil
	}
	return "", err
}

func main() {
	var t *test
	name, count, failed := "", 0, 0
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		done, wanted, _ := strings.Cut(lines.Text(), "->")
		words := strings.Fields(done)
		if len(words) == 0 || words[0][0] == '#' {
			continue
		}
		if words[0] == "test" {
			if t != nil {
				t.close()
			}
			count++
			name = lines.Text()
			t = &test{etcd: orlop.Connect(orlop.Options{Endpoints: os.Args[1]}), prefix: fmt.Sprintf("%s%d/", os.Args[2], count),
				sessions: map[string]*orlop.Session{}}
			continue
		}
		got, err := t.step(words)
		if wrong := (*orlop.Error)(nil); errors.As(err, &wrong) {
			got = wrong.Name
		} else if err != nil {
			got = err.Error()
		}
		if got != strings.TrimSpace(wanted) {
			fmt.Printf("%s: %s, but it is %s\n", name, strings.TrimSpace(lines.Text()), got)
			failed++
		}
	}
	t.close()
	fmt.Printf("%d tests, %d failed\n", count, failed)
	if failed > 0 || count != 20 {
		os.Exit(1)
	}
}
