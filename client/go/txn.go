package orlop

/*
#include <orlop.h>

#define BORROW(s) ((struct orlop_bytes){_GoStringPtr(s), _GoStringLen(s)})

static struct orlop_request *get(struct orlop_client *c, _GoString_ key) { return orlop_get(c, BORROW(key)); }
static struct orlop_request *del(struct orlop_client *c, _GoString_ key) { return orlop_delete(c, BORROW(key)); }
static struct orlop_request *put(struct orlop_client *c, _GoString_ key, _GoString_ value)
{
	return orlop_put(c, BORROW(key), BORROW(value));
}
static void until(struct orlop_request *r, _GoString_ end) { orlop_until(r, BORROW(end)); }
static void if_number(struct orlop_request *txn, _GoString_ key, int target, int relation, int64_t number)
{
	orlop_txn_if(txn, BORROW(key), orlop_str(""), target, relation, number);
}
static void if_value(struct orlop_request *txn, _GoString_ key, int relation, _GoString_ value)
{
	orlop_txn_if_value(txn, BORROW(key), orlop_str(""), relation, BORROW(value));
}
*/
import "C"

import (
	"context"
	"fmt"
)

// Keys is one key or a range of keys.
type Keys struct {
	key, end string
	prefix   bool
}

// Key selects one key.
func Key(key string) Keys {
	return Keys{key: key}
}

// Prefix selects every key that begins with prefix.
func Prefix(prefix string) Keys {
	return Keys{key: prefix, prefix: true}
}

// Between selects the keys from start up to end, exclusive. An empty start or end leaves that side open.
func Between(start, end string) Keys {
	if end == "\x00" { // to etcd this end is open, but no key is below it
		return Keys{key: start + "\x01", end: start + "\x01"}
	}
	if start == "" {
		start = "\x00"
	}
	if end == "" {
		end = "\x00"
	}
	return Keys{key: start, end: end}
}

// bound sets the range end of a request for k.key, or of a transaction's last comparison.
func (k Keys) bound(request *C.struct_orlop_request) *C.struct_orlop_request {
	if k.prefix {
		return with(request, C.ORLOP_PREFIX, 1)
	}
	if k.end != "" {
		C.until(request, k.end)
	}
	return request
}

// Op is a Get, Put, Delete or Txn.
type Op interface {
	check() error
	request(c *C.struct_orlop_client) *C.struct_orlop_request
}

// Order is the field by which a Get sorts its pairs.
type Order int

// The orders. The zero value is ByKey.
const (
	ByKey Order = iota
	ByVersion
	ByCreateRevision
	ByModRevision
	ByValue
)

// Get reads keys.
type Get struct {
	Keys                Keys
	Limit               int64 // 0: none
	Order               Order
	Descending          bool
	Revision            int64 // 0: the latest
	KeysOnly, CountOnly bool
	Serializable        bool // read the member's local data, which may be stale
}

func (g Get) check() error {
	if g.Order < ByKey || g.Order > ByValue {
		return invalid(fmt.Sprint("unknown Order ", g.Order))
	}
	if g.Limit < 0 || g.Revision < 0 {
		return invalid("Limit and Revision must not be negative")
	}
	return nil
}

func (g Get) request(c *C.struct_orlop_client) *C.struct_orlop_request {
	r := g.Keys.bound(C.get(c, g.Keys.key))
	if g.Order != ByKey || g.Descending {
		withFlag(with(r, C.ORLOP_SORT, C.ORLOP_BY_KEY+int64(g.Order)), C.ORLOP_DESCENDING, g.Descending)
	}
	with(r, C.ORLOP_LIMIT, g.Limit)
	with(r, C.ORLOP_REVISION, g.Revision)
	withFlag(r, C.ORLOP_KEYS_ONLY, g.KeysOnly)
	withFlag(r, C.ORLOP_COUNT_ONLY, g.CountOnly)
	return withFlag(r, C.ORLOP_SERIALIZABLE, g.Serializable)
}

// Put writes a key. Use field names in its literals, because it may gain fields.
type Put struct {
	Key, Value string
	Lease      int64 // 0: none
	Previous   bool  // return the previous pair

	// TTL is the number of seconds after which the key is deleted, unless it is overwritten. An embedded sole member keeps it
	// as given. Other servers raise a TTL below their minimum, 2 seconds by default. It cannot be used with Lease.
	//
	// 0 means never. A time.Duration of under a second converts to 0, so write max(1, int64(d/time.Second)).
	TTL int64

	// KeepTTL keeps the lease of the key, which must exist. It cannot be used with Lease or TTL.
	KeepTTL bool
}

func (Put) check() error {
	return nil
}

func (p Put) request(c *C.struct_orlop_client) *C.struct_orlop_request {
	r := C.put(c, p.Key, p.Value)
	with(r, C.ORLOP_LEASE, p.Lease)
	with(r, C.ORLOP_PUT_TTL, p.TTL)
	withFlag(r, C.ORLOP_IGNORE_LEASE, p.KeepTTL)
	return withFlag(r, C.ORLOP_PREV_KV, p.Previous)
}

