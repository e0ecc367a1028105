/* Our tables as etcd's buckets. The large ones go through row by row; the small ones, whose keys
 * sort differently there, are made whole first. */
#include <stdio.h>
#include <stdlib.h>

#include "base/json/write.h"
#include "base/mem.h"
#include "server/apply/applier.h"
#include "server/apply/member_json.h"
#include "server/etcd/bbolt.h"
#include "server/etcd/etcd_db.h"
#include "storage/kv/kv_row.h"

struct pair {
    struct bytes key, value;
};

struct pairs { /* of a small bucket */
    struct arena arena;
    struct pair *items;
    size_t count, cap, next;
    bool damaged;        /* a row that cannot be read */
    const char *version; /* of etcd_db_writer_set_version(), or NULL */
    int64_t revision;    /* of etcd_db_writer_raise() */
};

struct bucket {
    const char *name;
    struct kv_rows *(*rows)(struct kv_view *v); /* copied as they are; or */
    err_t (*make)(struct kv_view *v, struct pairs *out);
};

struct etcd_db_writer {
    struct kv_view *view;
    struct buf *out;
    struct bbolt_writer *file;
    struct bbolt_shape shape;
    bool measured;
    const char *version;
    int64_t revision;
    bool disables_auth, omits_keys;
    const struct bucket *bucket; /* NULL: between two passes */
    struct kv_rows *rows;
    struct pairs pairs;
};

/* --- small buckets ------------------------------------------------------------------------------------- */

/* Takes what is in the arena. */
static void add(struct pairs *p, struct bytes key, struct bytes value)
{
    if (p->count == p->cap) {
        p->cap = p->cap == 0 ? 16 : 2 * p->cap;
        p->items = mem_realloc_array(p->items, p->cap, sizeof *p->items);
    }
    p->items[p->count++] = (struct pair){key, value};
}

static struct bytes copy_text(struct pairs *p, const char *text)
{
    return arena_copy(&p->arena, bytes_str(text));
}

static struct bytes take_text(struct pairs *p, struct buf *text)
{
    struct bytes copy = arena_copy(&p->arena, buf_bytes(text));

    buf_deinit(text);
    return copy;
}

static int pair_cmp(const void *a, const void *b)
{
    return bytes_cmp(((const struct pair *)a)->key, ((const struct pair *)b)->key);
}

static err_t make(struct kv_view *v, enum kv_meta table, bool (*each)(void *ctx, struct bytes key, struct bytes value),
                  struct pairs *out)
{
    err_t err = kv_view_meta_scan(v, table, (struct bytes){0}, each, out);

    return err == OK && out->damaged ? ERR_CORRUPT : err;
}

static bool each_alarm(void *ctx, struct bytes key, struct bytes value)
{
    Etcdserverpb__AlarmMember alarm = ETCDSERVERPB__ALARM_MEMBER__INIT;
    struct pairs *p = ctx;

    p->damaged = key.len != 12;
    if (p->damaged)
        return false;
    alarm.memberid = be64_decode(key.data);
    alarm.alarm = (Etcdserverpb__AlarmType)be32_decode(key.data + 8);
    add(p, pb_encode_arena(&alarm.base, &p->arena), arena_copy(&p->arena, value));
    return true;
}

static err_t make_alarms(struct kv_view *v, struct pairs *out)
{
    return make(v, KV_META_ALARM, each_alarm, out);
}

static bool each_cluster(void *ctx, struct bytes key, struct bytes value)
{
    struct pairs *p = ctx;

    if (p->version != NULL && bytes_eq(key, BYTES_LIT("clusterVersion")))
        add(p, BYTES_LIT("clusterVersion"), bytes_str(p->version));
    else if (p->version == NULL &&
             (bytes_eq(key, BYTES_LIT("clusterVersion")) || bytes_eq(key, BYTES_LIT("downgrade"))))
        add(p, arena_copy(&p->arena, key), arena_copy(&p->arena, value));
    return true;
}

static err_t make_cluster(struct kv_view *v, struct pairs *out)
{
    return make(v, KV_META_CLUSTER, each_cluster, out);
}

static struct bytes hex_id(struct pairs *p, struct bytes id)
{
    char text[20];

    snprintf(text, sizeof text, "%llx", (unsigned long long)be64_decode(id.data));
    return copy_text(p, text);
}

static bool each_member(void *ctx, struct bytes key, struct bytes value)
{
    struct pairs *p = ctx;
    Etcdserverpb__Member *m = (Etcdserverpb__Member *)pb_decode(&etcdserverpb__member__descriptor, &p->arena, value);
    struct buf json = {0};

    p->damaged = key.len != 8 || m == NULL;
    if (p->damaged)
        return false;
    member_json_encode(m, -1, &json);
    add(p, hex_id(p, key), take_text(p, &json));
    return true;
}

static err_t make_members(struct kv_view *v, struct pairs *out)
{
    return make(v, KV_META_MEMBER, each_member, out);
}

static bool each_removed(void *ctx, struct bytes key, struct bytes value)
{
    struct pairs *p = ctx;

    (void)value;
    p->damaged = key.len != 8;
    if (!p->damaged)
        add(p, hex_id(p, key), BYTES_LIT("removed"));
    return !p->damaged;
}

