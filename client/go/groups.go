package orlop

/*
#include <orlop.h>

// See client/go_calls.c.
struct go_call {
	struct orlop_request *request;
	struct orlop_stream *pending;
	struct orlop_reply *reply;
};

void orlop_go_calls(struct orlop_client *c, struct go_call *calls, size_t count, int64_t wait_ms);
*/
import "C"

import (
	"runtime"
	"slices"
	"sync"
	"time"
)

// Concurrent calls of a client form groups. One goroutine of a group, its leader, sends all requests in one write and waits
// for the replies in C. The others wait on a channel, which costs no thread switch.
//
// A group never waits for another's replies before it is sent, only for goroutines that can run. Those that have just got a
// reply are likely to make another call.
type groups struct {
	mutex   sync.Mutex
	callers int       // in attempt
	forming *group    // nil: the next caller leads
	waking  int       // callers that have a result, and have not run since
	awake   sync.Cond // waking has fallen to 0
}

// A group belongs to its leader once it is no longer forming.
type group struct {
	calls    []C.struct_go_call
	members  []*member // one for each call
	deadline time.Time // after it, each member waits for its own reply
}

type member struct {
	result attempt
	woken  chan *group // with a group to lead; nil: it has its result
}

// For so few callers, forming a group costs more than it saves.
const aloneMax = 2

func newGroups() *groups {
	gs := &groups{}
	gs.awake.L = &gs.mutex
	return gs
}

// attempt is attemptAlone, in a group if there are many callers.
func (gs *groups) attempt(client *clientHandle, request *C.struct_orlop_request) attempt {
	m, g := gs.join(request)
	if m == nil {
		defer gs.leave(false)
		return attemptAlone(client, request)
	}
	if g != nil {
		gs.gather(g)
	} else {
		g = <-m.woken
	}
	if g != nil {
		gs.lead(client, g, m)
	}
	gs.leave(g == nil)
	return m.result
}

// join returns no member to a caller that stays alone, and a group to the caller that has to lead it.
func (gs *groups) join(request *C.struct_orlop_request) (m *member, formed *group) {
	gs.mutex.Lock()
	defer gs.mutex.Unlock()
	if gs.callers++; gs.callers <= aloneMax && gs.forming == nil && gs.waking == 0 {
		return nil, nil
	}
	if gs.forming == nil {
		formed = &group{}
		gs.forming = formed
	}
	m = &member{woken: make(chan *group, 1)}
	gs.forming.calls = append(gs.forming.calls, C.struct_go_call{request: request})
	gs.forming.members = append(gs.forming.members, m)
	return m, formed
}

func (gs *groups) leave(wasWaking bool) {
	gs.mutex.Lock()
	defer gs.mutex.Unlock()
	gs.callers--
	if !wasWaking {
		return
	}
	if gs.waking--; gs.waking == 0 {
		gs.awake.Signal()
	}
}

// gather lets the goroutines that can run join the forming group, and then closes it.
func (gs *groups) gather(g *group) {
	gs.mutex.Lock()
	defer gs.mutex.Unlock()
	if gs.waking == 0 {
		gs.mutex.Unlock()
		runtime.Gosched()
		gs.mutex.Lock()
	}
	for gs.waking > 0 {
		gs.awake.Wait()
	}
	gs.forming = nil
	g.deadline = time.Now().Add(blockingMs * time.Millisecond)
}

// lead returns when the leader has its result, and passes the rest of the group on.
func (gs *groups) lead(client *clientHandle, g *group, leader *member) {
	for leader.result == (attempt{}) {
		var isLast bool
		client.enterBlocking(max(time.Until(g.deadline), 0), func(ms C.int64_t) {
			C.orlop_go_calls(client.c, &g.calls[0], C.size_t(len(g.calls)), ms)
			isLast = ms == 0
		})
		gs.wake(g.takeResults(isLast), leader)
	}
	if len(g.members) > 0 {
		g.members[0].woken <- g
	}
}

// takeResults removes the members that have a reply, or all of them, and returns them.
func (g *group) takeResults(all bool) []*member {
	done := make([]*member, 0, len(g.members))
	left := 0
	for i, call := range g.calls {
		m := g.members[i]
		if call.reply == nil && !all {
			g.calls[left], g.members[left] = call, m
			left++
			continue
		}
		m.result = attempt{reply: call.reply, pending: call.pending}
		m.result.succeeded = call.reply != nil && C.orlop_code(call.reply) == C.ORLOP_OK
		done = append(done, m)
	}
	g.calls, g.members = g.calls[:left], g.members[:left]
	return done
}

func (gs *groups) wake(done []*member, leader *member) {
	done = slices.DeleteFunc(done, func(m *member) bool { return m == leader })
	gs.mutex.Lock()
	gs.waking += len(done)
	gs.mutex.Unlock()
	for _, m := range done {
		m.woken <- nil
	}
}
