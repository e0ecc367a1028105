#include "server/drivers/peers/server_peers.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/json/read.h"
#include "base/json/write.h"
#include "base/mem.h"
#include "base/min.h"
#include "base/version.h"
#include "server/apply/member_json.h"
#include "server/drivers/backup/server_backup.h"
#include "server/drivers/managed/server_managed.h"
#include "server/drivers/peers/peer_records.h"
#include "server/drivers/peers/server_auto_join.h"
#include "server/drivers/peers/server_recover.h"
#include "server/drivers/peers/server_snapshot.h"
#include "server/rpc/rpc.h"

enum { REFUSED_GRACE_MS = 500 }; /* a refused copy dials once more, so that the others can report it */

struct server_peers {
    struct peers *transport;
    struct runtime *runtime;
    struct node *node;      /* NULL: not started, or stopped */
    struct rpc_server *rpc; /* knows the tokens */
    const struct server_store *store;
    struct server_backup *backup;         /* NULL: there is none */
    struct server_auto_join *auto_join;   /* likewise */
    struct server_managed *managed;       /* likewise */
    const struct server_recover *recover; /* likewise */
    struct list questions;                /* struct question, waiting for the node */
    struct list readings;                 /* struct reading, likewise */
    struct list hashes;                   /* struct hash, on the pool */
    struct list databases;                /* struct database, on their way to etcd members */
    struct snapshot_in *snapshot_in;      /* NULL: not started, or stopped */
    struct peer_request *offer;           /* of a snapshot, waiting for the local backup; NULL: none */
    struct snapshot_stats *snapshots;
    uint64_t election_ms;
    bool accepted;   /* a request of another member has shown that it accepts our incarnation */
    bool superseded; /* by a recovered cluster: the old members must not elect a leader before they stop */
    struct logger *logger;
    bool uses_witness;
    struct peer_records *records;     /* NULL: not started */
    bool was_refused;                 /* DIR_REFUSED_PATH exists */
    bool announced;                   /* that the member is ready */
    struct runtime_timer *exit_timer; /* NULL: it has not been refused in this run */
    void (*removed)(void *ctx);
    void (*refused)(void *ctx, const char *error);
    void *ctx;
    bool (*page)(void *page_ctx, enum route_id route, struct buf *out);
    void *page_ctx;
};

/* --- questions of ours -------------------------------------------------------------------------------------------- */

struct asked {
    struct server_peers *p;
    uint64_t ask_id, to;
    enum node_question kind;
    struct snapshot_trip trip; /* ASK_SNAPSHOT_OFFER */
};

/* Why there is no answer that counts; NULL: there is one. */
static const char *error_of(const struct asked *a, const struct peers_response *r)
{
    struct peer_stats peer;

    if (r->status == 0)
        return r->error;
    if (r->from != 0 && r->from != a->to)
        return "a different member responds at the peer URL";
    if (a->kind == ASK_LINK_MESSAGES && peers_stats_of(a->p->transport, a->to, &peer) && !peer.streams_deliver)
        return "a Raft stream delivers nothing";
    return NULL;
}

static void answered(void *ctx, const struct peers_response *r)
{
    struct asked *a = ctx;

    snapshot_trip_end(&a->trip,
                      r->status == 200   ? SNAPSHOT_ARRIVED
                      : r->status == 404 ? SNAPSHOT_NOT_WANTED
                                         : SNAPSHOT_FAILED,
                      runtime_fresh_ns());
    if (a->p->node != NULL) {
        const char *error = error_of(a, r);

        node_answered(a->p->node, a->ask_id, error == NULL ? r->status : 0, error == NULL ? r->body : bytes_str(error));
    }
    mem_free(a);
}

/* Of "ID" or "ID TOKEN": the token as a header, and how long the id is. */
static size_t take_token(const struct bytes body, struct buf *const headers)
{
    const uint8_t *const space = memchr(body.data, ' ', body.len);
    const size_t len = space == NULL ? body.len : (size_t)(space - body.data);

    if (space != NULL) {
        buf_printf(headers, "Authorization:%.*s\r\n", (int)(body.len - len), (const char *)space);
        buf_append_byte(headers, '\0');
    }
    return len;
}