static err_t make_removed(struct kv_view *v, struct pairs *out)
{
    return make(v, KV_META_REMOVED, each_removed, out);
}

/* --- the bucket `meta` --------------------------------------------------------------------------------- */

static void add_number(struct pairs *p, const char *name, uint64_t v)
{
    uint8_t value[8];

    be64_encode(value, v);
    add(p, copy_text(p, name), arena_copy(&p->arena, bytes_of(value, sizeof value)));
}

static void add_revision(struct pairs *p, const char *name, int64_t rev)
{
    uint8_t value[KV_TOMBSTONE_REVISION_BYTES];

    if (rev >= 0)
        add(p, copy_text(p, name), arena_copy(&p->arena, kv_revision_encode(rev, 0, false, value)));
}

static void append_ids(struct buf *out, const char *name, const uint64_t *ids, size_t count)
{
    if (count == 0)
        return;
    json_begin_array(out, name);
    for (size_t i = 0; i < count; i++)
        json_write_uint(out, NULL, ids[i]);
    json_end_array(out);
}

static struct bytes conf_json(struct pairs *p, const Raftpb__ConfState *conf)
{
    struct buf json = {0};

    json_begin_object(&json, NULL);
    append_ids(&json, "voters", conf->voters, conf->n_voters);
    append_ids(&json, "learners", conf->learners, conf->n_learners);
    json_write_bool(&json, "auto_leave", false);
    json_end_object(&json);
    return take_text(p, &json);
}

static bool each_meta(void *ctx, struct bytes key, struct bytes value)
{
    struct pairs *p = ctx;
    Raftpb__ConfState *conf;

    if (bytes_eq(key, BYTES_LIT("confState"))) {
        conf = (Raftpb__ConfState *)pb_decode(&raftpb__conf_state__descriptor, &p->arena, value);
        p->damaged = conf == NULL;
        if (conf != NULL)
            add(p, BYTES_LIT("confState"), conf_json(p, conf));
    } else if (bytes_eq(key, BYTES_LIT("clusterVersion"))) {
        /* so every member can read the file */
        add(p, BYTES_LIT("storageVersion"), p->version != NULL ? bytes_str(p->version) : arena_copy(&p->arena, value));
    }
    return !p->damaged;
}

static err_t make_meta(struct kv_view *v, struct pairs *out)
{
    uint64_t index = kv_view_applied_index(v);

    /* etcd takes 0 for a damaged file */
    add_number(out, "consistent_index", index > 0 ? index : 1);
    if (kv_view_term(v) > 0)
        add_number(out, "term", kv_view_term(v));
    add_revision(out, "scheduledCompactRev", out->revision ?: kv_view_compact_rev(v));
    add_revision(out, "finishedCompactRev", out->revision ?: kv_view_removed_rev(v));
    return make(v, KV_META_CLUSTER, each_meta, out);
}

/* --- large ones ---------------------------------------------------------------------------------------- */

static struct kv_rows *rows_of_auth(struct kv_view *v)
{
    return kv_rows_of_meta(v, KV_META_AUTH, BYTES_LIT("auth/"));
}

static struct kv_rows *rows_of_roles(struct kv_view *v)
{
    return kv_rows_of_meta(v, KV_META_AUTH, BYTES_LIT("authRoles/"));
}

static struct kv_rows *rows_of_users(struct kv_view *v)
{
    return kv_rows_of_meta(v, KV_META_AUTH, BYTES_LIT("authUsers/"));
}

static struct kv_rows *rows_of_leases(struct kv_view *v)
{
    return kv_rows_of_meta(v, KV_META_LEASE, (struct bytes){0});
}

/* All of them are always there: some readers of these files do not ask. In the order of their
 * names. */
static const struct bucket buckets[] = {
    {.name = "alarm", .make = make_alarms},
    {.name = "auth", .rows = rows_of_auth},
    {.name = "authRoles", .rows = rows_of_roles},
    {.name = "authUsers", .rows = rows_of_users},
    {.name = "cluster", .make = make_cluster},
    {.name = "key", .rows = kv_rows_of_history},
    {.name = "lease", .rows = rows_of_leases},
    {.name = "members", .make = make_members},
    {.name = "members_removed", .make = make_removed},
    {.name = "meta", .make = make_meta},
};

/* --- passes -------------------------------------------------------------------------------------------- */

static void clear_pairs(struct pairs *p)
{
    arena_deinit(&p->arena);
    mem_free(p->items);
    *p = (struct pairs){0};
}

static err_t begin_bucket(struct etcd_db_writer *w, const struct bucket *b)
{
    err_t err = OK;

    w->bucket = b;
    bbolt_writer_bucket(w->file, bytes_str(b->name));
    if (w->omits_keys && b->rows == kv_rows_of_history)
        return OK;
    if (b->rows != NULL) {
        w->rows = b->rows(w->view);
        return OK;
    }
    w->pairs.version = w->version;
    w->pairs.revision = w->revision;
    err = b->make(w->view, &w->pairs);
    if (err == OK && w->pairs.count > 0)
        qsort(w->pairs.items, w->pairs.count, sizeof *w->pairs.items, pair_cmp);
    return err;
}

