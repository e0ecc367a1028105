/* etcd's buckets as our tables. `meta` is read first, because it says whether the rest can be
 * understood; then the file is walked once from its beginning to its end, which also checks it.
 *
 *   WALK --> INDEX (kv_load_finish) --> LOADED */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/json/read.h"
#include "base/mem.h"
#include "base/revision_raise.h"
#include "base/version.h"
#include "server/apply/member_json.h"
#include "server/etcd/bbolt.h"
#include "server/etcd/etcd_db.h"
#include "storage/kv/kv_origin.h"
#include "storage/kv/kv_row.h"
#include "storage/kv/kv_sort.h"

enum {
    INDEX_ROW_BYTES = 64, /* of the budget, for each version written in the end */
    LEASED_SORT_BYTES = 16 << 20,
    REPORT_MAX = 512,
    CONF_STATE_BYTES_MAX = 2048, /* twice what the largest supported cluster needs */
};

struct etcd_db_loader {
    struct etcd_db_load_options o;
    struct etcd_db_summary summary;
    struct raft_log_snapshot stands_at;    /* the tables, in the raft log that they will have */
    int64_t scheduled_rev, finished_rev;   /* compactions; -1: none */
    char conf_state[CONF_STATE_BYTES_MAX]; /* meta/confState, as JSON */
    struct bbolt_reader *file;
    struct kv_load *load;
    struct kv_sort *leased; /* with `drop_leases`: for each version of a key, one byte: whether it has a lease */
    struct kv_load_position position;
    enum { WALK, INDEX, LOADED } phase;
    uint64_t indexed; /* records */
    char report[REPORT_MAX];
};

__attribute__((format(printf, 3, 4))) static err_t refuse(struct etcd_db_loader *l, err_t err, const char *format, ...)
{
    va_list args;
    int len = snprintf(l->report, sizeof l->report, "%s: ", l->o.path);

    if (len < 0 || (size_t)len >= sizeof l->report)
        len = 0;
    va_start(args, format);
    vsnprintf(l->report + len, sizeof l->report - (size_t)len, format, args);
    va_end(args);
    return err;
}

/* --- what is in the buckets ---------------------------------------------------------------------------- */

static err_t bad_row(struct etcd_db_loader *l, const struct bbolt_item *i)
{
    return refuse(l, ERR_CORRUPT, "bucket %.*s has an invalid record (key of %zu bytes, value of %zu bytes)",
                  (int)i->bucket.len, (const char *)i->bucket.data, i->key.len, i->value.len);
}

static err_t put(struct etcd_db_loader *l, enum kv_meta table, struct bytes key, struct bytes value)
{
    err_t err = kv_load_meta(l->load, table, key, value);

    return err == OK ? OK : refuse(l, err, "cannot write the new database: %s", err_text(err));
}

/* `record` has been checked. */
static err_t note_lease(struct etcd_db_loader *l, struct bytes record)
{
    struct bytes key, value;
    struct kv_version v;
    const err_t err = kv_record_decode(record, &key, &v, &value);

    return err == OK ? kv_sort_put(l->leased, key, bytes_of(&(uint8_t){v.lease != 0}, 1), (struct bytes){0}) : err;
}

static err_t take_record(struct etcd_db_loader *l, const struct bbolt_item *i)
{
    /* To etcd phantoms are versions of one key: that of this bump supersedes those of earlier ones. */
    const bool superseded = i->value.len == 0 && l->o.bump_revision > 0;
    err_t err = superseded ? OK : kv_load_record(l->load, i->key, i->value);

    if (err == OK && l->leased != NULL && i->value.len > 0)
        err = note_lease(l, i->value);
    if (err == ERR_CORRUPT)
        return refuse(l, err, "the record after revision %lld is corrupt", (long long)kv_load_revision(l->load));
    if (err != OK)
        return refuse(l, err, "cannot write the new database: %s", err_text(err));
    l->summary.records++;
    return OK;
}