void server_peers_ask(struct server_peers *p, uint64_t to, uint64_t ask_id, enum node_question kind, struct bytes body,
                      uint64_t timeout_ms)
{
    struct asked *a = mem_zalloc(sizeof *a);
    struct buf headers = {0};
    char path[64];
    struct peers_request request = {
        .peer = to,
        .method = "POST",
        .path = path,
        .content_type = "application/protobuf",
        .body = body,
        .timeout_ms = timeout_ms > UINT32_MAX ? UINT32_MAX : (uint32_t)timeout_ms,
        .is_transfer = kind == ASK_SNAPSHOT_OFFER || kind == ASK_SNAPSHOT_CHUNK,
        .unqueued = kind == ASK_LEASE_RENEW || kind == ASK_LEASE_TTL,
        .done = answered,
        .ctx = a,
    };

    *a = (struct asked){.p = p, .ask_id = ask_id, .to = to, .kind = kind};
    switch (kind) {
    case ASK_LEASE_RENEW:
        snprintf(path, sizeof path, "/leases");
        break;
    case ASK_LEASE_TTL:
        snprintf(path, sizeof path, "/leases/internal");
        break;
    case ASK_LEASE_BATCH:
        snprintf(path, sizeof path, "/orlop/leases");
        break;
    case ASK_SNAPSHOT:
        snprintf(path, sizeof path, "/orlop/snapshot");
        break;
    case ASK_SNAPSHOT_OFFER:
        snprintf(path, sizeof path, "/orlop/snapshot/offer");
        snapshot_trip_begin(&a->trip, p->snapshots, SNAPSHOT_SEND, to, runtime_fresh_ns());
        break;
    case ASK_SNAPSHOT_CHUNK:
        snprintf(path, sizeof path, "/orlop/snapshot/chunk");
        break;
    case ASK_SNAPSHOT_DB: /* send_db() */
        break;
    case ASK_LINEAGE:
        snprintf(path, sizeof path, "/orlop/lineage");
        break;
    case ASK_SOUND:
        snprintf(path, sizeof path, "/orlop/sound");
        break;
    case ASK_MARKS:
        snprintf(path, sizeof path, "/orlop/state-marks");
        break;
    case ASK_MEMBER_VERSION:
        request.method = "GET";
        snprintf(path, sizeof path, "/version");
        break;
    case ASK_LINK_MESSAGES:
    case ASK_LINK_DIAL:
        request.method = "GET";
        snprintf(path, sizeof path, "/raft/probing");
        request.urgent = true;
        request.own_connection = kind == ASK_LINK_DIAL;
        break;
    case ASK_PROMOTE:
        snprintf(path, sizeof path, "/members/promote/%.*s", (int)take_token(body, &headers), body.data);
        request.headers = (const char *)headers.data;
        request.body = (struct bytes){0};
        break;
    }
    peers_request(p->transport, &request);
    buf_deinit(&headers);
}

/* --- databases for members that are an etcd ------------------------------------------------------------------------- */

struct database {
    struct list link;
    struct server_peers *p;
    struct snapshot_out *out;
    struct snapshot_trip trip;
    uint64_t ask_id;
};

static void database_sent(void *ctx, struct snapshot_out *o, int status)
{
    struct database *d = ctx;
    struct node *node = d->p->node;
    uint64_t ask_id = d->ask_id;

    (void)o; /* gone when this returns */
    snapshot_trip_end(&d->trip, status == 204 ? SNAPSHOT_ARRIVED : SNAPSHOT_FAILED, runtime_fresh_ns());
    list_remove(&d->link);
    mem_free(d);
    node_answered(node, ask_id, status, (struct bytes){0});
}

void server_peers_send_db(struct server_peers *p, uint64_t to, uint64_t ask_id, struct kv_view *view,
                          struct bytes message)
{
    struct database *d = mem_zalloc(sizeof *d);

    d->p = p;
    d->ask_id = ask_id;
    snapshot_trip_begin(&d->trip, p->snapshots, SNAPSHOT_SEND, to, runtime_fresh_ns());
    d->out = snapshot_out_new(p->runtime, p->transport, to, message, view, database_sent, d);
    list_add_tail(&p->databases, &d->link);
}

static void announce_ready(struct server_peers *p);

void server_peers_turn(struct server_peers *p)
{
    if (!p->announced && p->exit_timer == NULL && node_is_ready(p->node))
        announce_ready(p);
    LIST_EACH(it, &p->databases) {
        snapshot_out_turn(LIST_ENTRY(it, struct database, link)->out);
    }
}

/* --- pages ------------------------------------------------------------------------------------------------------------ */

static void reply_text(struct peer_request *r, int status, const char *text)
{
    char line[256];

    snprintf(line, sizeof line, "%s\n", text);
    peer_request_reply(r, status, "text/plain; charset=utf-8", "X-Content-Type-Options: nosniff\r\n", bytes_str(line));
}

static void reply_json(struct peer_request *r, struct buf *json)
{
    peer_request_reply(r, 200, "application/json", "", buf_bytes(json));
    buf_deinit(json);
}

static void members_page(struct server_peers *p, struct peer_request *r)
{
    struct buf json = {0};

    member_json_list_encode(node_cluster(p->node), p->store->booted.incarnations, &json);
    buf_append_byte(&json, '\n');
    reply_json(r, &json);
}

/* --- questions of others -------------------------------------------------------------------------------------------- */

struct question {
    struct list link;
    struct server_peers *p;
    struct node_asked asked;
    struct peer_request *request;
    struct snapshot_trip trip; /* ASK_SNAPSHOT_OFFER */
};

static const char *type_of_answer(enum node_question kind, int http_status)
{
    if (http_status != 200)
        return "text/plain; charset=utf-8";
    return kind == ASK_MEMBER_VERSION ? "application/json" : "application/protobuf";
}

