/* puts -- many puts, each a call of its own, as many at a time as fit the limits.
 *
 * Calls overtake each other. So of the puts of one key, the next one begins when the one before it
 * has ended, and not at all when that has failed: it may still happen, and would undo the next. */
#include <stdlib.h>

#include "base/mem.h"
#include "client/orlop_private.h"

enum {
    CALLS_MAX = 128,             /* more make no member faster */
    BYTES_MAX = 4 * 1024 * 1024, /* of keys and values under way */
};

struct put {
    struct orlop_kv kv;
    size_t next;  /* the next one of its key; 0: it is the last */
    bool follows; /* there is one before it */
    uint32_t code;
    const char *why; /* it has failed; NULL: it has not */
};

struct call {
    struct orlop_stream *whole, *part; /* `part` NULL: free */
    size_t put;
};

struct puts {
    size_t begun; /* all before this one were, or follow another */
    size_t running, bytes, done, failed;
    int64_t revision; /* of the newest */
    struct call calls[CALLS_MAX];
};

static const char not_tried[] = TEXT_NOT_SENT "an earlier put of the same key failed";
static const char too_late[] = TEXT_NOT_SENT TEXT_DEADLINE;

/* --- the request ------------------------------------------------------------------------------ */

static int compare_keys(const struct put *a, const struct put *b)
{
    return bytes_cmp(bytes_of(a->kv.key.data, a->kv.key.len), bytes_of(b->kv.key.data, b->kv.key.len));
}

static int by_key(const void *a, const void *b, void *all)
{
    size_t i = *(const size_t *)a, n = *(const size_t *)b;
    int order = compare_keys((struct put *)all + i, (struct put *)all + n);

    return order != 0 ? order : (i > n) - (i < n);
}

static void find_followers(struct put *all, size_t count)
{
    size_t *order = mem_realloc_array(NULL, count, sizeof *order);

    for (size_t i = 0; i < count; i++)
        order[i] = i;
    qsort_r(order, count, sizeof *order, by_key, all);
    for (size_t i = 1; i < count; i++) {
        if (compare_keys(&all[order[i - 1]], &all[order[i]]) != 0)
            continue;
        all[order[i - 1]].next = order[i];
        all[order[i]].follows = true;
    }
    mem_free(order);
}

static struct orlop_bytes copy(struct arena *arena, struct orlop_bytes b)
{
    struct bytes own = arena_copy(arena, bytes_of(b.data, b.len));

    return (struct orlop_bytes){own.data, own.len};
}

static struct orlop_kv copy_pair(struct arena *arena, const struct orlop_kv *kv)
{
    return (struct orlop_kv){copy(arena, kv->key), copy(arena, kv->value), .lease = kv->lease};
}

struct orlop_request *orlop_put_all(struct orlop_client *c, const struct orlop_kv *pairs, size_t count)
{
    static const struct request_kind kind = {.stream = &run_puts, .call = &run_puts};
    MEMORY_OF(c);
    struct orlop_request *r = request_new(c, &kind);

    r->m.puts.count = count;
    r->m.puts.all = arena_zalloc(&r->arena, (count + 1) * sizeof *r->m.puts.all);
    for (size_t i = 0; i < count; i++)
        r->m.puts.all[i].kv = copy_pair(&r->arena, &pairs[i]);
    find_followers(r->m.puts.all, count);
    return r;
}

/* --- what comes of it ------------------------------------------------------------------------- */

static void fail(struct orlop_stream *s, size_t i, uint32_t code, const char *why)
{
    struct puts *p = s->state;
    struct put *all = s->request->m.puts.all, *put = &all[i];

    put->code = code;
    put->why = why;
    for (p->failed++; put->next != 0; p->failed++) {
        put = &all[put->next];
        put->code = ORLOP_UNAVAILABLE;
        put->why = not_tried;
    }
}

