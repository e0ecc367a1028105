#include "server/dashboard/slow_calls.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>

#include "base/json/write.h"
#include "base/mem.h"
#include "base/min.h"
#include "base/os/clock.h"
#include "base/os/peer_address.h"

enum { KEPT = 50, COMMON_NAME_BYTES = 64 };

struct slow_call {
    const struct grpc_method *method;
    int64_t unix_s;
    uint64_t took_ms;
    uint64_t request_bytes;
    uint8_t key[GRPC_HEAD_BYTES], common_name[COMMON_NAME_BYTES];
    size_t key_len, common_name_len;
    bool key_is_cut;
    char address[PEER_ADDRESS_BYTES]; /* "": unknown */
};

struct slow_calls {
    pthread_mutex_t lock;
    struct slow_call calls[KEPT];
    size_t noted; /* ever */
};

struct slow_calls *slow_calls_new(void)
{
    struct slow_calls *s = mem_zalloc(sizeof *s);

    pthread_mutex_init(&s->lock, NULL);
    return s;
}

void slow_calls_free(struct slow_calls *s)
{
    if (s == NULL)
        return;
    pthread_mutex_destroy(&s->lock);
    mem_free(s);
}

static size_t copy_some(uint8_t *to, size_t size, struct bytes from)
{
    const size_t len = (size_t)min_u64(from.len, size);

    if (len > 0)
        memcpy(to, from.data, len);
    return len;
}

void slow_calls_note(struct slow_calls *s, const struct grpc_slow_call *call, struct bytes key, bool key_is_cut)
{
    struct slow_call c = {.method = call->method,
                          .unix_s = (int64_t)clock_unix_s(),
                          .took_ms = call->took_ns / 1000000,
                          .request_bytes = call->request_bytes,
                          .key_is_cut = key_is_cut};

    c.key_len = copy_some(c.key, sizeof c.key, key);
    c.common_name_len = copy_some(c.common_name, sizeof c.common_name, call->common_name);
    snprintf(c.address, sizeof c.address, "%s", strcmp(call->remote, "@") == 0 ? "Unix socket" : call->remote);
    pthread_mutex_lock(&s->lock);
    s->calls[s->noted++ % KEPT] = c;
    pthread_mutex_unlock(&s->lock);
}

/* --- JSON ------------------------------------------------------------------------------------- */

/* The permission for a cut key says nothing about the real one. */
static void append_key(const struct slow_call *c, const struct slow_calls_viewer *v, struct buf *out)
{
    const struct bytes key = bytes_of(c->key, c->key_len);

    if (!v->sees_all && (c->key_is_cut || v->may_read == NULL || !v->may_read(v->ctx, key))) {
        json_write_bool(out, "key_hidden", true);
        return;
    }
    json_write_base64(out, "key", key);
    if (c->key_is_cut)
        json_write_bool(out, "key_cut", true);
}

static void append_call(const struct slow_call *c, const struct slow_calls_viewer *v, struct buf *out)
{
    json_begin_object(out, NULL);
    json_write_int(out, "at", c->unix_s);
    json_write_text(out, "service", c->method->service);
    json_write_text(out, "method", c->method->name);
    json_write_uint(out, "ms", c->took_ms);
    json_write_uint(out, "bytes", c->request_bytes);
    if (c->key_len > 0)
        append_key(c, v, out);
    if (!v->sees_all)
        json_write_bool(out, "client_hidden", true);
    if (v->sees_all && c->address[0] != '\0')
        json_write_text(out, "client", c->address);
    if (v->sees_all && c->common_name_len > 0)
        json_write_base64(out, "certificate", bytes_of(c->common_name, c->common_name_len));
    json_end_object(out);
}

void slow_calls_json(struct slow_calls *s, const struct slow_calls_viewer *viewer, struct buf *out)
{
    json_begin_array(out, NULL);
    pthread_mutex_lock(&s->lock);
    for (size_t i = 0; i < s->noted && i < KEPT; i++)
        append_call(&s->calls[(s->noted - 1 - i) % KEPT], viewer, out);
    pthread_mutex_unlock(&s->lock);
    json_end_array(out);
}