static err_t take_alarm(struct etcd_db_loader *l, const struct bbolt_item *i)
{
    struct arena arena = {0};
    Etcdserverpb__AlarmMember *m =
        (Etcdserverpb__AlarmMember *)pb_decode(&etcdserverpb__alarm_member__descriptor, &arena, i->key);
    bool ok = m != NULL && m->alarm != ETCDSERVERPB__ALARM_TYPE__NONE;
    uint8_t key[12];
    err_t err;

    if (ok) {
        be64_encode(key, m->memberid);
        be32_encode(key + 8, (uint32_t)m->alarm);
        l->summary.has_corrupt_alarm |= m->alarm == ETCDSERVERPB__ALARM_TYPE__CORRUPT;
    }
    /* The members of a new cluster all start from this file, so they do not differ. */
    if (ok && l->o.new_cluster != NULL && m->alarm == ETCDSERVERPB__ALARM_TYPE__CORRUPT)
        err = OK;
    else if (ok && l->o.new_cluster != NULL && m->alarm == ETCDSERVERPB__ALARM_TYPE__NOSPACE && m->memberid != 0)
        /* It is about an old member's quota, so it clears itself if the new cluster has room. */
        err = put(l, KV_META_ALARM, bytes_of(key, sizeof key), BYTES_LIT(KV_ALARM_BY_QUOTA));
    else
        err = !ok ? bad_row(l, i) : put(l, KV_META_ALARM, bytes_of(key, sizeof key), i->value);
    arena_deinit(&arena);
    return err;
}

/* etcd renews a lease without changing its row. So in a file that etcd has opened, a date says nothing any more. */
static err_t take_lease(struct etcd_db_loader *l, const struct bbolt_item *i)
{
    struct arena arena = {0};
    Internalpb__Lease *lease = (Internalpb__Lease *)pb_decode(&internalpb__lease__descriptor, &arena, i->value);
    err_t err = OK;

    if (lease == NULL || i->key.len != 8 || lease->id == 0 || (uint64_t)lease->id != be64_decode(i->key.data) ||
        lease->ttl < 0) {
        err = bad_row(l, i);
    } else if (!l->o.drop_leases) {
        const bool loses_date = lease->clock_reading.len > 0 && !bbolt_info(l->file)->is_as_written;
        Internalpb__Lease undated = INTERNALPB__LEASE__INIT;

        undated.id = lease->id;
        undated.ttl = lease->ttl;
        err = put(l, KV_META_LEASE, i->key, loses_date ? pb_encode_arena(&undated.base, &arena) : i->value);
    }
    arena_deinit(&arena);
    return err;
}

static err_t take_auth(struct etcd_db_loader *l, const struct bbolt_item *i)
{
    struct buf key = {0};
    err_t err;

    if (i->key.len > 0 && memchr(i->key.data, '\0', i->key.len) != NULL) /* C would take "root\0x" for root */
        return refuse(l, ERR_VERSION,
                      "a name in %.*s has a zero byte after \"%.60s\": delete that user or role with etcd first",
                      (int)i->bucket.len, (const char *)i->bucket.data, (const char *)i->key.data);
    buf_append_bytes(&key, i->bucket);
    buf_append_byte(&key, '/');
    buf_append_bytes(&key, i->key);
    err = put(l, KV_META_AUTH, buf_bytes(&key), i->value);
    buf_deinit(&key);
    return err;
}

/* --- members ------------------------------------------------------------------------------------------- */

static bool decode_hex_id(struct bytes text, uint8_t id[8])
{
    uint64_t v = 0;

    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];
        bool digit = c >= '0' && c <= '9';
        if ((!digit && (c < 'a' || c > 'f')) || i == 16)
            return false;
        v = v << 4 | (uint64_t)(digit ? c - '0' : c - 'a' + 10);
    }
    be64_encode(id, v);
    return v != 0;
}

static bool add_to_conf(struct raft_conf *conf, uint64_t id, bool learner)
{
    uint64_t *ids = learner ? conf->learners : conf->voters;
    uint32_t *count = learner ? &conf->learner_count : &conf->voter_count, at;

    if (*count == ARRAY_LEN(conf->voters))
        return false;
    for (at = (*count)++; at > 0 && ids[at - 1] > id; at--) /* in the file they are in the order of their texts */
        ids[at] = ids[at - 1];
    ids[at] = id;
    return true;
}

static err_t put_member(struct etcd_db_loader *l, const Etcdserverpb__Member *m, struct arena *arena)
{
    uint8_t id[8];

    be64_encode(id, m->id);
    return put(l, KV_META_MEMBER, bytes_of(id, sizeof id), pb_encode_arena(&m->base, arena));
}

