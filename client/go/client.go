package orlop

/*
#cgo pkg-config: orlop
#include <stdlib.h>
#include <orlop.h>

// Strings are borrowed for the call: the library copies what it keeps.
static struct orlop_bytes borrow(_GoString_ s) { return (struct orlop_bytes){_GoStringPtr(s), _GoStringLen(s)}; }

static struct orlop_request *get(struct orlop_client *c, _GoString_ key) { return orlop_get(c, borrow(key)); }
static struct orlop_request *put(struct orlop_client *c, _GoString_ key, _GoString_ value)
{
	return orlop_put(c, borrow(key), borrow(value));
}
static struct orlop_request *del(struct orlop_client *c, _GoString_ key) { return orlop_delete(c, borrow(key)); }
static struct orlop_request *create(struct orlop_client *c, _GoString_ key, _GoString_ value)
{
	struct orlop_request *txn = orlop_txn_if(orlop_txn(c), borrow(key), orlop_str(""), ORLOP_VERSION_OF, ORLOP_EQUAL, 0);

	return orlop_txn_then(txn, put(c, key, value));
}
static struct orlop_request *replace(struct orlop_client *c, _GoString_ key, _GoString_ old, _GoString_ value)
{
	struct orlop_request *txn = orlop_txn_if_value(orlop_txn(c), borrow(key), orlop_str(""), ORLOP_EQUAL, borrow(old));

	return orlop_txn_then(txn, put(c, key, value));
}
static struct orlop_request *lock(struct orlop_client *c, _GoString_ name, int64_t lease)
{
	return orlop_lock(c, borrow(name), lease);
}
static struct orlop_request *watch(struct orlop_client *c, _GoString_ key) { return orlop_watch(c, borrow(key)); }
static struct orlop_request *follow(struct orlop_client *c, _GoString_ key) { return orlop_follow(c, borrow(key)); }
*/
import "C"

import (
	"errors"
	"runtime"
	"time"
	"unsafe"
)

// ErrNotFound says that there is no such key.
var ErrNotFound = errors.New("key not found")

// Options of a client. What is not set has etcd's default.
type Options struct {
	Endpoints                 string // separated by commas
	CAFile, CertFile, KeyFile string
	User, Password            string
	Timeout                   time.Duration // of a call; 0: none
}

// Client may be used by any goroutine.
type Client struct {
	h *clientHandle
}

// Connect never waits: endpoints that cannot be reached are the answer to the first request.
func Connect(o Options) *Client {
	var texts []*C.char
	text := func(s string) *C.char {
		if s == "" {
			return nil
		}
		texts = append(texts, C.CString(s))
		return texts[len(texts)-1]
	}
	options := C.struct_orlop_options{
		endpoints: text(o.Endpoints), ca_file: text(o.CAFile), cert_file: text(o.CertFile), key_file: text(o.KeyFile),
		user: text(o.User), password: text(o.Password), call_timeout_ms: C.uint64_t(timeout(o.Timeout)),
	}
	options.struct_size = C.size_t(unsafe.Sizeof(options))
	c := C.orlop_connect(&options)
	for _, t := range texts {
		C.free(unsafe.Pointer(t))
	}
	return &Client{ownClient(c)}
}

// Close also ends its calls, sessions, watches and followed prefixes.
func (c *Client) Close() {
	C.orlop_client_shutdown(c.h.c)
	runtime.KeepAlive(c.h)
	unpinSessionsOf(c.h)
}

// Get sees every put that has returned. ErrNotFound: there is no such key.
func (c *Client) Get(key string) ([]byte, error) {
	return c.GetAt(key, 0)
}

// GetAt gets it as it was at a revision.
func (c *Client) GetAt(key string, revision int64) ([]byte, error) {
	value, err := ask(c.h, with(C.get(c.h.c, key), C.ORLOP_REVISION, revision), reply.value)
	if err == nil && value == nil {
		err = ErrNotFound
	}
	return value, err
}

// List returns all pairs below a prefix, by their keys.
func (c *Client) List(prefix string) ([]Pair, error) {
	return ask(c.h, with(C.get(c.h.c, prefix), C.ORLOP_PREFIX, 1), reply.pairs)
}

// Count says how many List would return.
func (c *Client) Count(prefix string) (int64, error) {
	return ask(c.h, with(with(C.get(c.h.c, prefix), C.ORLOP_PREFIX, 1), C.ORLOP_COUNT_ONLY, 1), reply.count)
}