static struct orlop_reply *result(const struct orlop_stream *s)
{
    const struct puts *p = s->state;
    struct orlop_reply *r = reply_empty(0);

    r->count = (int64_t)p->done;
    r->numbers[ORLOP_HEADER_REVISION] = p->revision;
    if (p->failed == 0)
        return r;
    r->kvs = arena_alloc(r->arena, p->failed * sizeof *r->kvs);
    r->names = arena_alloc(r->arena, p->failed * sizeof *r->names);
    for (size_t i = 0; r->kv_count < p->failed; i++) {
        const struct put *put = &s->request->m.puts.all[i];

        if (put->why == NULL)
            continue;
        if (r->kv_count == 0)
            r->code = put->code;
        r->kvs[r->kv_count++] = copy_pair(r->arena, &put->kv);
        r->names[r->name_count++] =
            put->why == not_tried ? not_tried
                                  : (const char *)arena_copy(r->arena, bytes_of(put->why, strlen(put->why) + 1)).data;
    }
    r->text = r->names[0];
    r->reason = reason_of(r->text);
    return r;
}

/* --- calls ------------------------------------------------------------------------------------ */

static size_t bytes_in(const struct orlop_stream *s, size_t i)
{
    const struct orlop_kv *kv = &s->request->m.puts.all[i].kv;

    return kv->key.len + kv->value.len;
}

static void go_on(struct orlop_stream *s);

static void ended(void *ctx, struct orlop_stream *part, struct orlop_reply *reply);

/* There is a free one. */
static void send_put(struct orlop_stream *s, size_t i)
{
    struct puts *p = s->state;
    const struct orlop_kv *kv = &s->request->m.puts.all[i].kv;
    struct call *call = p->calls;
    struct orlop_stream *part =
        run_new(orlop_with(orlop_put(s->client, kv->key, kv->value), ORLOP_LEASE, kv->lease), &run_call);

    while (call->part != NULL)
        call++;
    *call = (struct call){s, part, i};
    part->deadline_ms = s->deadline_ms;
    part->sink = ended;
    part->ctx = call;
    p->running++;
    p->bytes += bytes_in(s, i);
    run_begin(part);
}

static void begin(struct orlop_stream *s, size_t i)
{
    if (run_left_ms(s) > 0)
        send_put(s, i);
    else
        fail(s, i, ORLOP_DEADLINE_EXCEEDED, too_late);
}

static void ended(void *ctx, struct orlop_stream *part, struct orlop_reply *reply)
{
    struct call *call = ctx;
    struct orlop_stream *s = call->whole;
    struct puts *p = s->state;
    size_t i = call->put, next = s->request->m.puts.all[i].next;

    run_stop(part);
    call->part = NULL;
    p->running--;
    p->bytes -= bytes_in(s, i);
    if (reply->code != ORLOP_OK) {
        fail(s, i, reply->code, request_text(s->request, reply->text));
    } else {
        p->done++;
        if (reply->numbers[ORLOP_HEADER_REVISION] > p->revision)
            p->revision = reply->numbers[ORLOP_HEADER_REVISION];
        if (next != 0)
            begin(s, next);
    }
    orlop_reply_free(reply);
    go_on(s);
}

static void go_on(struct orlop_stream *s)
{
    struct puts *p = s->state;

    while (p->begun < s->request->m.puts.count && p->running < CALLS_MAX && p->bytes < BYTES_MAX) {
        size_t i = p->begun++;
        if (!s->request->m.puts.all[i].follows)
            begin(s, i);
    }
    if (p->running == 0)
        run_end(s, result(s));
}

static void stop(struct orlop_stream *s)
{
    struct puts *p = s->state;

    for (size_t i = 0; i < CALLS_MAX; i++)
        if (p->calls[i].part != NULL)
            run_stop(p->calls[i].part);
}

const struct runner run_puts = {.state_bytes = sizeof(struct puts), .timed = true, .start = go_on, .stop = stop};
