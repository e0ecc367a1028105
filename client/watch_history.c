#include "client/watch_history.h"

enum { VALUE_START_BYTES = 64 }; /* a longer copy would slow every watch down */

static struct bytes start_of(struct orlop_bytes value)
{
    return bytes_of(value.data, value.len < VALUE_START_BYTES ? value.len : VALUE_START_BYTES);
}

void watch_history_note_revision(struct watch_history *h, int64_t revision)
{
    if (revision > h->revision)
        h->revision = revision;
}

void watch_history_note_events(struct watch_history *h, const struct orlop_reply *reply)
{
    const struct orlop_kv *kv = &reply->last_put;

    if (kv->mod_revision == 0 || h->read != NULL) /* the running check compares with the old put */
        return;
    buf_clear(&h->put.key);
    buf_append(&h->put.key, kv->key.data, kv->key.len);
    buf_clear(&h->put.value_start);
    buf_append_bytes(&h->put.value_start, start_of(kv->value));
    h->put.value_len = kv->value.len;
    h->put.mod_revision = kv->mod_revision;
    h->put.version = kv->version;
}

static bool has_last_put(const struct watch_history *h, const struct orlop_reply *reply)
{
    const struct orlop_kv *kv = reply->kvs;

    return h->put.mod_revision == 0 ||
           (reply->kv_count == 1 && kv->mod_revision == h->put.mod_revision && kv->version == h->put.version &&
            kv->value.len == h->put.value_len && bytes_eq(start_of(kv->value), buf_bytes(&h->put.value_start)));
}

static void end_replaced(struct orlop_stream *watch)
{
    run_end(watch, reply_error(ORLOP_OUT_OF_RANGE,
                               BYTES_LIT(TEXT_STORE_REPLACED
                                         ", so the watch cannot resume; read the keys again and start a new watch")));
}

static void read_store(struct watch_history *h);

static void answered(void *ctx, struct orlop_stream *read, struct orlop_reply *reply)
{
    struct watch_history *h = ctx;
    bool compacted = reply->reason == REASON_COMPACTED;
    bool same =
        reply->code == ORLOP_OK && reply->numbers[ORLOP_HEADER_REVISION] >= h->expected && has_last_put(h, reply);

    h->read = NULL;
    run_stop(read);
    if (same || h->watch->ended) {
        orlop_reply_free(reply);
    } else if (compacted && h->put.mod_revision != 0) {
        orlop_reply_free(reply);
        h->put.mod_revision = 0;
        read_store(h);
    } else if (reply->code == ORLOP_OK || reply->code == ORLOP_OUT_OF_RANGE) {
        orlop_reply_free(reply);
        end_replaced(h->watch);
    } else {
        run_end(h->watch, reply);
    }
}

static void read_store(struct watch_history *h)
{
    struct orlop_stream *watch = h->watch;
    struct bytes key = h->put.mod_revision != 0 ? buf_bytes(&h->put.key) : pb_bytes(watch->request->m.watch.key);
    struct orlop_request *r =
        orlop_get(watch->client, key.len > 0 ? (struct orlop_bytes){key.data, key.len} : (struct orlop_bytes){"", 1});

    h->read = run_part(watch, orlop_with(r, ORLOP_REVISION, h->put.mod_revision), &run_call, answered);
    h->read->ctx = h;
}

void watch_history_check(struct watch_history *h, struct orlop_stream *watch, int64_t cluster_id, int64_t revision)
{
    if (h->cluster_id != 0 && cluster_id != 0 && cluster_id != h->cluster_id) {
        end_replaced(watch);
        return;
    }
    h->cluster_id = cluster_id;
    if (h->read == NULL && (revision < h->revision || h->put.mod_revision != 0)) {
        h->watch = watch;
        h->expected = h->revision;
        read_store(h);
    }
    watch_history_note_revision(h, revision);
}

void watch_history_deinit(struct watch_history *h)
{
    if (h->read != NULL)
        run_stop(h->read);
    buf_deinit(&h->put.key);
    buf_deinit(&h->put.value_start);
}
