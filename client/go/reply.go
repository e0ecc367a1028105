package orlop

/*
#include <orlop.h>

// A result by value needs no allocation in Go, unlike an output parameter.
struct kvs {
	const struct orlop_kv *first;
	size_t count;
};

static struct kvs kvs(const struct orlop_reply *r)
{
	struct kvs list;

	list.first = orlop_kvs(r, &list.count);
	return list;
}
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
	list := C.kvs(r.r)
	return unsafe.Slice(list.first, int(list.count))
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
	var copier pairCopier
	for i := range kvs {
		copier.copy(&pairs[i], &kvs[i], len(kvs)-i)
	}
	return pairs
}

func (r reply) events() []Event {
	var count C.size_t
	first := C.orlop_events(r.r, &count)
	raw, events := unsafe.Slice(first, int(count)), make([]Event, int(count))
	var current, previous pairCopier
	for i := range raw {
		from, to := &raw[i], &events[i]
		current.copy(&to.Pair, &from.kv, len(raw)-i)
		to.Deleted = from._type == C.ORLOP_DELETE
		if from.prev.version != 0 {
			to.Previous = new(Pair)
			previous.copy(to.Previous, &from.prev, len(raw)-i)
		}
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
