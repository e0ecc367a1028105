/* request -- makes requests. */
#include "client/local_get.h"

/* --- what there is ---------------------------------------------------------------------------- */

#define HEADER {1, M_HEADER, 0}
#define END    {0, 0, 0}
static const struct reply_field header_only[] = {HEADER, END};
const struct reply_field reply_range[] = {HEADER, {2, M_KV, 0}, {3, M_MORE, 0}, {4, M_COUNT, 0}, END};
static const struct reply_field put_fields[] = {HEADER, {2, M_KV, 0}, END};
static const struct reply_field delete_fields[] = {HEADER, {2, M_COUNT, 0}, {3, M_KV, 0}, END};
const struct reply_field reply_watch[] = {HEADER, {5, M_NUMBER, ORLOP_COMPACT_REVISION}, {11, M_EVENT, 0}, END};
const struct reply_field reply_txn[] = {HEADER, {2, M_SUCCEEDED, 0}, {3, M_ANSWER, 0}, END};
static const struct reply_field lease_fields[] = {
    HEADER, {2, M_NUMBER, ORLOP_LEASE_ID}, {3, M_NUMBER, ORLOP_TTL}, {4, M_NUMBER, ORLOP_GRANTED_TTL}, {5, M_KEY, 0},
    END};
static const struct reply_field leases_fields[] = {HEADER, {2, M_LEASE, 0}, END};
static const struct reply_field members_fields[] = {HEADER, {2, M_MEMBER, 0}, END};
static const struct reply_field member_add_fields[] = {HEADER, {2, M_MEMBER, 0}, {3, M_MEMBER, 0}, END};
static const struct reply_field status_fields[] = {HEADER,
                                                   {2, M_CHUNK, 0},
                                                   {3, M_NUMBER, ORLOP_DB_BYTES},
                                                   {4, M_NUMBER, ORLOP_LEADER_ID},
                                                   {5, M_NUMBER, ORLOP_RAFT_INDEX},
                                                   {7, M_NUMBER, ORLOP_APPLIED_INDEX},
                                                   {8, M_NAME, 0},
                                                   {9, M_NUMBER, ORLOP_DB_BYTES_IN_USE},
                                                   {10, M_NUMBER, ORLOP_IS_LEARNER},
                                                   {12, M_NUMBER, ORLOP_QUOTA_BYTES},
                                                   END};
static const struct reply_field alarm_fields[] = {HEADER, {2, M_ALARM, 0}, END};
static const struct reply_field snapshot_fields[] = {
    HEADER, {2, M_NUMBER, ORLOP_REMAINING_BYTES}, {3, M_CHUNK, 0}, END};

static const struct reply_field token_fields[] = {HEADER, {2, M_CHUNK, 0}, END};

const struct reply_field *const reply_txn_answers[REPLY_TXN_ANSWERS] = {NULL, reply_range, put_fields, delete_fields,
                                                                        reply_txn};

#define KIND(name, service, method, type, fields, ...)                                                                 \
    static const struct request_kind name = {.path = "/etcdserverpb." service "/" method,                              \
                                             .message = &etcdserverpb__##type##__descriptor,                           \
                                             .answer = fields,                                                         \
                                             __VA_ARGS__}
KIND(kind_get, "KV", "Range", range_request, reply_range, .repeatable = true, .stream = &run_list);
KIND(kind_put, "KV", "Put", put_request, put_fields);
KIND(kind_delete, "KV", "DeleteRange", delete_range_request, delete_fields);
KIND(kind_txn, "KV", "Txn", txn_request, reply_txn);
KIND(kind_compact, "KV", "Compact", compaction_request, header_only);
KIND(kind_lease_grant, "Lease", "LeaseGrant", lease_grant_request, lease_fields, .repeatable = true);
KIND(kind_lease_revoke, "Lease", "LeaseRevoke", lease_revoke_request, header_only, .repeatable = true);
KIND(kind_lease_keep, "Lease", "LeaseKeepAlive", lease_keep_alive_request, lease_fields, .repeatable = true,
     .stream = &run_lease_keep, .call = &run_lease_renew);
