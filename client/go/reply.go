package orlop

/*
#include <orlop.h>
*/
import "C"

import "unsafe"

// Pair is a key and its value.
type Pair struct {
	Key, Value                                  []byte
	CreateRevision, ModRevision, Version, Lease int64
}

// Event is a pair that was put, or a key that was deleted. Use field names in its literals, because it may gain fields.
type Event struct {
	Pair
	Deleted  bool
	Previous *Pair // from a watch cache, or a watch with WatchOptions.Previous; nil: the key did not exist
}

func take(b C.struct_orlop_bytes) []byte {
	return append([]byte{}, unsafe.Slice((*byte)(b.data), int(b.len))...)
}

func pairOf(kv *C.struct_orlop_kv) Pair {
	return Pair{take(kv.key), take(kv.value), int64(kv.create_revision), int64(kv.mod_revision), int64(kv.version), int64(kv.lease)}
}

// reply is an answer of the library's that is no error.
type reply struct {
	r *C.struct_orlop_reply
}

func checked(r *C.struct_orlop_reply) (reply, error) {
	if C.orlop_code(r) == C.ORLOP_OK {
		return reply{r}, nil
	}
	return reply{}, failure(r)
}

// failure frees a reply that is an error.
func failure(r *C.struct_orlop_reply) error {
	defer C.orlop_reply_free(r)
	return newError(C.orlop_code(r), C.GoString(C.orlop_text(r)))
}

func (r reply) free() {
	C.orlop_reply_free(r.r)
}

// kvs live as long as the reply.
func (r reply) kvs() []C.struct_orlop_kv {
	var count C.size_t
	first := C.orlop_kvs(r.r, &count)
	return unsafe.Slice(first, int(count))
}

func (r reply) pairs() []Pair {
	return r.pairsIn(nil)
}

// pairsIn reuses the memory of a list, if that is large enough.
func (r reply) pairsIn(pairs []Pair) []Pair {
	kvs := r.kvs()
	if pairs == nil || cap(pairs) < len(kvs) {
		pairs = make([]Pair, len(kvs))
	}
	pairs = pairs[:len(kvs)]
	for i := range kvs {
		pairs[i] = pairOf(&kvs[i])
	}
	return pairs
}

func eventOf(e *C.struct_orlop_event) Event {
	event := Event{Pair: pairOf(&e.kv), Deleted: e._type == C.ORLOP_DELETE}
	if e.prev.version != 0 {
		previous := pairOf(&e.prev)
		event.Previous = &previous
	}
	return event
}

func (r reply) events() []Event {
	var count C.size_t
	first := C.orlop_events(r.r, &count)
	raw, events := unsafe.Slice(first, int(count)), make([]Event, int(count))
	for i := range raw {
		events[i] = eventOf(&raw[i])
	}
	return events
}

// value of the first pair; nil: there is none.
func (r reply) value() []byte {
	for _, kv := range r.kvs() {
		return take(kv.value)
	}
	return nil
}

func (r reply) count() int64 {
	return int64(C.orlop_count(r.r))
}

func (r reply) more() bool {
	return bool(C.orlop_more(r.r))
}

func (r reply) succeeded() bool {
	return bool(C.orlop_succeeded(r.r))
}

func (r reply) revision() int64 {
	return r.number(C.ORLOP_HEADER_REVISION)
}

func (r reply) lease() int64 {
	return r.number(C.ORLOP_LEASE_ID)
}

func (r reply) number(which C.enum_orlop_number) int64 {
	return int64(C.orlop_number(r.r, which))
}

// with sets an option. 0 is the default of every option of a new request but the timeout, and needs no cgo call.
func with(request *C.struct_orlop_request, option C.enum_orlop_option, value int64) *C.struct_orlop_request {
	if value == 0 && option != C.ORLOP_TIMEOUT_MS {
		return request
	}
	return C.orlop_with(request, option, C.int64_t(value))
}

func withFlag(request *C.struct_orlop_request, option C.enum_orlop_option, on bool) *C.struct_orlop_request {
	if !on {
		return request
	}
	return with(request, option, 1)
}