static void question_done(struct node_asked *a, int http_status, struct bytes body)
{
    struct question *q = LIST_ENTRY(a, struct question, asked);

    list_remove(&q->link);
    snapshot_trip_end(&q->trip, http_status == 200 ? SNAPSHOT_ARRIVED : SNAPSHOT_FAILED, runtime_fresh_ns());
    if (a->kind == ASK_SNAPSHOT_DB) {
        if (q->p->snapshot_in != NULL)
            snapshot_in_used(q->p->snapshot_in, http_status == 200);
        http_status = http_status == 200 ? 204 : http_status;
    }
    peer_request_reply_block(q->request, http_status, type_of_answer(a->kind, http_status), a->block, body);
    mem_free(q);
}

static void question(struct server_peers *p, struct peer_request *r, enum node_question kind, struct bytes body)
{
    struct question *q = mem_zalloc(sizeof *q);

    q->p = p;
    q->request = r;
    q->asked.done = question_done;
    if (kind == ASK_SNAPSHOT_OFFER)
        snapshot_trip_begin(&q->trip, p->snapshots, SNAPSHOT_RECEIVE, r->from, runtime_fresh_ns());
    list_add_tail(&p->questions, &q->link);
    node_asked(p->node, &q->asked, kind, body);
}

static void pass_offer_on(void *ctx)
{
    struct server_peers *p = ctx;
    struct peer_request *r = p->offer;

    p->offer = NULL;
    if (r != NULL)
        question(p, r, ASK_SNAPSHOT_OFFER, r->body);
}

static void take_offer(struct server_peers *p, struct peer_request *r)
{
    if (p->offer != NULL) {
        reply_text(r, 503, "another snapshot is being received");
        return;
    }
    p->offer = r;
    server_backup_save_log(p->backup, pass_offer_on, p);
}

/* --- requests that are judged by the newest state: a linearizable read comes first ------------------ */

typedef void page_fn(struct server_peers *p, struct peer_request *r);

struct reading {
    struct list link;
    struct server_peers *p;
    struct peer_request *request;
    page_fn *page;
    struct node_read read;
};

static void read_done(struct node_read *read, enum status status)
{
    struct reading *r = LIST_ENTRY(read, struct reading, read);

    list_remove(&r->link);
    if (status == STATUS_OK)
        r->page(r->p, r->request);
    else
        reply_text(r->request, 500, status_text(status));
    mem_free(r);
}

static void after_read(struct server_peers *p, struct peer_request *request, page_fn *page)
{
    struct reading *r;

    if (node_reads_now(p->node)) {
        page(p, request);
        return;
    }
    r = mem_zalloc(sizeof *r);
    *r = (struct reading){.p = p, .request = request, .page = page, .read = {.done = read_done}};
    list_add_tail(&p->readings, &r->link);
    node_read(p->node, &r->read);
}

static void downgrade_page(struct server_peers *p, struct peer_request *r)
{
    peer_request_reply(r, 200, "text/plain", "", bytes_str(node_awaits_downgrade(p->node) ? "true" : "false"));
}

/* --- hashes: what members compare ------------------------------------------------------------------------------------ */

struct hash {
    struct list link;
    struct server_peers *p; /* NULL: stopped meanwhile */
    struct peer_request *request;
    struct kv_view *view;
    int64_t revision, compact_revision, hash_revision;
    uint32_t hash;
    err_t err;
};

static void hash_work(void *ctx)
{
    struct hash *h = ctx;
    h->err = kv_view_hash_kv(h->view, h->revision, &h->hash, &h->compact_revision, &h->hash_revision);
}

/* Members of etcd's look for the words of its store. */
static const char *without_prefix(const char *text)
{
    static const char prefix[] = "etcdserver: ";

    return strncmp(text, prefix, sizeof prefix - 1) == 0 ? text + sizeof prefix - 1 : text;
}

static void hash_after(void *ctx)
{
    struct hash *h = ctx;
    struct buf json = {0};

    kv_view_unref(h->view);
    list_remove(&h->link);
    if (h->p == NULL || h->p->node == NULL) {
        reply_text(h->request, 503, status_text(STATUS_STOPPED));
    } else if (h->err != OK) {
        reply_text(h->request, 400, without_prefix(status_text(status_of_err(h->err))));
    } else {
        json_begin_object(&json, NULL);
        json_begin_object(&json, "header");
        json_write_uint(&json, "member_id", node_header(h->p->node).member_id);
        json_write_int(&json, "revision", node_header(h->p->node).revision);
        json_end_object(&json);
        json_write_uint(&json, "hash", h->hash);
        json_write_int(&json, "compact_revision", h->compact_revision);
        json_write_int(&json, "hash_revision", h->hash_revision);
        json_end_object(&json);
        reply_json(h->request, &json);
    }
    mem_free(h);
}

/* The body is {"revision":N}. */
static bool revision_of(struct bytes body, int64_t *revision)
{
    enum { BODY_BYTES_MAX = 63 };
    struct json_object *json = body.len <= BODY_BYTES_MAX ? json_read(body) : NULL;
    const bool found = json_as_int(json_get(json, "revision"), revision);

    json_read_free(json);
    return found;
}

