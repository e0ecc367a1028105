//go:build cgo

package orlop

import (
	"iter"
	"sync"
	"time"
)

// WatchResponse is what the channel of a Watch or Follow delivers: events, a progress notification, which has none, or an error.
type WatchResponse struct {
	Events   []Event // of one or more whole revisions
	Revision int64   // every change up to it has been reported, so a new watch can start at the next one
	Err      error   // why the watch has ended
}

// eventStream is the reading side of a watch or a watch cache.
type eventStream struct {
	stream
	merges  bool // a response has the changes of several revisions, sorted by key
	channel *eventChannel
}

// eventChannel is the channel of Chan. Its goroutine starts only on demand.
type eventChannel struct {
	once      sync.Once
	responses chan WatchResponse
}

func newEventStream(s stream) eventStream {
	return eventStream{stream: s, channel: &eventChannel{}}
}

// response is zero when nothing came in time.
func (s *eventStream) response(wait time.Duration) WatchResponse {
	r, err := s.next(wait)
	if r.r == nil {
		return WatchResponse{Err: err}
	}
	defer r.free()
	events := r.events()
	if len(events) == 0 || s.merges {
		return WatchResponse{Events: events, Revision: r.revision()}
	}
	// While a watch catches up, the store's revision is ahead of its events.
	return WatchResponse{Events: events, Revision: events[len(events)-1].ModRevision}
}

// All iterates over the events. An error, also that of the context, is its last item. After Close it ends without one.
// Leaving the loop closes the watch.
func (s *eventStream) All() iter.Seq2[Event, error] {
	return each(&s.stream, func() ([]Event, error) {
		response := s.response(-1)
		return response.Events, response.Err
	})
}

// Chan returns the channel of the responses, for select or range. It is closed when the watch ends. The last response has the error,
// unless the program ended the watch through its context, Close, or the client's Close. Do one of those when you stop reading,
// or a goroutine stays behind the channel.
func (s *eventStream) Chan() <-chan WatchResponse {
	s.channel.once.Do(func() {
		s.channel.responses = make(chan WatchResponse, 1) // so that an error that is never read leaves no goroutine
		go s.forward(s.channel.responses)
	})
	return s.channel.responses
}

func (s *eventStream) forward(responses chan<- WatchResponse) {
	defer close(responses)
	defer s.Close()
	for {
		response := s.response(-1)
		if s.interruption() != nil {
			return
		}
		select {
		case responses <- response:
			if response.Err != nil {
				return
			}
		case <-s.ctx.Done():
			return
		case <-s.h.closed.done:
			return
		case <-s.h.client.closed.done:
			return
		}
	}
}
