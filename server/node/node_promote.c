/* Routes a learner's promotion to the leader, because only the leader knows the learner's progress. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "server/apply/member_json.h"
#include "server/node/node_member.h"
#include "server/node/node_private.h"

enum { ASK_AGAIN_MS = 500 };

struct promotions {      /* those that are looking for the leader */
    struct list changes; /* struct member_change */
    struct u64_map asks; /* ask id -> struct member_change */
    uint64_t ask_again_ms;
};

static struct promotions *promotions_of(const struct node *n)
{
    return n->parts[PART_PROMOTIONS];
}

static struct member_change *change_of(struct list *link)
{
    return LIST_ENTRY(link, struct member_change, link);
}

static void stop_looking(struct member_change *c)
{
    list_remove(&c->link);
    list_init(&c->link);
    if (c->ask_id != 0)
        u64_map_remove(&promotions_of(c->node)->asks, c->ask_id);
    c->ask_id = 0;
}

static void finish(struct member_change *c, enum status status, const char *text, struct bytes reply)
{
    stop_looking(c);
    c->done(c, status, text, reply);
}

static void ask_leader(struct node *n, struct member_change *c)
{
    struct buf body = {0};

    buf_printf(&body, "%llu", (unsigned long long)c->id);
    if (c->token.len > 0)
        buf_printf(&body, " %.*s", (int)c->token.len, (const char *)c->token.data);
    c->ask_id = node_next_ask(n);
    u64_map_set(&promotions_of(n)->asks, c->ask_id, c);
    n->o.ask(n->o.ctx, n->status.leader, c->ask_id, ASK_PROMOTE, buf_bytes(&body), c->deadline_ms - n->now_ms);
    buf_deinit(&body);
}

/* Builds the response from the leader's member list. */
static void take_members(struct member_change *c, struct bytes body)
{
    Etcdserverpb__MemberPromoteResponse reply = ETCDSERVERPB__MEMBER_PROMOTE_RESPONSE__INIT;
    Etcdserverpb__ResponseHeader header = pb_of_header(node_header(c->node));
    struct arena arena = {0};

    if (member_json_list_decode(&arena, body, &reply.members, &reply.n_members)) {
        header.revision = 0;
        reply.header = &header;
        finish(c, STATUS_OK, "", pb_encode_arena(&reply.base, &arena));
    } else {
        finish(c, STATUS_PROMOTE_FAILED, "member promote: unknown error(invalid response from the leader)",
               (struct bytes){0});
    }
    arena_deinit(&arena);
}

static bool contains(struct bytes body, const char *text)
{
    return body.data != NULL && memmem(body.data, body.len, text, strlen(text)) != NULL;
}

/* Maps an error of etcd's peer endpoint, by HTTP status and text. */
static enum status status_of_refusal(int http_status, struct bytes body)
{
    static const char in_sync[] = "which is in sync with leader";

    if (http_status == 404)
        return STATUS_MEMBER_NOT_FOUND;
    if (http_status == 408)
        return STATUS_TIMEOUT;
    if (http_status == 412 && contains(body, in_sync))
        return STATUS_LEARNER_NOT_READY;
    if (http_status == 412 && contains(body, "can only promote a learner member"))
        return STATUS_MEMBER_NOT_LEARNER;
    return STATUS_PROMOTE_FAILED;
}

static void take_refusal(struct member_change *c, int http_status, struct bytes body)
{
    enum status status = status_of_refusal(http_status, body);
    char text[PROMOTE_TEXT_MAX];

    while (body.len > 0 && (body.data[body.len - 1] == '\n' || body.data[body.len - 1] == '\r'))
        body.len--;
    snprintf(text, sizeof text, "member promote: unknown error(%.*s)", (int)(body.len > 200 ? 200 : body.len),
             body.len == 0 ? "" : (const char *)body.data);
    finish(c, status, status == STATUS_PROMOTE_FAILED ? text : status_text(status), (struct bytes){0});
}

static bool answered(struct node *n, uint64_t ask_id, int http_status, struct bytes body)
{
    struct member_change *c = u64_map_remove(&promotions_of(n)->asks, ask_id);

    if (c == NULL)
        return false;
    c->ask_id = 0;
    if (http_status == 200)
        take_members(c, body);
    else if (http_status != 0)
        take_refusal(c, http_status, body);
    else
        promotions_of(n)->ask_again_ms = n->now_ms + ASK_AGAIN_MS; /* turn() retries then */
    return true;
}

/* --- one promotion ---------------------------------------------------------------------------- */

enum status node_member_promote(struct node *n, struct member_change *c, uint64_t id)
{
    node_member_change_init(n, c);
    c->id = id;
    /* A follower may have applied and reported an addition that its leader has committed but not applied yet. */
    c->after_index = n->status.commit;
    if (n->status.role == RAFT_LEADER && n->status.applied >= c->after_index)
        return node_promote_here(n, c);
    c->deadline_ms = node_request_deadline_ms(n);
    list_add_tail(&promotions_of(n)->changes, &c->link);
    return STATUS_OK;
}

void node_member_forget(struct member_change *c)
{
    if (!list_empty(&c->link) || c->ask_id != 0)
        stop_looking(c);
    else if (c->request.id != 0)
        node_forget(c->node, &c->request);
}

/* This member has become the leader, and handles the promotion itself. */
static void promote_as_leader(struct node *n, struct member_change *c)
{
    enum status status;

    stop_looking(c);
    status = node_promote_here(n, c);
    if (status != STATUS_OK)
        c->done(c, status, status_text(status), (struct bytes){0});
}