static bool is_of_cluster(const struct server_peers *p, const struct peer_request *r)
{
    char own[24];

    snprintf(own, sizeof own, "%llx", (unsigned long long)p->store->booted.cluster_id);
    return bytes_eq(r->cluster_id, bytes_str(own));
}

static void hash_kv_page(struct server_peers *p, struct peer_request *r)
{
    struct hash *h;
    int64_t revision;

    if (r->cluster_id.len > 0 && !is_of_cluster(p, r)) {
        reply_text(r, 412, "cluster ID mismatch");
        return;
    }
    if (!revision_of(r->body, &revision)) {
        reply_text(r, 400, "error unmarshalling request");
        return;
    }
    if (!node_is_ready(p->node)) { /* its data may be of another history, which it is about to give up */
        reply_text(r, 503, "the member is not ready");
        return;
    }
    h = mem_zalloc(sizeof *h);
    *h = (struct hash){.p = p, .request = r, .revision = revision, .view = kv_view_ref(node_view(p->node))};
    list_add_tail(&p->hashes, &h->link);
    runtime_offload(p->runtime, hash_work, hash_after, h);
}

/* --- what peers ask for ------------------------------------------------------------------------------------------------- */

void server_peers_attach_auto_join(struct server_peers *p, struct server_auto_join *a)
{
    p->auto_join = a;
}

void server_peers_attach_managed(struct server_peers *p, struct server_managed *m)
{
    p->managed = m;
}

void server_peers_attach_backup(struct server_peers *p, struct server_backup *backup)
{
    p->backup = backup;
}

void server_peers_attach_recover(struct server_peers *p, const struct server_recover *r)
{
    p->recover = r;
}

static void backup_page(const struct server_peers *p, struct peer_request *r)
{
    struct buf health = {0};

    if (server_backup_health(p->backup, &health))
        peer_request_reply(r, 200, "application/octet-stream", "", buf_bytes(&health));
    else
        reply_text(r, 404, "this member has no backup configured");
    buf_deinit(&health);
}

void server_peers_attach_pages(struct server_peers *p, bool (*page)(void *ctx, enum route_id route, struct buf *out),
                               void *ctx)
{
    p->page = page;
    p->page_ctx = ctx;
}

static void attached_page(const struct server_peers *p, enum route_id route, struct peer_request *r)
{
    struct buf json = {0};

    if (p->page(p->page_ctx, route, &json))
        reply_json(r, &json);
    else
        reply_text(r, 404, "404 page not found");
}

/* An orlop member has checked its client before it forwards a promotion. That client may have used a certificate, or a
 * token that only that member knows. */
static bool is_from_orlop_member(const struct server_peers *p, const struct peer_request *r)
{
    const struct member_info *sender = cluster_info_member(node_cluster(p->node), r->from);

    return is_of_cluster(p, r) && sender != NULL && sender->incarnation != 0 && r->from != p->store->booted.member_id;
}

static bool upload(void *ctx, struct peer_request *r, struct bytes part)
{
    struct server_peers *p = ctx;

    if (p->snapshot_in != NULL)
        return snapshot_in_part(p->snapshot_in, r, part);
    if (part.len > 0)
        reply_text(r, 503, "the member is not running");
    return true;
}

static void snapshot_is_here(void *ctx, struct peer_request *r, struct bytes message)
{
    question(ctx, r, ASK_SNAPSHOT_DB, message);
}

static void serve(struct server_peers *p, const struct http_route *route, struct peer_request *r)
{
    static const struct {
        enum route_id route;
        enum node_question kind;
    } questions[] = {
        {ROUTE_PEER_VERSION, ASK_MEMBER_VERSION},
        {ROUTE_LEASE_RENEW, ASK_LEASE_RENEW},
        {ROUTE_LEASE_TTL, ASK_LEASE_TTL},
        {ROUTE_LEASE_BATCH, ASK_LEASE_BATCH},
        {ROUTE_SNAPSHOT, ASK_SNAPSHOT},
        {ROUTE_SNAPSHOT_CHUNK, ASK_SNAPSHOT_CHUNK},
        {ROUTE_MARKS, ASK_MARKS},
        {ROUTE_SOUND, ASK_SOUND},
        {ROUTE_LINEAGE, ASK_LINEAGE},
    };

    for (size_t i = 0; i < ARRAY_LEN(questions); i++) {
        if (questions[i].route == route->id) {
            question(p, r, questions[i].kind, r->body);
            return;
        }
    }
    switch (route->id) {
    case ROUTE_MEMBERS:
        members_page(p, r);
        break;
    case ROUTE_HASH_KV:
        hash_kv_page(p, r);
        break;
    case ROUTE_PROMOTE:
        question(p, r, ASK_PROMOTE, bytes_of(r->path.data + strlen(route->path), r->path.len - strlen(route->path)));
        break;
    case ROUTE_DOWNGRADE:
        after_read(p, r, downgrade_page);
        break;
    case ROUTE_SNAPSHOT_OFFER:
        take_offer(p, r);
        break;
    case ROUTE_RAFT_SNAPSHOT:
        snapshot_in_end(p->snapshot_in, r, snapshot_is_here, p);
        break;
    case ROUTE_BACKUP:
        backup_page(p, r);
        break;
    case ROUTE_AUTO_JOIN:
        if (!server_auto_join_handle(p->auto_join, r))
            reply_text(r, 404, "this member runs without --auto-join");
        break;
    case ROUTE_ENROLL:
    case ROUTE_SUCCESSOR:
    case ROUTE_MANAGED_MERGE:
    case ROUTE_MANAGED_TEST:
        if (!server_managed_handle(p->managed, r))
            reply_text(r, 404, "this member runs without --managed-dir");
        break;
    case ROUTE_RECOVER_ORDER:
    case ROUTE_RECOVER_REPORT:
    case ROUTE_RECOVER_TARGET:
    case ROUTE_RECOVER_BACKUP:
        server_recover_handle(p->recover, route->id, r);
        break;
    default:
        attached_page(p, route->id, r);
    }
}

