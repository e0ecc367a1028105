package orlop

/*
#include <orlop.h>

#define BORROW(s) ((struct orlop_bytes){_GoStringPtr(s), _GoStringLen(s)})

static struct orlop_request *create(struct orlop_client *c, _GoString_ key, _GoString_ value)
{
	return orlop_create(c, BORROW(key), BORROW(value));
}
static struct orlop_request *replace(struct orlop_client *c, _GoString_ key, _GoString_ old, _GoString_ value)
{
	return orlop_replace(c, BORROW(key), BORROW(old), BORROW(value));
}
static struct orlop_request *add(struct orlop_client *c, _GoString_ key, int64_t n) { return orlop_add(c, BORROW(key), n); }
*/
import "C"

import "context"

// Create puts only if there is no such key.
func (c *Client) Create(key, value string) (bool, error) {
	return c.CreateContext(context.Background(), key, value)
}

// CreateContext is Create with a context.
func (c *Client) CreateContext(ctx context.Context, key, value string) (bool, error) {
	return ask(ctx, c.h, C.create(c.h.c, key, value), reply.succeeded)
}

// CreateWithTTL is Create for a key that is deleted after ttl seconds. A ttl of 0 or less is an error.
func (c *Client) CreateWithTTL(ctx context.Context, key, value string, ttl int64) (bool, error) {
	return ask(ctx, c.h, C.orlop_with(C.create(c.h.c, key, value), C.ORLOP_PUT_TTL, C.int64_t(ttl)), reply.succeeded)
}

// Replace puts only if the value is the old one. Like a put, it removes the key's TTL.
func (c *Client) Replace(key, old, value string) (bool, error) {
	return c.ReplaceContext(context.Background(), key, old, value)
}

// ReplaceContext is Replace with a context.
func (c *Client) ReplaceContext(ctx context.Context, key, old, value string) (bool, error) {
	return ask(ctx, c.h, C.replace(c.h.c, key, old, value), reply.succeeded)
}

// ReplaceWithTTL is Replace for a key that is deleted after ttl seconds. A ttl of 0 or less is an error.
func (c *Client) ReplaceWithTTL(ctx context.Context, key, old, value string, ttl int64) (bool, error) {
	return ask(ctx, c.h, C.orlop_with(C.replace(c.h.c, key, old, value), C.ORLOP_PUT_TTL, C.int64_t(ttl)), reply.succeeded)
}

// ReplaceKeepingTTL is Replace, but the key keeps its lease, and so its TTL.
func (c *Client) ReplaceKeepingTTL(ctx context.Context, key, old, value string) (bool, error) {
	return ask(ctx, c.h, with(C.replace(c.h.c, key, old, value), C.ORLOP_IGNORE_LEASE, 1), reply.succeeded)
}

// Add adds n to a decimal counter, atomically, and returns its new value. A missing key counts as 0.
//
// ttl applies only if the key has no TTL yet. As in Put.TTL, it is in seconds, and 0 means never. A value that is not an integer, or
// a sum beyond 64 bits, is an error and changes nothing. Concurrent adds of one client to one key share a write.
func (c *Client) Add(ctx context.Context, key string, n, ttl int64) (int64, error) {
	request := with(C.add(c.h.c, key, C.int64_t(n)), C.ORLOP_PUT_TTL, ttl)
	return ask(ctx, c.h, request, func(r reply) int64 { return r.number(C.ORLOP_SUM) })
}