KIND(kind_lease_ttl, "Lease", "LeaseTimeToLive", lease_time_to_live_request, lease_fields, .repeatable = true);
KIND(kind_leases, "Lease", "LeaseLeases", lease_leases_request, leases_fields, .repeatable = true);
KIND(kind_members, "Cluster", "MemberList", member_list_request, members_fields, .repeatable = true);
KIND(kind_member_add, "Cluster", "MemberAdd", member_add_request, member_add_fields);
KIND(kind_member_remove, "Cluster", "MemberRemove", member_remove_request, members_fields);
KIND(kind_member_update, "Cluster", "MemberUpdate", member_update_request, members_fields);
KIND(kind_member_promote, "Cluster", "MemberPromote", member_promote_request, members_fields);
KIND(kind_move_leader, "Maintenance", "MoveLeader", move_leader_request, header_only, .repeatable = true);
KIND(kind_status, "Maintenance", "Status", status_request, status_fields, .repeatable = true);
KIND(kind_alarm, "Maintenance", "Alarm", alarm_request, alarm_fields, .repeatable = true);
KIND(kind_snapshot, "Maintenance", "Snapshot", snapshot_request, snapshot_fields, .stream = &run_snapshot,
     .call = &run_snapshot);
KIND(kind_watch, "Watch", "Watch", watch_create_request, reply_watch, .repeatable = true, .stream = &run_watch,
     .call = &run_watch);
/* These are made of others: the messages only hold what they are about. */
static const struct request_kind kind_lock = {
    .message = &v3lockpb__lock_request__descriptor, .stream = &run_lock, .call = &run_lock};
static const struct request_kind kind_campaign = {
    .message = &v3electionpb__campaign_request__descriptor, .stream = &run_lock, .call = &run_lock};
static const struct request_kind kind_leader = {
    .message = &v3electionpb__leader_request__descriptor, .stream = &run_observe, .call = &run_leader};
KIND(kind_session, "Lease", "LeaseGrant", lease_grant_request, lease_fields, .repeatable = true, .stream = &run_session,
     .call = &run_session);
static const struct request_kind kind_follow = {.stream = &run_follow, .call = &run_follow};
static const struct request_kind kind_add = {.stream = &run_add, .call = &run_add};
const struct request_kind request_put_ttl = {
    .path = "/orloppb.KeyLeases/Put", .message = &etcdserverpb__put_request__descriptor, .answer = put_fields};
const struct request_kind request_authenticate = {.path = "/etcdserverpb.Auth/Authenticate",
                                                  .message = &etcdserverpb__authenticate_request__descriptor,
                                                  .answer = token_fields,
                                                  .repeatable = true};

/* --- making them ------------------------------------------------------------------------------ */

enum { BYTES_USUAL = 512 }; /* of a key and a value; malloc is quickest for 1 KiB in all */

struct orlop_request *request_new(struct orlop_client *c, const struct request_kind *kind)
{
    struct arena arena = {0};
    struct orlop_request *r;

    arena_reserve(&arena, sizeof *r + BYTES_USUAL);
    r = arena_zalloc(&arena, sizeof *r);
    r->client = c;
    r->kind = kind;
    r->arena = arena;
    r->repeatable = kind->repeatable;
    r->timeout_ms = -1;
    if (kind->message != NULL)
        protobuf_c_message_init(kind->message, &r->m.base);
    return r;
}

void orlop_request_free(struct orlop_request *r)
{
    struct arena arena;

    if (r == NULL)
        return;
    orlop_reply_free(r->head);
    local_get_end_scan(r);
    arena = r->arena;
    arena_deinit(&arena);
}

void request_encode(const struct orlop_request *r, struct buf *out)
{
    if (r->kind->message != NULL)
        pb_encode(&r->m.base, out);
    else
        buf_append_bytes(out, r->raw);
}

static ProtobufCBinaryData keep(struct orlop_request *r, struct orlop_bytes b)
{
    return pb_binary(arena_copy(&r->arena, bytes_of(b.data, b.len)));
}

static struct orlop_request *request_of(struct orlop_client *c, const struct request_kind *kind)
{
    MEMORY_OF(c);
    return request_new(c, kind);
}