struct refusal {
    int http_status;
    const char *text; /* NULL: the caller is admitted */
};

static struct refusal judge_promoter(const struct server_peers *p, const struct peer_request *r)
{
    const enum status status = rpc_check_root_token(p->rpc, r->authorization);
    const bool is_anonymous = status == STATUS_AUTH_USER_EMPTY || status == STATUS_AUTH_BAD_TOKEN;

    if (status == STATUS_OK || (is_anonymous && is_from_orlop_member(p, r)))
        return (struct refusal){0};
    return (struct refusal){is_anonymous ? 401 : 403, status_text(status)};
}

static struct refusal judge(const struct server_peers *p, enum route_rule rule, struct peer_request *r)
{
    switch (rule) {
    case FOR_CLUSTER:
    case FOR_MEMBER:
        if (!is_of_cluster(p, r))
            return (struct refusal){412, "cluster ID mismatch"};
        if (rule == FOR_MEMBER && cluster_info_member(node_cluster(p->node), r->from) == NULL)
            return (struct refusal){412, "unknown member"};
        return (struct refusal){0};
    case FOR_PROMOTER:
        return judge_promoter(p, r);
    case FOR_OPERATOR:
        return (struct refusal){403, server_recover_refusal(p->recover, r)};
    default:
        assert(rule == FOR_ANYONE || rule == FOR_RAFT || rule == FOR_JOINER || rule == FOR_CERTIFIED ||
               rule == FOR_TOKEN);
        return (struct refusal){0};
    }
}

static void admit(struct server_peers *p, struct peer_request *r)
{
    const struct http_route *route = route_find(ON_PEER, r->method, r->path);
    const struct refusal refusal = judge(p, route->rule, r);
    char address[PEER_ADDRESS_BYTES];

    if (route->audit != AUDIT_NONE) {
        peer_request_address(r, address);
        rpc_audit_route(
            p->rpc, route,
            &(struct route_use){.method = r->method, .path = r->path, .remote = address, .refusal = refusal.text});
    }
    if (refusal.text != NULL)
        reply_text(r, refusal.http_status, refusal.text);
    else
        serve(p, route, r);
}

static void handle(void *ctx, struct peer_request *r)
{
    struct server_peers *p = ctx;
    const struct http_route *route = route_find(ON_PEER, r->method, r->path);
    char allow[64];

    if (!route_takes_method(route, r->method)) {
        snprintf(allow, sizeof allow, "Allow: %s\r\nX-Content-Type-Options: nosniff\r\n", route->method);
        peer_request_reply(r, 405, "text/plain; charset=utf-8", allow, BYTES_LIT("Method Not Allowed\n"));
    } else if (p->node == NULL) {
        reply_text(r, 503, "the member is not running");
    } else if (route->rule == FOR_PROMOTER && rpc_check_root_token(p->rpc, r->authorization) == STATUS_AUTH_BAD_TOKEN) {
        after_read(p, r, admit); /* the member that issued the token may have applied the login first */
    } else {
        admit(p, r);
    }
}

static bool receive(void *ctx, struct raft_message *m)
{
    struct server_peers *p = ctx;

    if (p->node == NULL || p->superseded || p->exit_timer != NULL)
        return false;
    node_receive(p->node, runtime_now_ms(p->runtime), m);
    return true;
}

static void peer_unreachable(void *ctx, uint64_t id)
{
    struct server_peers *p = ctx;

    if (p->node != NULL)
        node_unreachable(p->node, runtime_now_ms(p->runtime), id);
}

static void peer_down(void *ctx, uint64_t id)
{
    struct server_peers *p = ctx;

    if (p->node != NULL)
        node_peer_down(p->node, runtime_now_ms(p->runtime), id);
}

static void unknown_to(void *ctx, uint64_t id)
{
    struct server_peers *p = ctx;

    if (p->node != NULL)
        node_unknown_to(p->node, runtime_now_ms(p->runtime), id);
}

static void peer_applied(void *ctx, struct log_position applied)
{
    struct server_peers *p = ctx;

    if (p->node != NULL)
        node_peer_applied(p->node, runtime_now_ms(p->runtime), applied);
}