static err_t put_removed(struct etcd_db_loader *l, uint64_t member_id)
{
    uint8_t id[8];

    be64_encode(id, member_id);
    return put(l, KV_META_REMOVED, bytes_of(id, sizeof id), (struct bytes){0});
}

static err_t keep_member(struct etcd_db_loader *l, const Etcdserverpb__Member *m, struct arena *arena)
{
    if (!add_to_conf(&l->summary.at.conf, m->id, m->islearner))
        return refuse(l, ERR_TOO_LARGE,
                      "the cluster has more members than orlop supports: remove some with etcd first");
    return l->o.new_cluster != NULL ? OK : put_member(l, m, arena);
}

/* etcd 3.5.1 to 3.5.19 leave a promoted member a learner in the bucket `members`, and the row survives an upgrade.
 * confState is Raft's own view. */
static bool votes_in_raft(const struct etcd_db_loader *l, uint64_t id)
{
    struct json_object *conf = json_read(bytes_str(l->conf_state));
    const struct json_object *voters = json_get(conf, "voters");
    bool votes = false;
    uint64_t voter;

    for (size_t i = 0; !votes && i < json_count(voters); i++)
        votes = json_as_uint(json_at(voters, i), &voter) && voter == id;
    json_read_free(conf);
    return votes;
}

static err_t take_member(struct etcd_db_loader *l, const struct bbolt_item *i)
{
    struct member_context member;
    struct arena arena = {0};
    uint8_t id[8];
    err_t err = OK;

    if (!decode_hex_id(i->key, id) || !member_json_decode(&arena, i->value, &member) ||
        member.member->id != be64_decode(id)) {
        err = bad_row(l, i);
    } else if (l->o.membership == NULL) {
        member.member->islearner = member.member->islearner && !votes_in_raft(l, member.member->id);
        err = keep_member(l, member.member, &arena);
    }
    arena_deinit(&arena);
    return err;
}

static err_t take_removed(struct etcd_db_loader *l, const struct bbolt_item *i)
{
    uint8_t id[8];

    if (!decode_hex_id(i->key, id))
        return bad_row(l, i);
    return l->o.new_cluster != NULL || l->o.membership != NULL ? OK : put_removed(l, be64_decode(id));
}

static err_t put_membership(struct etcd_db_loader *l, const struct etcd_membership *all)
{
    struct arena arena = {0};
    err_t err = OK;

    for (size_t i = 0; err == OK && i < all->member_count; i++)
        err = keep_member(l, &all->members[i], &arena);
    for (size_t i = 0; err == OK && i < all->removed_count; i++)
        err = put_removed(l, all->removed[i]);
    arena_deinit(&arena);
    return err;
}

/* --- versions ------------------------------------------------------------------------------------------ */

static err_t check_version(struct etcd_db_loader *l, const struct bbolt_item *i)
{
    unsigned major, minor, patch, own_major, own_minor;
    char text[sizeof l->summary.storage_version];

    if (i->value.len >= sizeof text || !version_parse(ETCD_VERSION, &own_major, &own_minor))
        return bad_row(l, i);
    snprintf(text, sizeof text, "%.*s", (int)i->value.len, (const char *)i->value.data);
    if (sscanf(text, "%u.%u.%u", &major, &minor, &patch) != 3)
        return bad_row(l, i);
    if (major != own_major || minor > own_minor)
        return refuse(l, ERR_VERSION, "it was written by etcd %s; this version of orlop reads files up to etcd %s",
                      text, ETCD_VERSION_SHORT);
    return OK;
}

static err_t take_cluster(struct etcd_db_loader *l, const struct bbolt_item *i)
{
    err_t err = OK;

    if (bytes_eq(i->key, BYTES_LIT("clusterVersion")))
        err = check_version(l, i);
    else if (!bytes_eq(i->key, BYTES_LIT("downgrade")))
        err = refuse(l, ERR_VERSION, "the bucket cluster holds %.*s, which this version of orlop does not know",
                     (int)i->key.len, (const char *)i->key.data);
    return err == OK ? put(l, KV_META_CLUSTER, i->key, i->value) : err;
}

/* --- the bucket `meta` --------------------------------------------------------------------------------- */