struct orlop_request *orlop_get(struct orlop_client *c, struct orlop_bytes key)
{
    MEMORY_OF(c);
    struct orlop_request *r = request_new(c, &kind_get);

    r->m.range.key = keep(r, key);
    return r;
}

struct orlop_request *orlop_put(struct orlop_client *c, struct orlop_bytes key, struct orlop_bytes value)
{
    MEMORY_OF(c);
    struct orlop_request *r = request_new(c, &kind_put);

    r->m.put.key = keep(r, key);
    r->m.put.value = keep(r, value);
    return r;
}

struct orlop_request *orlop_add(struct orlop_client *c, struct orlop_bytes key, int64_t amount)
{
    MEMORY_OF(c);
    struct orlop_request *r = request_new(c, &kind_add);

    r->m.add.key = keep(r, key);
    r->m.add.amount = amount;
    return r;
}

struct orlop_request *orlop_delete(struct orlop_client *c, struct orlop_bytes key)
{
    MEMORY_OF(c);
    struct orlop_request *r = request_new(c, &kind_delete);

    r->m.delete_range.key = keep(r, key);
    return r;
}

struct orlop_request *orlop_watch(struct orlop_client *c, struct orlop_bytes key)
{
    MEMORY_OF(c);
    struct orlop_request *r = request_new(c, &kind_watch);

    r->m.watch.key = keep(r, key);
    return r;
}

struct orlop_request *orlop_follow(struct orlop_client *c, struct orlop_bytes key)
{
    MEMORY_OF(c);
    struct orlop_request *r = request_new(c, &kind_follow);

    r->m.follow.key = keep(r, key);
    return r;
}

struct orlop_request *orlop_compact(struct orlop_client *c, int64_t revision)
{
    struct orlop_request *r = request_of(c, &kind_compact);

    r->m.compact.revision = revision;
    return r;
}

struct orlop_request *orlop_lease_grant(struct orlop_client *c, int64_t ttl, int64_t id)
{
    struct orlop_request *r = request_of(c, &kind_lease_grant);

    r->m.lease_grant.ttl = ttl;
    r->m.lease_grant.id = id;
    return r;
}

struct orlop_request *orlop_session(struct orlop_client *c, int64_t ttl)
{
    struct orlop_request *r = request_of(c, &kind_session);

    r->m.lease_grant.ttl = ttl;
    return r;
}

struct orlop_request *orlop_lease_revoke(struct orlop_client *c, int64_t id)
{
    struct orlop_request *r = request_of(c, &kind_lease_revoke);

    r->m.lease_revoke.id = id;
    return r;
}

struct orlop_request *orlop_lease_keep(struct orlop_client *c, int64_t id)
{
    struct orlop_request *r = request_of(c, &kind_lease_keep);

    r->m.lease_keep.id = id;
    return r;
}

struct orlop_request *orlop_lease_ttl(struct orlop_client *c, int64_t id)
{
    struct orlop_request *r = request_of(c, &kind_lease_ttl);

    r->m.lease_ttl.id = id;
    return r;
}

struct orlop_request *orlop_leases(struct orlop_client *c)
{
    return request_of(c, &kind_leases);
}

struct orlop_request *orlop_status(struct orlop_client *c)
{
    return request_of(c, &kind_status);
}

struct orlop_request *orlop_snapshot(struct orlop_client *c)
{
    return request_of(c, &kind_snapshot);
}

struct orlop_request *orlop_alarms(struct orlop_client *c)
{
    return request_of(c, &kind_alarm);
}

struct orlop_request *orlop_alarm_disarm(struct orlop_client *c, uint64_t member_id, enum orlop_alarm_type type)
{
    struct orlop_request *r = request_of(c, &kind_alarm);

    r->m.alarm.action = ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE;
    r->m.alarm.memberid = member_id;
    r->m.alarm.alarm = (Etcdserverpb__AlarmType)type;
    return r;
}

struct orlop_request *orlop_members(struct orlop_client *c)
{
    struct orlop_request *r = request_of(c, &kind_members);

    r->m.member_list.linearizable = true;
    return r;
}