static void turn(struct node *n)
{
    struct promotions *p = promotions_of(n);

    LIST_EACH_SAFE(it, next, &p->changes) {
        struct member_change *c = change_of(it);

        if (n->status.role == RAFT_LEADER && n->status.applied >= c->after_index)
            promote_as_leader(n, c);
        else if (n->status.role != RAFT_LEADER && c->ask_id == 0 && n->status.leader != 0 &&
                 n->now_ms >= p->ask_again_ms)
            ask_leader(n, c);
    }
}

static void timeout(struct node *n)
{
    struct list *changes = &promotions_of(n)->changes;

    while (!list_empty(changes)) {
        struct member_change *c = change_of(changes->next);
        enum status status = n->status.leader == 0 ? STATUS_NO_LEADER : STATUS_TIMEOUT;

        if (n->now_ms < c->deadline_ms)
            break;
        finish(c, status, status_text(status), (struct bytes){0});
    }
    turn(n);
}

static uint64_t deadline_ms(const struct node *n)
{
    const struct promotions *p = promotions_of(n);
    uint64_t at;

    if (list_empty(&p->changes))
        return UINT64_MAX;
    at = change_of(p->changes.next)->deadline_ms;
    return p->ask_again_ms > n->now_ms && p->ask_again_ms < at ? p->ask_again_ms : at;
}

static void init(struct node *n, const struct applied_run *first)
{
    (void)first;
    list_init(&promotions_of(n)->changes);
}

static void stop(struct node *n)
{
    struct list *changes = &promotions_of(n)->changes;

    while (!list_empty(changes))
        finish(change_of(changes->next), STATUS_STOPPED, status_text(STATUS_STOPPED), (struct bytes){0});
}

static void deinit(struct node *n)
{
    u64_map_deinit(&promotions_of(n)->asks);
}

/* --- requests from other members -------------------------------------------------------------- */

/* The error text that etcd's members look for in the body. */
static const char *peer_text(enum status status)
{
    switch (status) {
    case STATUS_MEMBER_NOT_FOUND:
        return "membership: ID not found";
    case STATUS_MEMBER_NOT_LEARNER:
        return "membership: can only promote a learner member";
    default:
        return status_text(status);
    }
}

static int http_status_of(enum status status)
{
    switch (status) {
    case STATUS_MEMBER_NOT_FOUND:
        return 404;
    case STATUS_MEMBER_NOT_LEARNER:
    case STATUS_LEARNER_NOT_READY:
        return 412;
    case STATUS_TIMEOUT:
        return 408;
    default:
        return 500;
    }
}

struct asked_promotion {
    struct member_change change;
    struct node_asked *asked;
};

static void answer_asked(struct node *n, struct node_asked *a, enum status status)
{
    struct buf json = {0};

    if (status != STATUS_OK) {
        a->done(a, http_status_of(status), bytes_str(peer_text(status)));
        return;
    }
    member_json_list_encode(n->cluster, NULL, &json);
    a->done(a, 200, buf_bytes(&json));
    buf_deinit(&json);
}

static void asked_done(struct member_change *c, enum status status, const char *text, struct bytes reply)
{
    struct asked_promotion *p = LIST_ENTRY(c, struct asked_promotion, change);
    struct node_asked *a = p->asked;
    struct node *n = c->node;

    (void)text;
    (void)reply;
    a->promotion = NULL;
    mem_free(p);
    answer_asked(n, a, status);
}

/* As with leases, a member that is not the leader rejects the request, and does not forward it. */
void node_member_asked(struct node *n, struct node_asked *a, struct bytes body)
{
    struct asked_promotion *p;
    char text[24], *end;
    uint64_t id;
    enum status status;

    snprintf(text, sizeof text, "%.*s", (int)(body.len < sizeof text ? body.len : 0),
             body.len == 0 ? "" : (const char *)body.data);
    id = strtoull(text, &end, 10);
    if (text[0] < '0' || text[0] > '9' || *end != '\0') {
        a->done(a, 404, BYTES_LIT("expected a decimal member ID"));
        return;
    }
    if (n->status.role != RAFT_LEADER) {
        a->done(a, 500, bytes_str(status_text(STATUS_NOT_LEADER)));
        return;
    }
    p = mem_zalloc(sizeof *p);
    p->asked = a;
    p->change.done = asked_done;
    status = node_member_promote(n, &p->change, id);
    if (status == STATUS_OK) {
        a->promotion = p;
        return;
    }
    mem_free(p);
    answer_asked(n, a, status);
}

static void forget(struct node *n, struct node_asked *a)
{
    struct asked_promotion *p = a->promotion;

    (void)n;
    if (p == NULL)
        return;
    node_member_forget(&p->change);
    mem_free(p);
    a->promotion = NULL;
}

static void check(const struct node *n)
{
    const struct promotions *p = promotions_of(n);
    size_t asked = 0;

    LIST_EACH(it, &p->changes) {
        const struct member_change *c = change_of(it);
        assert(c->node == n);
        if (c->ask_id == 0)
            continue;
        assert(u64_map_get(&p->asks, c->ask_id) == c);
        asked++;
    }
    assert(asked == p->asks.count);
}

const struct node_part node_promotions_part = {
    .bytes = sizeof(struct promotions),
    .init = init,
    .turn = turn,
    .timeout = timeout,
    .deadline_ms = deadline_ms,
    .answered = answered,
    .forget = forget,
    .stop = stop,
    .deinit = deinit,
    .check = check,
};