static err_t take_revision(struct etcd_db_loader *l, const struct bbolt_item *i, int64_t *rev)
{
    uint32_t sub;
    bool tombstone;

    return kv_revision_decode(i->value, rev, &sub, &tombstone) == OK ? OK : bad_row(l, i);
}

static err_t take_number(struct etcd_db_loader *l, const struct bbolt_item *i, uint64_t *v)
{
    if (i->value.len != 8)
        return bad_row(l, i);
    *v = be64_decode(i->value.data);
    return OK;
}

static err_t take_conf_state(struct etcd_db_loader *l, const struct bbolt_item *i)
{
    if (!bytes_to_str(i->value, l->conf_state, sizeof l->conf_state))
        l->conf_state[0] = '\0';
    return OK;
}

static err_t take_meta(struct etcd_db_loader *l, const struct bbolt_item *i)
{
    struct etcd_db_summary *s = &l->summary;

    if (bytes_eq(i->key, BYTES_LIT("consistent_index")))
        return take_number(l, i, &s->at.index);
    if (bytes_eq(i->key, BYTES_LIT("term")))
        return take_number(l, i, &s->at.term);
    if (bytes_eq(i->key, BYTES_LIT("scheduledCompactRev")))
        return take_revision(l, i, &l->scheduled_rev);
    if (bytes_eq(i->key, BYTES_LIT("finishedCompactRev")))
        return take_revision(l, i, &l->finished_rev);
    if (bytes_eq(i->key, BYTES_LIT("confState")))
        return take_conf_state(l, i);
    if (bytes_eq(i->key, BYTES_LIT("storageVersion"))) {
        snprintf(s->storage_version, sizeof s->storage_version, "%.*s", (int)i->value.len, (const char *)i->value.data);
        return check_version(l, i);
    }
    return refuse(l, ERR_VERSION, "the bucket meta holds %.*s, which this version of orlop does not know",
                  (int)i->key.len, (const char *)i->key.data);
}

static err_t file_error(struct etcd_db_loader *l, err_t err)
{
    return refuse(l, err, "%s", bbolt_report(l->file));
}

/* Everything in it is small, and wanted before the rest. */
static err_t read_meta(struct etcd_db_loader *l)
{
    struct bbolt_item i;
    err_t err = bbolt_seek(l->file, BYTES_LIT("meta"));

    if (err == ERR_NOT_FOUND)
        return refuse(l, ERR_CORRUPT, "not an etcd database: the bucket meta is missing");
    if (err == OK)
        err = bbolt_next(l->file, &i);
    while (err == OK && (err = bbolt_next(l->file, &i)) == OK && bytes_eq(i.bucket, BYTES_LIT("meta"))) {
        err = take_meta(l, &i);
        if (err != OK)
            return err;
    }
    if (err == OK || err == ERR_NOT_FOUND)
        err = bbolt_seek(l->file, (struct bytes){0});
    return err == OK ? OK : file_error(l, err);
}

/* --- the walk ------------------------------------------------------------------------------------------ */

static const struct {
    const char *name;
    err_t (*take)(struct etcd_db_loader *l, const struct bbolt_item *i);
} buckets[] = {
    {"key", take_record},      {"lease", take_lease},    {"alarm", take_alarm},
    {"cluster", take_cluster}, {"members", take_member}, {"members_removed", take_removed},
    {"meta", take_meta},       {"auth", take_auth},      {"authRoles", take_auth},
    {"authUsers", take_auth},
};

static err_t take_item(struct etcd_db_loader *l, const struct bbolt_item *i)
{
    if (i->key.len == 0)
        return OK; /* the beginning of a bucket */
    for (size_t b = 0; b < ARRAY_LEN(buckets); b++)
        if (bytes_eq(i->bucket, bytes_str(buckets[b].name)))
            return buckets[b].take(l, i);
    return refuse(l, ERR_VERSION, "it has a bucket %.*s, which this version of orlop does not know", (int)i->bucket.len,
                  (const char *)i->bucket.data);
}