// Delete removes keys. Use field names in its literals, because it may gain fields.
type Delete struct {
	Keys     Keys
	Previous bool // return the deleted pairs

	// InParts deletes a range of any size in several writes, and so not atomically. After an error, run it again.
	// It cannot be used with Previous, or in a Txn.
	InParts bool
}

func (Delete) check() error {
	return nil
}

func (d Delete) request(c *C.struct_orlop_client) *C.struct_orlop_request {
	r := withFlag(d.Keys.bound(C.del(c, d.Keys.key)), C.ORLOP_PREV_KV, d.Previous)
	return withFlag(r, C.ORLOP_IN_PARTS, d.InParts)
}

// Relation is the operator of a comparison.
type Relation int

// The relations.
const (
	Equal    Relation = C.ORLOP_EQUAL
	Greater  Relation = C.ORLOP_GREATER
	Less     Relation = C.ORLOP_LESS
	NotEqual Relation = C.ORLOP_NOT_EQUAL
)

// Compare is a condition of a transaction. For a range, every key must match.
type Compare struct {
	keys     Keys
	target   C.int
	relation Relation
	number   int64
	value    string
}

// Value compares the value. It is false for a key that does not exist.
func (k Keys) Value(r Relation, value string) Compare {
	return Compare{k, C.ORLOP_VALUE_OF, r, 0, value}
}

// Version compares the version, which is 0 for a key that does not exist.
func (k Keys) Version(r Relation, version int64) Compare {
	return Compare{k, C.ORLOP_VERSION_OF, r, version, ""}
}

// CreateRevision compares the revision at which the key was created.
func (k Keys) CreateRevision(r Relation, revision int64) Compare {
	return Compare{k, C.ORLOP_CREATE_REVISION_OF, r, revision, ""}
}

// ModRevision compares the revision of the key's last change.
func (k Keys) ModRevision(r Relation, revision int64) Compare {
	return Compare{k, C.ORLOP_MOD_REVISION_OF, r, revision, ""}
}

// Lease compares the ID of the key's lease.
func (k Keys) Lease(r Relation, lease int64) Compare {
	return Compare{k, C.ORLOP_LEASE_OF, r, lease, ""}
}

// Txn runs Then if every comparison is true, and Else if not, atomically.
type Txn struct {
	If         []Compare
	Then, Else []Op
}

func (t Txn) check() error {
	for _, c := range t.If {
		if c.relation < Equal || c.relation > NotEqual {
			return invalid(fmt.Sprint("unknown Relation ", c.relation))
		}
	}
	for _, branch := range [][]Op{t.Then, t.Else} {
		for _, op := range branch {
			if err := checkOp(op); err != nil {
				return err
			}
		}
	}
	return nil
}

func (t Txn) request(client *C.struct_orlop_client) *C.struct_orlop_request {
	r := C.orlop_txn(client)
	for _, c := range t.If {
		if c.target == C.ORLOP_VALUE_OF {
			C.if_value(r, c.keys.key, C.int(c.relation), c.value)
		} else {
			C.if_number(r, c.keys.key, c.target, C.int(c.relation), C.int64_t(c.number))
		}
		c.keys.bound(r)
	}
	for _, op := range t.Then {
		C.orlop_txn_then(r, op.request(client))
	}
	for _, op := range t.Else {
		C.orlop_txn_else(r, op.request(client))
	}
	return r
}

func checkOp(op Op) error {
	if op == nil {
		return invalid("an Op is nil")
	}
	return op.check()
}

// Result is the response to an Op.
type Result struct {
	Revision  int64    // of the store
	Pairs     []Pair   // Get: the pairs found. Put and Delete with Previous: the previous pairs
	Count     int64    // Get: the keys in the whole range, regardless of the limit. Delete: the deleted keys
	More      bool     // Get: the limit left out some pairs
	Succeeded bool     // Txn: every comparison was true
	Results   []Result // Txn: one for each operation of the branch that ran
}

func (r reply) result(revision int64) Result {
	result := Result{revision, r.pairs(), r.count(), r.more(), r.succeeded(), nil}
	for i := C.size_t(0); ; i++ {
		nested := C.orlop_answer(r.r, i)
		if nested == nil {
			return result
		}
		result.Results = append(result.Results, reply{nested}.result(revision))
	}
}

// Do runs a Get, Put, Delete or Txn. A write that ctx interrupts may still be applied.
func (c *Client) Do(ctx context.Context, op Op) (Result, error) {
	if err := checkOp(op); err != nil {
		return Result{}, err
	}
	return ask(ctx, c.h, op.request(c.h.c), func(r reply) Result { return r.result(r.revision()) })
}

// GetPair returns a key with its value, revisions, version and lease, or ErrNotFound.
func (c *Client) GetPair(ctx context.Context, key string) (Pair, error) {
	pairs, err := ask(ctx, c.h, C.get(c.h.c, key), reply.pairs)
	if err != nil {
		return Pair{}, err
	}
	if len(pairs) == 0 {
		return Pair{}, ErrNotFound
	}
	return pairs[0], nil
}