/* All callers without a lease would share the key NAME/0, and so the lock. */
static const char no_lease[] = "a lock or a campaign requires a non-zero lease ID: use the lease of a session";

struct orlop_request *orlop_lock(struct orlop_client *c, struct orlop_bytes name, int64_t lease)
{
    MEMORY_OF(c);
    struct orlop_request *r = request_new(c, &kind_lock);

    r->m.lock.name = keep(r, name);
    r->m.lock.lease = lease;
    r->wrong = lease == 0 ? no_lease : NULL;
    return r;
}

struct orlop_request *orlop_campaign(struct orlop_client *c, struct orlop_bytes name, int64_t lease,
                                     struct orlop_bytes value)
{
    MEMORY_OF(c);
    struct orlop_request *r = request_new(c, &kind_campaign);

    r->m.campaign.name = keep(r, name);
    r->m.campaign.lease = lease;
    r->wrong = lease == 0 ? no_lease : NULL;
    r->m.campaign.value = keep(r, value);
    return r;
}

struct orlop_request *orlop_leader(struct orlop_client *c, struct orlop_bytes name)
{
    MEMORY_OF(c);
    struct orlop_request *r = request_new(c, &kind_leader);

    r->m.leader.name = keep(r, name);
    return r;
}

/* --- the cluster ------------------------------------------------------------------------------ */

static void split(struct orlop_request *r, const char *list, size_t *count, char ***items)
{
    size_t n = 1;
    char *at = (char *)(uintptr_t)arena_copy(&r->arena, bytes_of(list, strlen(list) + 1)).data, *next;

    for (const char *p = list; *p != 0; p++)
        n += *p == ',';
    *items = arena_alloc(&r->arena, n * sizeof(char *));
    for (*count = 0; at != NULL; at = next) {
        next = strchr(at, ',');
        if (next != NULL)
            *next++ = 0;
        if (*at != 0)
            (*items)[(*count)++] = at;
    }
}

struct orlop_request *orlop_member_add(struct orlop_client *c, const char *peer_urls)
{
    MEMORY_OF(c);
    struct orlop_request *r = request_new(c, &kind_member_add);

    split(r, peer_urls, &r->m.member_add.n_peerurls, &r->m.member_add.peerurls);
    return r;
}

struct orlop_request *orlop_member_update(struct orlop_client *c, uint64_t id, const char *peer_urls)
{
    MEMORY_OF(c);
    struct orlop_request *r = request_new(c, &kind_member_update);

    r->m.member_update.id = id;
    split(r, peer_urls, &r->m.member_update.n_peerurls, &r->m.member_update.peerurls);
    return r;
}

struct orlop_request *orlop_member_remove(struct orlop_client *c, uint64_t id)
{
    struct orlop_request *r = request_of(c, &kind_member_remove);

    r->m.member_remove.id = id;
    return r;
}

struct orlop_request *orlop_member_promote(struct orlop_client *c, uint64_t id)
{
    struct orlop_request *r = request_of(c, &kind_member_promote);

    r->m.member_promote.id = id;
    return r;
}

struct orlop_request *orlop_move_leader(struct orlop_client *c, uint64_t id)
{
    struct orlop_request *r = request_of(c, &kind_move_leader);

    r->m.move_leader.targetid = id;
    return r;
}

struct orlop_request *orlop_raw(struct orlop_client *c, const char *path, struct orlop_bytes message)
{
    MEMORY_OF(c);
    struct request_kind *kind;
    struct orlop_request *r;
    static const struct request_kind raw = {.answer = header_only, .stream = &run_messages, .call = &run_messages};

    r = request_new(c, &raw);
    kind = arena_alloc(&r->arena, sizeof *kind);
    *kind = raw;
    kind->path = (const char *)arena_copy(&r->arena, bytes_of(path, strlen(path) + 1)).data;
    r->kind = kind;
    r->raw = arena_copy(&r->arena, bytes_of(message.data, message.len));
    return r;
}

/* --- options ---------------------------------------------------------------------------------- */