static int64_t max_of(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

/* The last record alone does not tell the revision: it may have been compacted away. */
static void note_revisions(struct etcd_db_loader *l)
{
    struct etcd_db_summary *s = &l->summary;

    s->compact_rev = max_of(l->scheduled_rev, l->finished_rev);
    s->revision = max_of(max_of(1, kv_load_revision(l->load)), s->compact_rev);
    l->position = (struct kv_load_position){
        .revision = s->revision, .compact_rev = s->compact_rev, .removed_rev = l->finished_rev};
    l->position.applied_index = l->stands_at.index;
    l->position.term = l->stands_at.term;
}

/* Deletes every key whose newest version has a lease, in one new revision. */
static err_t delete_leased_keys(struct etcd_db_loader *l)
{
    uint8_t revision[KV_TOMBSTONE_REVISION_BYTES];
    struct buf previous = {0}, record = {0};
    struct bytes key, has_lease;
    err_t err = OK;

    while (err == OK && (err = kv_sort_next(l->leased, &key, &has_lease)) == OK) {
        if (bytes_eq(key, buf_bytes(&previous)))
            continue;
        buf_clear(&previous);
        buf_append_bytes(&previous, key);
        if (has_lease.data[0] == 0)
            continue;
        buf_clear(&record);
        kv_record_head(key, &(struct kv_version){0}, &record);
        kv_record_tail(&(struct kv_version){0}, &record);
        err = kv_load_record(
            l->load, kv_revision_encode(l->summary.revision + 1, (uint32_t)l->summary.dropped_keys++, true, revision),
            buf_bytes(&record));
    }
    buf_deinit(&previous);
    buf_deinit(&record);
    return err == ERR_NOT_FOUND ? OK : err;
}

static err_t bump(struct etcd_db_loader *l)
{
    uint8_t key[KV_TOMBSTONE_REVISION_BYTES];
    struct kv_load_position *p = &l->position;
    const int64_t least =
        l->o.leader_rises && revision_has_risen(p->revision) ? REVISION_BUMP_BEFORE_RISE : l->o.bump_revision;
    err_t err;

    if (revision_raise_restored(p->revision, l->o.is_default_bump ? p->revision : 0, least, l->o.raise_unix_ms,
                                &l->summary.bump) != OK)
        return refuse(l, ERR_CONFIG, "its revision cannot be raised by %lld", (long long)least);
    p->revision += l->summary.bump;
    p->compact_rev = p->revision;
    err = l->leased != NULL ? delete_leased_keys(l) : OK;
    if (err == OK && kv_load_revision(l->load) < p->revision)
        err = kv_load_record(l->load, kv_revision_encode(p->revision, 0, false, key), (struct bytes){0});
    return err == OK ? OK : refuse(l, err, "cannot write the new database: %s", err_text(err));
}

static err_t put_new_members(struct etcd_db_loader *l, const struct bootstrap *b)
{
    struct arena arena = {0};
    err_t err = OK;

    for (size_t i = 0; err == OK && i < b->member_count; i++)
        err = put_member(l, b->members[i], &arena);
    arena_deinit(&arena);
    return err;
}

static err_t put_origin(struct etcd_db_loader *l)
{
    const struct kv_origin origin = {KV_ORIGIN_RESTORED,
                                     l->o.source_cluster,
                                     l->summary.at.index,
                                     (uint64_t)l->summary.revision,
                                     (uint64_t)l->position.revision,
                                     l->o.leader_rises};
    const err_t err = kv_origin_load(l->load, &origin);

    return err == OK ? OK : refuse(l, err, "cannot write the new database: %s", err_text(err));
}

static err_t put_conf(struct etcd_db_loader *l)
{
    Raftpb__ConfState state = RAFTPB__CONF_STATE__INIT;
    struct raft_conf *conf = &l->stands_at.conf;
    struct buf value = {0};
    err_t err;

    state.n_voters = conf->voter_count;
    state.voters = conf->voters;
    state.n_learners = conf->learner_count;
    state.learners = conf->learners;
    pb_encode(&state.base, &value);
    err = put(l, KV_META_CLUSTER, BYTES_LIT("confState"), buf_bytes(&value));
    buf_deinit(&value);
    return err;
}

static err_t end_walk(struct etcd_db_loader *l)
{
    err_t err = l->o.membership != NULL ? put_membership(l, l->o.membership) : OK;

    l->summary.at.term = l->o.applied_term ?: l->summary.at.term;
    l->stands_at = l->o.new_cluster != NULL ? bootstrap_restored(l->o.new_cluster) : l->summary.at;
    note_revisions(l);
    if (err == OK && l->o.bump_revision > 0)
        err = bump(l);
    if (err == OK && l->o.new_cluster != NULL)
        err = put_new_members(l, l->o.new_cluster);
    if (err == OK && l->o.new_cluster != NULL)
        err = put_origin(l);
    if (err == OK)
        err = put_conf(l);
    l->phase = INDEX;
    return err;
}

static err_t walk_some(struct etcd_db_loader *l, size_t bytes_max)
{
    struct bbolt_item i;
    err_t err = OK;

    while (err == OK && bytes_max > 0) {
        size_t len;
        err = bbolt_next(l->file, &i);
        if (err == ERR_NOT_FOUND)
            return end_walk(l);
        if (err != OK)
            return file_error(l, err);
        err = take_item(l, &i);
        len = i.bucket.len + i.key.len + i.value.len;
        bytes_max -= len < bytes_max ? len : bytes_max;
    }
    return err;
}

static err_t index_some(struct etcd_db_loader *l, size_t bytes_max)
{
    size_t rows = bytes_max / INDEX_ROW_BYTES + 1;
    bool more;
    err_t err = kv_load_finish(l->load, &l->position, rows, &more);

    l->indexed += rows;
    if (err == ERR_CORRUPT)
        return refuse(l, err, "its revisions contradict each other");
    if (err != OK)
        return refuse(l, err, "cannot write the new database: %s", err_text(err));
    if (!more)
        l->phase = LOADED;
    return OK;
}

/* --- open, step, close --------------------------------------------------------------------------------- */

static err_t open_file(struct etcd_db_loader *l)
{
    err_t err = bbolt_open(l->o.disk, l->o.path, l->report, sizeof l->report, &l->file);

    if (err == OK)
        err = read_meta(l);
    if (err == OK)
        l->summary.bytes = bbolt_info(l->file)->pages * bbolt_info(l->file)->page_bytes;
    return err;
}

err_t etcd_db_loader_new(const struct etcd_db_load_options *o, char *report, size_t report_size,
                         struct etcd_db_loader **out)
{
    struct etcd_db_loader *l = mem_zalloc(sizeof *l);
    err_t err;

    l->o = *o;
    l->scheduled_rev = l->finished_rev = -1;
    err = open_file(l);
    if (err == OK) {
        err = kv_load_new(o->tables, o->scratch_disk, o->scratch, &l->load);
        if (err != OK)
            (void)refuse(l, err, "the new database is not empty or cannot be read: %s", err_text(err));
    }
    if (err != OK) {
        snprintf(report, report_size, "%s", l->report);
        etcd_db_loader_free(l);
        return err;
    }
    if (o->references)
        kv_load_allow_references(l->load);
    if (o->drop_leases)
        l->leased = kv_sort_new(o->scratch_disk, o->scratch, LEASED_SORT_BYTES);
    *out = l;
    return OK;
}

void etcd_db_loader_free(struct etcd_db_loader *l)
{
    if (l == NULL)
        return;
    kv_sort_free(l->leased);
    kv_load_free(l->load);
    bbolt_close(l->file);
    mem_free(l);
}

err_t etcd_db_load(struct etcd_db_loader *l, size_t bytes_max, bool *more)
{
    err_t err = OK;

    if (l->phase == WALK)
        err = walk_some(l, bytes_max);
    else if (l->phase == INDEX)
        err = index_some(l, bytes_max);
    *more = l->phase != LOADED;
    return err;
}

/* The index takes about as long as the records. */
void etcd_db_loader_progress(const struct etcd_db_loader *l, uint64_t *done, uint64_t *total)
{
    uint64_t bytes = l->summary.bytes;

    *total = 2 * bytes;
    if (l->phase == WALK)
        *done = bbolt_pages_seen(l->file) * bbolt_info(l->file)->page_bytes;
    else if (l->phase == INDEX && l->indexed < l->summary.records)
        *done = bytes + bytes / l->summary.records * l->indexed;
    else
        *done = *total;
}

unsigned etcd_db_loader_format(const struct etcd_db_loader *l)
{
    return kv_load_format(l->load);
}

const char *etcd_db_loader_report(const struct etcd_db_loader *l)
{
    return l->report;
}

const struct etcd_db_summary *etcd_db_loader_summary(const struct etcd_db_loader *l)
{
    return &l->summary;
}
