#include <assert.h>

#include "base/mem.h"
#include "base/mutant.h"
#include "server/net/relay/relay.h"
#include "server/rpc/rpc_private.h"

/* A question to the member: whether the newest state is there, whose a token is, or both. */
struct round {
    struct relay_errand errand; /* .text: back, whose token it is */
    struct rpc_server *s;
    struct list reads; /* near's: struct node_read */
    bool newest;       /* the cluster's; else what the member has */
    /* The member's. */
    struct node *node;
    struct node_read read;
    enum status status;
    uint64_t users_revision; /* that the user is of */

    size_t token_len; /* 0: there is none */
    uint8_t token[];
};

static struct round *of_errand(struct relay_errand *e)
{
    return LIST_ENTRY(e, struct round, errand);
}

void rpc_server_attach_relay(struct rpc_server *s, struct relay *relay)
{
    s->beside.relay = relay;
}

void rpc_beside_look(struct rpc_server *s)
{
    published_look(s->o.published, &s->beside.shown, &s->beside.shown_number);
    watch_beside_look(s);
}

void rpc_beside_let_go(struct rpc_server *s)
{
    shown_unref(s->beside.shown);
    s->beside.shown = NULL;
}

/* --- the member's loop -------------------------------------------------------------------------------------------- */

static void answer_round(struct round *r, enum status status)
{
    if (r->token_len > 0) {
        buf_append_bytes(&r->errand.text, node_token_user(r->node, bytes_of(r->token, r->token_len)));
        r->users_revision = node_auth(r->node)->revision;
    }
    r->status = status;
    relay_errand_done(&r->errand);
}

static void confirmed(struct node_read *read, enum status status)
{
    struct round *r = LIST_ENTRY(read, struct round, read);

    if (status != STATUS_OK)
        node_count_failed_read(r->node);
    answer_round(r, status);
}

static void ask(struct relay_errand *e)
{
    struct round *r = of_errand(e);

    r->read.done = confirmed;
    if (!r->newest || node_reads_now(r->node) || MUTANT(BESIDE_NOT_ASKED))
        answer_round(r, STATUS_OK);
    else
        node_read(r->node, &r->read);
}

static void forget(struct relay_errand *e)
{
    node_read_forget(&of_errand(e)->read);
}

void rpc_server_note_beside(struct rpc_server *s, struct rpc_server *beside)
{
    uint64_t ranges = __atomic_load_n(&beside->beside.ranges, __ATOMIC_RELAXED);

    for (; beside->beside.ranges_told != ranges; beside->beside.ranges_told++)
        node_count_range(s->node);
}

/* --- the other one ------------------------------------------------------------------------------------------------- */

static void learn(struct round *r)
{
    struct rpc_server *s = r->s;

    if (s->beside.shown != NULL && r->errand.text.len > 0)
        beside_tokens_learn(&s->beside.tokens, bytes_of(r->token, r->token_len), buf_bytes(&r->errand.text),
                            r->users_revision, rpc_auth(s), rpc_server_now_ms(s));
}

static void answer(struct relay_errand *e)
{
    struct round *r = of_errand(e);

    rpc_beside_look(r->s);
    learn(r);
    if (r->status == STATUS_OK && r->s->beside.shown == NULL)
        r->status = STATUS_STOPPED;
    while (!list_empty(&r->reads)) {
        struct node_read *read = LIST_ENTRY(r->reads.next, struct node_read, link);

        list_remove(&read->link);
        read->done(read, r->status);
    }
}

static struct round *round_new(struct rpc_server *s, struct bytes token)
{
    struct round *r = mem_zalloc(sizeof *r + token.len);

    r->errand = (struct relay_errand){.run = ask, .cancel = forget, .done = answer};
    r->s = s;
    r->node = s->node;
    r->token_len = token.len;
    if (token.len > 0)
        memcpy(r->token, token.data, token.len);
    list_init(&r->read.link);
    list_init(&r->reads);
    return r;
}