/* Callers that never became members, and removed ones, must not keep a new member out. */
static err_t make_room(struct incarnations *const met, const struct cluster_info *const cluster)
{
    for (size_t i = 0; incarnations_count(met) == INCARNATIONS_MAX && i < INCARNATIONS_MAX; i++)
        if (cluster_info_member(cluster, incarnations_member(met, i)) == NULL)
            return incarnations_forget(met, incarnations_member(met, i));
    return OK;
}

static uint64_t published_incarnation(const struct server_peers *p, uint64_t id)
{
    const struct member_info *row = cluster_info_member(node_cluster(p->node), id);

    return row == NULL ? 0 : row->incarnation;
}

static uint64_t expected_incarnation(void *ctx, uint64_t id)
{
    const struct server_peers *p = ctx;

    return p->node == NULL ? 0 : incarnations_expected(p->store->booted.incarnations, id, published_incarnation(p, id));
}

/* A member that lost its data directory comes back with another incarnation and is refused (incarnations.h). */
static bool identity(void *ctx, uint64_t id, uint64_t incarnation, uint64_t expected)
{
    struct server_peers *p = ctx;
    const struct introduction caller = {id, incarnation, expected};
    const struct member_info *row;
    struct incarnations *met;

    if (p->node == NULL)
        return true;
    met = p->store->booted.incarnations;
    if (incarnation != 0 && incarnations_get(met, id) == 0 && make_room(met, node_cluster(p->node)) != OK)
        return false;
    if (!incarnations_admit(met, data_dir_incarnation(p->store->dir), published_incarnation(p, id), &caller))
        return false;
    row = cluster_info_member(node_cluster(p->node), id);
    if (row != NULL && (expected != 0 || (incarnation == 0 && row->incarnation == 0))) /* etcd accepts any */
        p->accepted = true;
    return true;
}

static bool leads(void *ctx)
{
    const struct server_peers *p = ctx;
    struct raft_status status;

    if (p->node == NULL)
        return false;
    node_raft_status(p->node, &status);
    return status.role == RAFT_LEADER;
}

static void record_removal(const struct server_peers *p)
{
    const struct server_store *s = p->store;
    const err_t err = dir_record_removal(data_dir_disk(s->dir), s->booted.member_id, s->booted.cluster_id);

    if (err != OK)
        log_error(p->logger, "cannot record the removal of this member; do not start it on this data again",
                  F_STR("error", err_text(err)));
}

/* A removal by --force-new-cluster may be a mistake, so it is not recorded: as with etcd, a restart undoes it. */
static void removed(void *ctx, bool recovered)
{
    struct server_peers *p = ctx;

    p->superseded = recovered;
    if (recovered)
        record_removal(p);
    p->removed(p->ctx);
}

/* --- copies of a member (raft/admission.h) --- */

static const struct raft *own_process(void *ctx, struct admission_process *out)
{
    const struct server_peers *p = ctx;

    if (p->node == NULL)
        return NULL;
    out->ready = p->announced;
    out->was_refused = p->was_refused;
    return node_raft(p->node);
}

static struct admission_record recall(void *ctx, uint64_t id)
{
    const struct server_peers *p = ctx;

    return peer_records_get(p->records, id);
}

static void keep_record(void *ctx, uint64_t id, const struct admission_record *record, bool soon)
{
    const struct server_peers *p = ctx;

    peer_records_set(p->records, id, record, soon);
}

static void set_refused(struct server_peers *p, bool refused)
{
    struct disk *d = data_dir_disk(p->store->dir);
    err_t err;

    if (refused == p->was_refused)
        return;
    p->was_refused = refused;
    err = refused ? dir_file_write(d, DIR_REFUSED_PATH, BYTES_LIT("")) : d->ops->unlink(d, DIR_REFUSED_PATH);
    if (err == OK)
        err = d->ops->sync_dir(d, "member");
    if (err != OK)
        log_error(p->logger, "cannot update " DIR_REFUSED_PATH ", which marks a copy of a member",
                  F_STR("error", err_text(err)));
}

static void announce_ready(struct server_peers *p)
{
    p->announced = true;
    set_refused(p, p->exit_timer != NULL); /* a sole voter becomes ready even while it exits as a copy */
    peers_announce(p->transport);
}

static void exit_as_copy(void *ctx)
{
    const struct server_peers *p = ctx;
    const struct member_info *row = cluster_info_member(node_cluster(p->node), p->store->booted.member_id);
    char id[sizeof "ffffffffffffffff"], error[768];
    const struct condition why = {CONDITION_DATA_IS_COPY,
                                  .facts = {.name = row != NULL ? row->name : "like this one", .id = id}};

    snprintf(id, sizeof id, "%llx", (unsigned long long)p->store->booted.member_id);
    node_explain(p->node, &why, error, sizeof error);
    p->refused(p->ctx, error);
}

void server_peers_found_original(struct server_peers *p)
{
    if (p->exit_timer != NULL)
        return;
    set_refused(p, true);
    p->exit_timer = runtime_timer_new(p->runtime, exit_as_copy, p);
    runtime_timer_set(p->exit_timer, runtime_fresh_ns() / 1000000 + REFUSED_GRACE_MS);
}