static void end_bucket(struct etcd_db_writer *w)
{
    kv_rows_free(w->rows);
    w->rows = NULL;
    clear_pairs(&w->pairs);
}

static err_t next_pair(struct etcd_db_writer *w, struct bytes *key, struct bytes *value)
{
    if (w->rows != NULL)
        return kv_rows_next(w->rows, key, value);
    if (w->pairs.next == w->pairs.count)
        return ERR_NOT_FOUND;
    *key = w->pairs.items[w->pairs.next].key;
    *value = w->pairs.items[w->pairs.next++].value;
    return OK;
}

/* etcd never clears a remainder, and would renew the lease only for so long. So the same date is given as the full TTL
 * from an earlier reading. */
static struct bytes with_full_ttl(struct bytes value, struct arena *arena)
{
    Internalpb__Lease *row = (Internalpb__Lease *)pb_decode(&internalpb__lease__descriptor, arena, value);
    uint8_t encoded[CLOCK_READING_BYTES];
    struct clock_reading date;
    uint64_t left_ms;

    if (row == NULL || row->clock_reading.len == 0 || row->remainingttl >= row->ttl)
        return value;
    left_ms = applier_checkpoint_ms(row->ttl, row->remainingttl, row->rounding_ms);
    date = clock_reading_decode(pb_bytes(row->clock_reading));
    date = clock_reading_moved(&date, (int64_t)(left_ms + 1 - (uint64_t)row->ttl * 1000));
    row->remainingttl = row->ttl;
    row->rounding_ms = 1;
    row->clock_reading = pb_binary(clock_reading_encode(&date, encoded));
    return pb_encode_arena(&row->base, arena);
}

/* *bytes counts down. ERR_NOT_FOUND: the bucket is complete. */
static err_t copy_pairs(struct etcd_db_writer *w, size_t *bytes)
{
    err_t err = OK;

    while (err == OK && *bytes > 0) {
        struct bytes key, value;
        size_t len;
        err = next_pair(w, &key, &value);
        if (err != OK)
            break;
        if (key.len == 0 || key.len > BBOLT_KEY_BYTES_MAX || value.len > BBOLT_VALUE_BYTES_MAX)
            return ERR_CORRUPT;
        if (w->disables_auth && w->bucket->rows == rows_of_auth && bytes_eq(key, BYTES_LIT("authEnabled")))
            value = BYTES_LIT("\0");
        if (w->bucket->rows == rows_of_leases) {
            arena_reset(&w->pairs.arena);
            value = with_full_ttl(value, &w->pairs.arena);
        }
        bbolt_writer_put(w->file, key, value);
        len = key.len + value.len;
        *bytes -= len < *bytes ? len : *bytes;
    }
    return err;
}

static err_t begin_pass(struct etcd_db_writer *w)
{
    w->file = bbolt_writer_new(w->measured ? &w->shape : NULL, w->out);
    return begin_bucket(w, &buckets[0]);
}

static err_t end_pass(struct etcd_db_writer *w, bool *more)
{
    err_t err = bbolt_writer_finish(w->file, &w->shape);

    bbolt_writer_free(w->file);
    w->file = NULL;
    w->bucket = NULL;
    *more = !w->measured;
    w->measured = true;
    return err;
}

struct etcd_db_writer *etcd_db_writer_new(struct kv_view *view, struct buf *out)
{
    struct etcd_db_writer *w = mem_zalloc(sizeof *w);

    w->view = kv_view_ref(view);
    w->out = out;
    return w;
}

void etcd_db_writer_raise(struct etcd_db_writer *w, int64_t revision)
{
    w->revision = revision;
}

void etcd_db_writer_disable_auth(struct etcd_db_writer *w)
{
    w->disables_auth = true;
}

void etcd_db_writer_omit_keys(struct etcd_db_writer *w)
{
    w->omits_keys = true;
}

void etcd_db_writer_set_version(struct etcd_db_writer *w, const char *version)
{
    w->version = version;
}

void etcd_db_writer_free(struct etcd_db_writer *w)
{
    if (w == NULL)
        return;
    end_bucket(w);
    bbolt_writer_free(w->file);
    kv_view_unref(w->view);
    mem_free(w);
}

err_t etcd_db_write(struct etcd_db_writer *w, size_t bytes_max, bool *more)
{
    err_t err = w->bucket == NULL ? begin_pass(w) : OK;

    *more = true;
    while (err == OK && bytes_max > 0) {
        err = copy_pairs(w, &bytes_max);
        if (err != ERR_NOT_FOUND)
            continue;
        end_bucket(w);
        if (w->bucket == &buckets[ARRAY_LEN(buckets) - 1])
            return end_pass(w, more);
        err = begin_bucket(w, w->bucket + 1);
    }
    return err;
}

uint64_t etcd_db_writer_bytes(const struct etcd_db_writer *w)
{
    return w->measured ? bbolt_shape_bytes(&w->shape) : 0;
}