void rpc_beside_read(struct rpc_server *s, struct node_read *r)
{
    list_add_tail(&s->beside.arrived, &r->link);
}

static void ask_for_reads(struct rpc_server *s)
{
    struct round *r;

    if (list_empty(&s->beside.arrived))
        return;
    r = round_new(s, (struct bytes){0});
    r->newest = true;
    list_move_all(&r->reads, &s->beside.arrived);
    relay_errand_send(s->beside.relay, &r->errand);
}

/* --- tokens ---------------------------------------------------------------------------------------------------------- */

struct uses { /* of tokens: .text has them */
    struct relay_errand errand;
    struct node *node;
};

static void note_uses(struct relay_errand *e)
{
    struct bytes used = buf_bytes(&e->text), token;

    while (beside_tokens_next(&used, &token))
        (void)node_token_user(LIST_ENTRY(e, struct uses, errand)->node, token); /* its time begins again */
    relay_errand_done(e);
}

static void nothing(struct relay_errand *e)
{
    (void)e;
}

static void tell_uses(struct rpc_server *s)
{
    struct buf used = beside_tokens_take_used(&s->beside.tokens, rpc_server_now_ms(s));
    struct uses *u;

    if (used.len == 0)
        return;
    u = mem_zalloc(sizeof *u);
    u->errand = (struct relay_errand){.run = note_uses, .cancel = nothing, .done = nothing, .text = used};
    u->node = s->node;
    relay_errand_send(s->beside.relay, &u->errand);
}

struct bytes rpc_beside_user(struct rpc_server *s, struct bytes token)
{
    return beside_tokens_find(&s->beside.tokens, token, rpc_auth(s), rpc_server_now_ms(s));
}

static void learnt(struct relay_errand *e)
{
    of_errand(e)->s->beside.learning = false;
    answer(e);
}

void rpc_beside_learn(struct rpc_server *s, struct bytes token)
{
    struct round *r;

    if (s->beside.learning || token.len == 0) /* one at a time: bad ones must not cost twice */
        return;
    s->beside.learning = true;
    r = round_new(s, token);
    r->errand.done = learnt;
    relay_errand_send(s->beside.relay, &r->errand);
}

void rpc_beside_ask(struct rpc_server *s, struct bytes token, bool newest, struct node_read *r)
{
    struct round *round = round_new(s, token);

    round->newest = newest;
    list_add_tail(&round->reads, &r->link);
    relay_errand_send(s->beside.relay, &round->errand);
}

/* --- turns ----------------------------------------------------------------------------------------------------------- */

void rpc_beside_open(struct rpc_server *s)
{
    list_init(&s->beside.arrived);
    beside_tokens_init(&s->beside.tokens, s->o.token_ttl_ms);
}

void rpc_beside_close(struct rpc_server *s)
{
    assert(list_empty(&s->beside.arrived));
    shown_unref(s->beside.shown);
    watch_beside_close(&s->beside.watch);
    beside_tokens_deinit(&s->beside.tokens);
}

/* Somebody waits for events: raft should hurry with its news. */
static void wake_member(struct rpc_server *s)
{
    struct relay_errand *e = mem_zalloc(sizeof *e);

    *e = (struct relay_errand){.run = relay_errand_done, .cancel = nothing, .done = nothing};
    relay_errand_send(s->beside.relay, e);
}

bool rpc_beside_turn(struct rpc_server *s)
{
    bool asks, more = watch_beside_turn(s, &asks);

    if (asks)
        wake_member(s);
    ask_for_reads(s);
    tell_uses(s);
    return more;
}

uint64_t rpc_server_deadline_ms(const struct rpc_server *s)
{
    uint64_t watch_ms = watch_beside_deadline_ms(&s->beside.watch);

    return watch_ms < s->beside.tokens.tell_ms ? watch_ms : s->beside.tokens.tell_ms;
}