static void refused_as_copy(void *ctx)
{
    server_peers_found_original(ctx);
}

bool server_peers_refuse_us(const struct server_peers *p)
{
    return p->exit_timer != NULL || (p->was_refused && !server_peers_accept_us(p));
}

static void open_records(struct server_peers *p)
{
    struct disk *d = data_dir_disk(p->store->dir);
    err_t err = OK;

    p->records = peer_records_open(d, p->runtime, p->transport, p->logger);
    p->was_refused = dir_has(d, DIR_REFUSED_PATH, &err) || err != OK;
    if (p->was_refused)
        log_warn(p->logger, "this data directory was refused as a copy; it takes part only at the member's peer URL",
                 F_STR("file", DIR_REFUSED_PATH));
}

/* --- the node's side ------------------------------------------------------------------------------------------------------ */

void server_peers_send(struct server_peers *p, struct raft_messages *messages)
{
    peers_send(p->transport, messages);
}

static void drop_the_rest(struct server_peers *p, const struct cluster_info *c)
{
    enum { PEERS_MAX = 64 };
    struct peer_stats stats[PEERS_MAX];
    size_t count = peers_stats(p->transport, stats, PEERS_MAX);

    for (size_t i = 0; i < count && i < PEERS_MAX; i++)
        if (cluster_info_was_removed(c, stats[i].id))
            peers_remove(p->transport, stats[i].id);
    for (size_t i = 0; i < c->removed_count; i++)
        peers_remove(p->transport, c->removed[i]);
}

void server_peers_members(struct server_peers *p, const struct cluster_info *c)
{
    for (size_t i = 0; i < c->member_count; i++) {
        const struct member_info *m = &c->members[i];
        /* Without a URL to dial the member stays as it was known; the rest of the cluster goes on. */
        err_t err = peers_set(p->transport, m->id, (const char *const *)m->peer_urls, m->peer_url_count);
        (void)err;
    }
    peers_set_recovered(p->transport, c->recovered);
    drop_the_rest(p, c);
}

bool server_peers_clock(const struct server_peers *p, uint64_t peer, struct peer_clock *out)
{
    struct peer_stats s;

    if (!peers_stats_of(p->transport, peer, &s) || s.clock.uptime_ms == 0)
        return false;
    *out = (struct peer_clock){s.clock.uptime_ms, s.clock.unix_ms, s.clock.error_ms};
    return true;
}

uint64_t server_peers_connected_ms(const struct server_peers *p, uint64_t peer)
{
    struct peer_stats s;
    uint64_t now_ms = runtime_now_ms(p->runtime);

    if (!peers_stats_of(p->transport, peer, &s))
        return 0;
    /* If only the peer can dial, we write to its stream and it posts to us. */
    if (!s.active)
        return s.writable_message && s.last_received_ms != 0 && now_ms < s.last_received_ms + p->election_ms;
    return now_ms > s.active_since_ms ? now_ms - s.active_since_ms : 1;
}

static bool has_word(const char *words, const char *word)
{
    size_t len = strlen(word);

    for (; *words != '\0'; words += strcspn(words, ","), words += *words == ',')
        if (strcspn(words, ",") == len && memcmp(words, word, len) == 0)
            return true;
    return false;
}

/* Who has never shown an incarnation, nor published one, is an etcd. */
bool server_peers_knows(const struct server_peers *p, uint64_t peer, const char *capability)
{
    const struct member_info *row = cluster_info_member(node_cluster(p->node), peer);
    struct peer_stats s;

    if (peers_stats_of(p->transport, peer, &s) && s.incarnation != 0)
        return has_word(s.capabilities, capability);
    return strcmp(capability, CAPABILITY_FORMAT_2) != 0 && strcmp(capability, CAPABILITY_WITNESS) != 0 &&
           strcmp(capability, CAPABILITY_FAILOVER) != 0 && (row == NULL || row->incarnation == 0);
}

bool server_peers_accept_us(const struct server_peers *p)
{
    return p->accepted || peers_active(p->transport) > 0;
}

struct peers *server_peers_transport(struct server_peers *p)
{
    return p->transport;
}

/* --- life ---------------------------------------------------------------------------------------------------------------- */

struct peers_options server_peers_transport_options(const struct server_peers_options *o)
{
    const struct config *c = o->config;

    return (struct peers_options){
        .runtime = o->runtime,
        .logger = o->logger,
        .listen_urls = c->listen_peer_urls.items,
        .listen_count = o->ports == NULL ? 0 : o->ports->peer_count,
        .listen_sockets = o->ports == NULL ? NULL : o->ports->sockets,
        .advertised_urls = c->initial_advertise_peer_urls.items,
        .advertised_count = c->initial_advertise_peer_urls.count,
        .tls = o->tls->peer_possible ? &o->tls->peer : NULL,
        .local_address = c->local_address,
        .reuse_port = c->socket_reuse_port,
        .reuse_address = c->socket_reuse_address,
        .body_bytes_max = config_memory(c).peer_bodies,
        .queue_bytes_max = config_memory(c).peer_queue,
        .version = ETCD_VERSION,
        .cluster_version = "3.0.0",
        .election_ms = (uint32_t)c->election_timeout_ms,
        .read_timeout_ms = (uint32_t)min_u64((uint64_t)c->raft_read_timeout / 1000000, UINT32_MAX),
        .write_timeout_ms = (uint32_t)min_u64((uint64_t)c->raft_write_timeout / 1000000, UINT32_MAX),
    };
}