/* Options that are a field of the message. */
static const struct {
    enum orlop_option option;
    bool is_bool;
    const ProtobufCMessageDescriptor *message;
    size_t offset;
} fields[] = {
#define NUMBER(option, type, struct_type, field)                                                                       \
    {option, false, &etcdserverpb__##type##__descriptor, offsetof(Etcdserverpb__##struct_type, field)}
#define FLAG(option, type, struct_type, field)                                                                         \
    {option, true, &etcdserverpb__##type##__descriptor, offsetof(Etcdserverpb__##struct_type, field)}
    NUMBER(ORLOP_REVISION, range_request, RangeRequest, revision),
    NUMBER(ORLOP_LIMIT, range_request, RangeRequest, limit),
    NUMBER(ORLOP_MIN_MOD_REVISION, range_request, RangeRequest, min_mod_revision),
    NUMBER(ORLOP_MAX_MOD_REVISION, range_request, RangeRequest, max_mod_revision),
    NUMBER(ORLOP_MIN_CREATE_REVISION, range_request, RangeRequest, min_create_revision),
    NUMBER(ORLOP_MAX_CREATE_REVISION, range_request, RangeRequest, max_create_revision),
    FLAG(ORLOP_SERIALIZABLE, range_request, RangeRequest, serializable),
    FLAG(ORLOP_KEYS_ONLY, range_request, RangeRequest, keys_only),
    FLAG(ORLOP_COUNT_ONLY, range_request, RangeRequest, count_only),
    NUMBER(ORLOP_LEASE, put_request, PutRequest, lease),
    FLAG(ORLOP_PREV_KV, put_request, PutRequest, prev_kv),
    FLAG(ORLOP_IGNORE_VALUE, put_request, PutRequest, ignore_value),
    FLAG(ORLOP_IGNORE_LEASE, put_request, PutRequest, ignore_lease),
    FLAG(ORLOP_PREV_KV, delete_range_request, DeleteRangeRequest, prev_kv),
    NUMBER(ORLOP_REVISION, watch_create_request, WatchCreateRequest, start_revision),
    FLAG(ORLOP_PREV_KV, watch_create_request, WatchCreateRequest, prev_kv),
    FLAG(ORLOP_PROGRESS, watch_create_request, WatchCreateRequest, progress_notify),
    FLAG(ORLOP_KEYS, lease_time_to_live_request, LeaseTimeToLiveRequest, keys),
    FLAG(ORLOP_PHYSICAL, compaction_request, CompactionRequest, physical),
    FLAG(ORLOP_LEARNER, member_add_request, MemberAddRequest, islearner),
#undef NUMBER
#undef FLAG
};

static bool set_field(struct orlop_request *r, enum orlop_option option, int64_t value)
{
    for (size_t i = 0; i < ARRAY_LEN(fields); i++) {
        char *at = (char *)&r->m + fields[i].offset;
        if (fields[i].option != option || fields[i].message != r->kind->message)
            continue;
        if (fields[i].is_bool)
            *(protobuf_c_boolean *)(void *)at = value != 0;
        else
            *(int64_t *)(void *)at = value;
        return true;
    }
    return false;
}

/* The keys a request is about: its key and where they end. A transaction's are those of its last
 * comparison. */
static bool key_range(struct orlop_request *r, ProtobufCBinaryData **key, ProtobufCBinaryData **end)
{
    const ProtobufCMessageDescriptor *kind = r->kind->message;

    if (kind == &etcdserverpb__range_request__descriptor) {
        *key = &r->m.range.key;
        *end = &r->m.range.range_end;
    } else if (kind == &etcdserverpb__delete_range_request__descriptor) {
        *key = &r->m.delete_range.key;
        *end = &r->m.delete_range.range_end;
    } else if (kind == &etcdserverpb__watch_create_request__descriptor) {
        *key = &r->m.watch.key;
        *end = &r->m.watch.range_end;
    } else if (kind == &etcdserverpb__txn_request__descriptor && r->m.txn.n_compare > 0) {
        Etcdserverpb__Compare *last = r->m.txn.compare[r->m.txn.n_compare - 1];
        *key = &last->key;
        *end = &last->range_end;
    } else if (kind == &etcdserverpb__auth_role_grant_permission_request__descriptor) {
        *key = &r->m.role_grant.perm->key;
        *end = &r->m.role_grant.perm->range_end;
    } else if (kind == &etcdserverpb__auth_role_revoke_permission_request__descriptor) {
        *key = &r->m.role_revoke.key;
        *end = &r->m.role_revoke.range_end;
    } else if (r->kind == &kind_follow) {
        *key = &r->m.follow.key;
        *end = &r->m.follow.end;
    } else {
        return false;
    }
    return true;
}

static const struct bytes zero_key = {(const uint8_t *)"", 1};

/* The first key behind all that begin with `prefix`: its last byte that can grow, grown, and
 * nothing behind it. */
static ProtobufCBinaryData behind_prefix(struct orlop_request *r, ProtobufCBinaryData prefix)
{
    size_t len = prefix.len;
    uint8_t *end;

    while (len > 0 && prefix.data[len - 1] == 0xff)
        len--;
    if (len == 0)
        return pb_binary(zero_key);
    end = arena_alloc(&r->arena, len);
    memcpy(end, prefix.data, len);
    end[len - 1]++;
    return pb_binary(bytes_of(end, len));
}

static bool set_range(struct orlop_request *r, enum orlop_option option, int64_t value)
{
    ProtobufCBinaryData *key, *end;

    if (!key_range(r, &key, &end))
        return false;
    if (value == 0) {
        *end = (ProtobufCBinaryData){0};
        return true;
    }
    *end = option == ORLOP_PREFIX ? behind_prefix(r, *key) : pb_binary(zero_key);
    if (key->len == 0)
        *key = pb_binary(zero_key);
    return true;
}

static bool set_sort(struct orlop_request *r, enum orlop_option option, int64_t value)
{
    Etcdserverpb__RangeRequest *m = &r->m.range;

    if (r->kind != &kind_get || (option == ORLOP_SORT && (value < ORLOP_BY_KEY || value > ORLOP_BY_VALUE)))
        return false;
    if (option == ORLOP_SORT)
        m->sort_target = (Etcdserverpb__RangeRequest__SortTarget)(value - ORLOP_BY_KEY);
    if (option == ORLOP_DESCENDING)
        m->sort_order = value != 0 ? ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND
                                   : ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__ASCEND;
    else if (m->sort_order == ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__NONE)
        m->sort_order = ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__ASCEND;
    return true;
}

static bool set_filter(struct orlop_request *r, enum orlop_option option, int64_t value)
{
    Etcdserverpb__WatchCreateRequest *m = &r->m.watch;
    Etcdserverpb__WatchCreateRequest__FilterType filter =
        option == ORLOP_NO_PUT ? ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT
                               : ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NODELETE;
    size_t at = 0;

    if (r->kind->message != &etcdserverpb__watch_create_request__descriptor)
        return false;
    if (m->filters == NULL)
        m->filters = arena_alloc(&r->arena, 2 * sizeof *m->filters);
    while (at < m->n_filters && m->filters[at] != filter)
        at++;
    if (value != 0 && at == m->n_filters)
        m->filters[m->n_filters++] = filter;
    else if (value == 0 && at < m->n_filters)
        m->filters[at] = m->filters[--m->n_filters];
    return true;
}

static void set_ttl(struct orlop_request *r, int64_t seconds)
{
    struct orlop_request *put = r->put != NULL ? r->put : r;

    if (put->kind != &kind_put && put->kind != &kind_add) {
        r->wrong = "only a put, a create, a replace and an add take a TTL: in a transaction, set it on each put";
    } else if (seconds <= 0) {
        r->wrong = "a TTL must be a positive number of seconds";
    } else {
        if (put->ttl == 0 && put->kind == &kind_put) {
            put->next_ttl_put = r->ttl_puts;
            r->ttl_puts = put;
        }
        put->ttl = seconds;
    }
}

struct orlop_request *orlop_with(struct orlop_request *r, enum orlop_option option, int64_t value)
{
    MEMORY_OF(r->client);
    bool known;

    switch (option) {
    case ORLOP_TIMEOUT_MS:
        r->timeout_ms = value > 0 ? value : 0;
        return r;
    case ORLOP_PREFIX:
    case ORLOP_FROM_KEY:
        known = set_range(r, option, value);
        break;
    case ORLOP_SORT:
    case ORLOP_DESCENDING:
        known = set_sort(r, option, value);
        break;
    case ORLOP_NO_PUT:
    case ORLOP_NO_DELETE:
        known = set_filter(r, option, value);
        break;
    case ORLOP_NO_WAIT:
        r->no_wait = value != 0;
        known = r->kind->stream == &run_lock || r->kind->stream == &run_hold;
        break;
    case ORLOP_UNARY:
        r->unary = value != 0;
        known = r->kind == &kind_get || r->kind == &kind_leader || r->kind == &kind_lease_keep;
        break;
    case ORLOP_SERIALIZABLE:
        r->accepts_stale = value != 0;
        known = r->kind == &kind_snapshot || set_field(r, option, value);
        break;
    case ORLOP_PROGRESS:
        r->progress_ms = value > 1 ? (uint64_t)value : 0;
        r->reports_parts = value != 0;
        known = r->kind == &kind_delete || set_field(r, option, value);
        break;
    case ORLOP_IN_PARTS:
        r->in_parts = value != 0;
        known = r->kind == &kind_delete;
        break;
    case ORLOP_PUT_TTL:
        set_ttl(r, value);
        return r;
    case ORLOP_LEASE:
    case ORLOP_IGNORE_LEASE:
        known = set_field(r->put != NULL ? r->put : r, option, value);
        break;
    default:
        known = set_field(r, option, value);
    }
    if (!known)
        r->wrong = "this request does not support one of the given options";
    return r;
}

struct orlop_request *orlop_until(struct orlop_request *r, struct orlop_bytes until)
{
    MEMORY_OF(r->client);
    ProtobufCBinaryData *key, *end;

    if (key_range(r, &key, &end))
        *end = keep(r, until);
    else
        r->wrong = "this request does not take a key range";
    return r;
}

/* --- transactions ----------------------------------------------------------------------------- */

struct orlop_request *orlop_txn(struct orlop_client *c)
{
    return request_of(c, &kind_txn);
}

/* Room for one more item behind `count`: the array doubles at every power of two. */
static void *grow(struct orlop_request *r, void *items, size_t count)
{
    void *more;

    if ((count & (count - 1)) != 0)
        return items;
    more = arena_alloc(&r->arena, (count == 0 ? 1 : 2 * count) * sizeof(void *));
    if (count > 0)
        memcpy(more, items, count * sizeof(void *));
    return more;
}

static Etcdserverpb__Compare *add_compare(struct orlop_request *txn, struct orlop_bytes key, struct orlop_bytes end,
                                          enum orlop_relation relation)
{
    Etcdserverpb__TxnRequest *m = &txn->m.txn;
    Etcdserverpb__Compare *compare = arena_alloc(&txn->arena, sizeof *compare);

    etcdserverpb__compare__init(compare);
    if (txn->kind != &kind_txn) {
        txn->wrong = "only a transaction can have comparisons";
        return compare;
    }
    compare->key = keep(txn, key);
    compare->range_end = keep(txn, end);
    compare->result = (Etcdserverpb__Compare__CompareResult)relation;
    m->compare = grow(txn, m->compare, m->n_compare);
    m->compare[m->n_compare++] = compare;
    return compare;
}

struct orlop_request *orlop_txn_if(struct orlop_request *txn, struct orlop_bytes key, struct orlop_bytes end,
                                   enum orlop_target target, enum orlop_relation relation, int64_t number)
{
    static const Etcdserverpb__Compare__TargetUnionCase cases[] = {
        [ORLOP_VERSION_OF] = ETCDSERVERPB__COMPARE__TARGET_UNION_VERSION,
        [ORLOP_CREATE_REVISION_OF] = ETCDSERVERPB__COMPARE__TARGET_UNION_CREATE_REVISION,
        [ORLOP_MOD_REVISION_OF] = ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION,
        [ORLOP_LEASE_OF] = ETCDSERVERPB__COMPARE__TARGET_UNION_LEASE,
    };
    MEMORY_OF(txn->client);
    Etcdserverpb__Compare *compare = add_compare(txn, key, end, relation);

    if ((size_t)target >= ARRAY_LEN(cases) || target == ORLOP_VALUE_OF) {
        txn->wrong = "use orlop_txn_if_value() to compare values";
        return txn;
    }
    compare->target = (Etcdserverpb__Compare__CompareTarget)target;
    compare->target_union_case = cases[target];
    compare->version = number; /* the members of the union are all int64 */
    return txn;
}

struct orlop_request *orlop_txn_if_value(struct orlop_request *txn, struct orlop_bytes key, struct orlop_bytes end,
                                         enum orlop_relation relation, struct orlop_bytes value)
{
    MEMORY_OF(txn->client);
    Etcdserverpb__Compare *compare = add_compare(txn, key, end, relation);

    compare->target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE;
    compare->target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_VALUE;
    compare->value = keep(txn, value);
    return txn;
}

/* The operation keeps the whole request it was made as; it goes with the transaction. */
static Etcdserverpb__RequestOp *operation(struct orlop_request *txn, struct orlop_request *r)
{
    Etcdserverpb__RequestOp *op = arena_alloc(&txn->arena, sizeof *op);

    etcdserverpb__request_op__init(op);
    if (r->kind == &kind_get) {
        op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
        op->request_range = &r->m.range;
    } else if (r->kind == &kind_put) {
        op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
        op->request_put = &r->m.put;
    } else if (r->kind == &kind_delete) {
        op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
        op->request_delete_range = &r->m.delete_range;
    } else if (r->kind == &kind_txn) {
        op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN;
        op->request_txn = &r->m.txn;
    } else {
        txn->wrong = "a transaction can contain only get, put, delete and txn requests";
    }
    if (txn->kind != &kind_txn)
        txn->wrong = "only a transaction can contain other requests";
    if (r->in_parts)
        txn->wrong = "a transaction is one write, and cannot contain a delete in parts";
    while (r->ttl_puts != NULL) {
        struct orlop_request *put = r->ttl_puts;

        r->ttl_puts = put->next_ttl_put;
        put->next_ttl_put = txn->ttl_puts;
        txn->ttl_puts = put;
    }
    if (r->wrong != NULL)
        txn->wrong = r->wrong;
    arena_join(&txn->arena, &r->arena);
    return op;
}

struct orlop_request *orlop_txn_then(struct orlop_request *txn, struct orlop_request *r)
{
    MEMORY_OF(txn->client);
    Etcdserverpb__TxnRequest *m = &txn->m.txn;
    Etcdserverpb__RequestOp *op = operation(txn, r);

    if (txn->kind != &kind_txn)
        return txn;
    m->success = grow(txn, m->success, m->n_success);
    m->success[m->n_success++] = op;
    return txn;
}

struct orlop_request *orlop_txn_else(struct orlop_request *txn, struct orlop_request *r)
{
    MEMORY_OF(txn->client);
    Etcdserverpb__TxnRequest *m = &txn->m.txn;
    Etcdserverpb__RequestOp *op = operation(txn, r);

    if (txn->kind != &kind_txn)
        return txn;
    m->failure = grow(txn, m->failure, m->n_failure);
    m->failure[m->n_failure++] = op;
    return txn;
}

static struct orlop_request *put_if(struct orlop_request *txn, struct orlop_bytes key, struct orlop_bytes value)
{
    txn->put = orlop_put(txn->client, key, value);
    return orlop_txn_then(txn, txn->put);
}

struct orlop_request *orlop_create(struct orlop_client *c, struct orlop_bytes key, struct orlop_bytes value)
{
    return put_if(orlop_txn_if(orlop_txn(c), key, (struct orlop_bytes){0}, ORLOP_VERSION_OF, ORLOP_EQUAL, 0), key,
                  value);
}

struct orlop_request *orlop_replace(struct orlop_client *c, struct orlop_bytes key, struct orlop_bytes old,
                                    struct orlop_bytes value)
{
    return put_if(orlop_txn_if_value(orlop_txn(c), key, (struct orlop_bytes){0}, ORLOP_EQUAL, old), key, value);
}