// Revision of the store.
func (c *Client) Revision() (int64, error) {
	return ask(c.h, with(C.get(c.h.c, "\x00"), C.ORLOP_COUNT_ONLY, 1), reply.revision)
}

// Put returns the revision of the store when the pair is on the disk.
func (c *Client) Put(key, value string) (int64, error) {
	return c.PutWith(key, value, 0)
}

// PutWith has the pair go when the lease ends.
func (c *Client) PutWith(key, value string, lease int64) (int64, error) {
	return ask(c.h, with(C.put(c.h.c, key, value), C.ORLOP_LEASE, lease), reply.revision)
}

// PutAll puts many at a time, the same key in order. Key, value and lease are read.
func (c *Client) PutAll(pairs []Pair) (int64, error) {
	if len(pairs) == 0 {
		return c.Revision()
	}
	var kv C.struct_orlop_kv
	list := C.malloc(C.size_t(len(pairs)) * C.size_t(unsafe.Sizeof(kv)))
	kvs := unsafe.Slice((*C.struct_orlop_kv)(list), len(pairs))
	lend := func(b []byte) C.struct_orlop_bytes {
		return C.struct_orlop_bytes{data: C.CBytes(b), len: C.size_t(len(b))}
	}
	for i, p := range pairs {
		kvs[i] = C.struct_orlop_kv{key: lend(p.Key), value: lend(p.Value), lease: C.int64_t(p.Lease)}
	}
	request := C.orlop_put_all(c.h.c, &kvs[0], C.size_t(len(pairs)))
	for _, kv := range kvs {
		C.free(unsafe.Pointer(kv.key.data))
		C.free(unsafe.Pointer(kv.value.data))
	}
	C.free(list)
	return ask(c.h, request, reply.revision)
}

// Delete says how many there were: 0 or 1.
func (c *Client) Delete(key string) (int64, error) {
	return ask(c.h, C.del(c.h.c, key), reply.count)
}

// Create puts only if there is no such key.
func (c *Client) Create(key, value string) (bool, error) {
	return ask(c.h, C.create(c.h.c, key, value), reply.succeeded)
}

// Replace puts only if the value is the old one.
func (c *Client) Replace(key, old, value string) (bool, error) {
	return ask(c.h, C.replace(c.h.c, key, old, value), reply.succeeded)
}

// Compact forgets what was before a revision.
func (c *Client) Compact(revision int64) error {
	_, err := ask(c.h, C.orlop_compact(c.h.c, C.int64_t(revision)), reply.revision)
	return err
}

// Revoke ends a lease.
func (c *Client) Revoke(lease int64) error {
	_, err := ask(c.h, C.orlop_lease_revoke(c.h.c, C.int64_t(lease)), reply.revision)
	return err
}

// Lock waits for it, at most so long (0: for ever), and returns the key that stands for it. Delete that one, or close the session, to give it up.
func (c *Client) Lock(name string, s *Session, wait time.Duration) (string, error) {
	pairs, err := ask(c.h, with(C.lock(c.h.c, name, C.int64_t(s.lease)), C.ORLOP_TIMEOUT_MS, timeout(wait)), reply.pairs)
	if err != nil {
		return "", err
	}
	return string(pairs[0].Key), nil
}

// Watch tells every change below a prefix from a revision on; 0: every write after Watch has returned.
func (c *Client) Watch(prefix string, revision int64) *Watch {
	s := open(c.h, with(with(C.watch(c.h.c, prefix), C.ORLOP_PREFIX, 1), C.ORLOP_REVISION, revision))
	C.orlop_wait_ready(s.h.s, -1)
	return &Watch{s}
}

// Follow keeps what is below a prefix in memory, always current.
func (c *Client) Follow(prefix string) *Follow {
	return &Follow{open(c.h, with(C.follow(c.h.c, prefix), C.ORLOP_PREFIX, 1))}
}

// Session has a lease that lives for so many seconds without us.
func (c *Client) Session(ttl int64) (*Session, error) {
	s := &Session{stream: open(c.h, C.orlop_session(c.h.c, C.int64_t(ttl)))}
	r, err := s.next(-1)
	if err != nil {
		s.Close()
		return nil, err
	}
	s.lease = r.number(C.ORLOP_LEASE_ID)
	r.free()
	pinned.Store(s.h, nil)
	return s, nil
}