err_t server_peers_open(const struct server_peers_options *o, char *report, size_t report_size,
                        struct server_peers **out)
{
    struct server_peers *p = mem_zalloc(sizeof *p);
    struct peers_options peers = server_peers_transport_options(o);
    err_t err;

    p->runtime = o->runtime;
    p->snapshots = o->snapshots;
    p->election_ms = o->config->election_timeout_ms;
    p->logger = o->logger;
    p->uses_witness = *o->config->witness != '\0';
    p->removed = o->removed;
    p->refused = o->refused;
    p->ctx = o->ctx;
    list_init(&p->questions);
    list_init(&p->readings);
    list_init(&p->hashes);
    list_init(&p->databases);
    peers.on = (struct peers_callbacks){
        receive, peer_unreachable, peer_down, removed,     identity,        expected_incarnation, upload,      handle,
        leads,   own_process,      recall,    keep_record, refused_as_copy, unknown_to,           peer_applied};
    peers.ctx = p;
    err = peers_open(&peers, report, report_size, &p->transport);
    if (err != OK) {
        mem_free(p);
        return err;
    }
    *out = p;
    return OK;
}

/* One that was stopped while it joined, before anything came: the others know it. */
static bool knows_nobody(const struct server_store *store)
{
    return store->booted.raft.hard_state.commit == 0 && store->joined == NULL;
}

#define CAPABILITIES CAPABILITY_FAILOVER "," KV_QUICK_HASHES "," CAPABILITY_LEASE_BATCH "," CAPABILITY_APPLY_AHEAD
_Static_assert(sizeof(CAPABILITIES "," CAPABILITY_WITNESS "," CAPABILITY_FORMAT_2) <= 128, "all releases refuse more");

static const char *capabilities_of(const struct server_peers *p)
{
    const bool format_2 = stage_format_plan(p->store->booted.stage).accepted >= KV_FORMAT_REFERENCES;

    if (p->uses_witness)
        return format_2 ? CAPABILITIES "," CAPABILITY_WITNESS "," CAPABILITY_FORMAT_2
                        : CAPABILITIES "," CAPABILITY_WITNESS;
    return format_2 ? CAPABILITIES "," CAPABILITY_FORMAT_2 : CAPABILITIES;
}

void server_peers_start(struct server_peers *p, struct node *node, struct rpc_server *rpc,
                        const struct server_store *store)
{
    p->node = node;
    p->rpc = rpc;
    p->store = store;
    p->snapshot_in = snapshot_in_new(p->runtime, data_dir_disk(store->dir), "member", p->snapshots);
    open_records(p);
    peers_start(p->transport, store->booted.member_id, store->booted.cluster_id, data_dir_incarnation(store->dir),
                capabilities_of(p));
    for (size_t i = 0; store->joined != NULL && i < store->joined->count; i++) {
        const Etcdserverpb__Member *m = store->joined->members[i];
        err_t err = peers_set(p->transport, m->id, (const char *const *)m->peerurls, m->n_peerurls);
        (void)err; /* as below */
    }
    if (store->booted.repairing || knows_nobody(store))
        peers_dial_callers(p->transport);
    server_peers_members(p, node_cluster(node));
}

void server_peers_stop(struct server_peers *p)
{
    if (p == NULL)
        return;
    LIST_EACH_SAFE(it, next, &p->databases) {
        struct database *d = LIST_ENTRY(it, struct database, link);
        list_remove(it);
        snapshot_trip_end(&d->trip, SNAPSHOT_FAILED, runtime_fresh_ns());
        snapshot_out_free(d->out);
        mem_free(d);
    }
    snapshot_in_free(p->snapshot_in);
    p->snapshot_in = NULL;
    if (p->offer != NULL)
        reply_text(p->offer, 503, status_text(STATUS_STOPPED));
    p->offer = NULL;
    while (!list_empty(&p->readings)) {
        struct reading *r = LIST_ENTRY(p->readings.next, struct reading, link);
        node_read_forget(&r->read);
        read_done(&r->read, STATUS_STOPPED);
    }
    while (!list_empty(&p->questions)) {
        struct question *q = LIST_ENTRY(p->questions.next, struct question, link);
        node_asked_forget(p->node, &q->asked);
        question_done(&q->asked, 503, bytes_str(status_text(STATUS_STOPPED)));
    }
    LIST_EACH_SAFE(it, next, &p->hashes) {
        list_remove(it);
        LIST_ENTRY(it, struct hash, link)->p = NULL;
    }
    p->node = NULL;
    peers_stop(p->transport);
    peer_records_close(p->records);
}

void server_peers_free(struct server_peers *p)
{
    if (p == NULL)
        return;
    peers_close(p->transport);
    runtime_timer_free(p->exit_timer);
    mem_free(p);
}
