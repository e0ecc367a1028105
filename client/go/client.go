package orlop

/*
#cgo pkg-config: orlop
#include <stdlib.h>
#include <orlop.h>
*/
import "C"

import (
	"context"
	"runtime"
	"unsafe"
)

// cStrings owns the C copies of strings.
type cStrings []*C.char

func (texts *cStrings) add(s string) *C.char {
	text := C.CString(s)
	*texts = append(*texts, text)
	return text
}

// option is nil for an empty string.
func (texts *cStrings) option(s string) *C.char {
	if s == "" {
		return nil
	}
	return texts.add(s)
}

func (texts *cStrings) free() {
	for _, text := range *texts {
		C.free(unsafe.Pointer(text))
	}
}

// Client is a client of a cluster. It is safe for concurrent use.
type Client struct {
	h *clientHandle
}

// Connect never waits: unreachable endpoints are reported by the first request.
func Connect(o Options) *Client {
	var texts cStrings
	defer texts.free()
	text := texts.option
	options := C.struct_orlop_options{
		endpoints: text(o.Endpoints), ca_file: text(o.CAFile), cert_file: text(o.CertFile), key_file: text(o.KeyFile),
		user: text(o.User), password: text(o.Password), call_timeout_ms: C.uint64_t(timeout(o.Timeout)),
		server_name: text(o.ServerName), token: text(o.Token), connect_timeout_ms: C.uint64_t(timeout(o.ConnectTimeout)),
		allocator: countingAllocator(),
	}
	options.struct_size = C.size_t(unsafe.Sizeof(options))
	c := C.orlop_connect(&options)
	h := ownClient(c)
	h.groups = newGroups()
	if h.refused = o.check(); h.refused != nil {
		C.orlop_client_shutdown(c) // so that nothing is sent
	}
	return &Client{h}
}

// Close closes the connections, and ends the client's requests, sessions, locks and watches.
func (c *Client) Close() {
	if c.h == nil {
		return
	}
	c.h.closed.set() // first, so that a woken reader knows the cause
	C.orlop_client_shutdown(c.h.c)
	runtime.KeepAlive(c.h)
	unpinSessionsOf(c.h)
}

// Get returns the value of a key, or ErrNotFound. It sees every acknowledged write.
func (c *Client) Get(key string) ([]byte, error) {
	return c.GetContext(context.Background(), key)
}

// GetContext is Get with a context.
func (c *Client) GetContext(ctx context.Context, key string) ([]byte, error) {
	return c.GetAtContext(ctx, key, 0)
}

// GetAt returns the value of a key at a revision.
func (c *Client) GetAt(key string, revision int64) ([]byte, error) {
	return c.GetAtContext(context.Background(), key, revision)
}

// GetAtContext is GetAt with a context.
func (c *Client) GetAtContext(ctx context.Context, key string, revision int64) ([]byte, error) {
	value, err := ask(ctx, c.h, Get{Keys: Key(key), Revision: revision}.request(c.h.c), reply.value)
	if err == nil && value == nil {
		err = ErrNotFound
	}
	return value, err
}

// List returns all pairs below a prefix, sorted by key. For more than fit into memory, use Scan.
func (c *Client) List(prefix string) ([]Pair, error) {
	return c.ListContext(context.Background(), prefix)
}

// ListContext is List with a context.
func (c *Client) ListContext(ctx context.Context, prefix string) ([]Pair, error) {
	return ask(ctx, c.h, Get{Keys: Prefix(prefix)}.request(c.h.c), reply.pairs)
}

// Count returns the number of keys below a prefix.
func (c *Client) Count(prefix string) (int64, error) {
	return c.CountContext(context.Background(), prefix)
}

// CountContext is Count with a context.
func (c *Client) CountContext(ctx context.Context, prefix string) (int64, error) {
	return ask(ctx, c.h, Get{Keys: Prefix(prefix), CountOnly: true}.request(c.h.c), reply.count)
}

// Revision returns the current revision of the store.
func (c *Client) Revision() (int64, error) {
	return c.RevisionContext(context.Background())
}

// RevisionContext is Revision with a context.
func (c *Client) RevisionContext(ctx context.Context) (int64, error) {
	return ask(ctx, c.h, C.orlop_revision(c.h.c), reply.revision)
}

// Put writes a key durably, and returns the revision of the store.
func (c *Client) Put(key, value string) (int64, error) {
	return c.PutContext(context.Background(), key, value)
}

// PutContext is Put with a context. A put that ctx interrupts may still be applied.
func (c *Client) PutContext(ctx context.Context, key, value string) (int64, error) {
	return ask(ctx, c.h, Put{Key: key, Value: value}.request(c.h.c), reply.revision)
}

// PutWith writes a key that is deleted when the lease ends. For a key with a TTL of its own, use Do with Put.TTL.
func (c *Client) PutWith(key, value string, lease int64) (int64, error) {
	return c.PutWithContext(context.Background(), key, value, lease)
}

// PutWithContext is PutWith with a context.
func (c *Client) PutWithContext(ctx context.Context, key, value string, lease int64) (int64, error) {
	return ask(ctx, c.h, Put{Key: key, Value: value, Lease: lease}.request(c.h.c), reply.revision)
}

// PutAll puts many pairs concurrently, those of one key in order. It is not atomic. It reads only Key, Value and Lease.
func (c *Client) PutAll(pairs []Pair) (int64, error) {
	return c.PutAllContext(context.Background(), pairs)
}

// PutAllContext is PutAll with a context. If ctx interrupts it, any of the pairs may have been written.
func (c *Client) PutAllContext(ctx context.Context, pairs []Pair) (int64, error) {
	if len(pairs) == 0 {
		return c.RevisionContext(ctx)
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
	return ask(ctx, c.h, request, reply.revision)
}

// Delete returns the number of deleted keys: 0 or 1.
func (c *Client) Delete(key string) (int64, error) {
	return c.DeleteContext(context.Background(), key)
}

// DeleteContext is Delete with a context.
func (c *Client) DeleteContext(ctx context.Context, key string) (int64, error) {
	return ask(ctx, c.h, Delete{Keys: Key(key)}.request(c.h.c), reply.count)
}

// Compact discards the history before a revision. Its space is freed in the background.
func (c *Client) Compact(revision int64) error {
	return c.CompactContext(context.Background(), revision)
}

// CompactContext is Compact with a context.
func (c *Client) CompactContext(ctx context.Context, revision int64) error {
	_, err := ask(ctx, c.h, C.orlop_compact(c.h.c, C.int64_t(revision)), reply.revision)
	return err
}
