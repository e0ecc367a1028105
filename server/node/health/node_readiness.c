#include "server/node/health/node_readiness.h"

#include <stdio.h>

#include "base/min.h"
#include "server/node/health/node_proofs.h"
#include "server/node/node_private.h"
#include "server/node/witness/node_witness.h"

enum { ROUND_MS = 2000, ANSWER_LASTS_MS = 3 * ROUND_MS, FIRST_ANSWER_MS = 1000, QUESTION_BYTES = 8 + 1 };

#define NO_SPACE_TEXT "no space left on the disk of this member"

struct readiness {
    uint64_t round_ms;    /* when the last round began */
    uint64_t impaired_ms; /* the first round with the present partial fault; 0: there is none */
    bool told_full;       /* the other voters, in the last round */
    uint64_t told_ms;     /* the round in which that changed */
    struct voter {
        uint64_t ask_id; /* 0: it was answered */
        uint64_t
            room_until_ms; /* it has said that it is sound. An election makes it say otherwise, so only time ends this */
        uint64_t full_ms;  /* when it said that its disk is full; 0: it has said otherwise */
        uint64_t sound_ms;     /* when it said that it is sound; 0: it has said otherwise */
    } voters[RAFT_VOTERS_MAX]; /* as in the configuration */
};

static struct readiness *readiness_of(const struct node *n)
{
    return n->parts[PART_READINESS];
}

/* --- this member's faults --------------------------------------------------------------------- */

static bool say(char why[READINESS_REASON_BYTES], const char *what, const char *cause)
{
    snprintf(why, READINESS_REASON_BYTES, "orlop: %s%s", what, cause);
    return true;
}

static bool proof_fails(const struct node *n, enum report_own_proof which, const char *what,
                        char why[READINESS_REASON_BYTES])
{
    const struct report_proof proof = node_own_proof(n, which);

    return n->status.leader != 0 && proof.error[0] != '\0' && say(why, what, proof.error);
}

static bool cannot_write(const struct node *n, char why[READINESS_REASON_BYTES])
{
    if (node_log_hangs(n) && node_long_request(n) != NULL)
        return say(why, "writes wait while this member applies one ", node_long_request(n));
    if (node_log_hangs(n))
        return say(why, "writes wait for the disk of this member, which is not responding", "");
    if (node_shortage(n) != OK)
        return say(why, "this member cannot use its files: ", err_text(node_shortage(n)));
    if (node_disk_problem(n) != NULL)
        return say(why, "this member cannot write to its disk: ", node_disk_problem(n));
    return node_disk(n).level == DISK_HAS_ROOM && proof_fails(n, REPORT_WRITES, "writes do not complete: ", why);
}

static bool refuses_clients(const struct node *n, char why[READINESS_REASON_BYTES])
{
    return proof_fails(n, REPORT_CALLS, "new clients are refused: ", why);
}

static bool cannot_serve(const struct node *n, char why[READINESS_REASON_BYTES])
{
    return cannot_write(n, why) || refuses_clients(n, why);
}

/* The fault of a single link may be at its other end. */
static bool loses_messages(const struct node *n)
{
    size_t connected = 0, failing = 0;

    for (size_t i = 0; i < n->cluster->member_count; i++) {
        const uint64_t id = n->cluster->members[i].id;

        if (id == n->o.member_id || node_connected_ms(n, id) == 0)
            continue;
        connected++;
        failing += node_link_proof(n, id, REPORT_MESSAGES).error[0] != '\0';
    }
    return failing >= 2 && failing == connected;
}

static bool has_partial_fault(const struct node *n, char why[READINESS_REASON_BYTES])
{
    if (node_disk_verdict(n, (struct disk_write){0}).readiness != DISK_READY)
        return say(why, NO_SPACE_TEXT, "");
    if (loses_messages(n))
        return say(why, "the links to all other members lose messages", "");
    return proof_fails(n, REPORT_LEASES, "lease renewals fail: ", why);
}

/* --- the other members ------------------------------------------------------------------------ */

/* The question makes a member repeat its proofs. A fault that it shares shows within a request timeout. */
static bool others_are_sound(const struct node *n)
{
    const struct readiness *r = readiness_of(n);
    size_t sound = 0;

    for (const struct voter *v = r->voters; v < r->voters + n->conf.voter_count; v++)
        sound += v->sound_ms > r->impaired_ms + n->o.request_timeout_ms + ROUND_MS &&
                 n->now_ms < v->sound_ms + ANSWER_LASTS_MS;
    return r->impaired_ms != 0 && 2 * sound >= n->conf.voter_count;
}

bool node_readiness_fails(const struct node *n, char why[READINESS_REASON_BYTES])
{
    if (node_disk_verdict(n, (struct disk_write){0}).readiness == DISK_NOT_READY) /* it is named before its effects */
        return say(why, NO_SPACE_TEXT, "");
    return cannot_serve(n, why) || (others_are_sound(n) && has_partial_fault(n, why));
}

bool node_readiness_fails_now(const struct node *n, char why[READINESS_REASON_BYTES])
{
    if (n->life != LIFE_READY || node_is_learner(n))
        return say(why, "this member is catching up or stopping", "");
    if (!n->status.hears_leader)
        return say(why, "this member has no leader", "");
    if (node_disk_lags(n))
        return say(why, "this member is behind the cluster because of ",
                   node_long_request(n) != NULL ? "a long request" : "its disk");
    if (proof_fails(n, REPORT_READS, "reads fail: ", why))
        return true;
    if (!(node_wal_waits(n) && node_outruns_disk(n)) && cannot_write(n, why))
        return true;
    return refuses_clients(n, why) || has_partial_fault(n, why);
}

/* With a witness, one of two voters can go on alone. */
static bool leaves_quorum(const struct node *n, size_t missing)
{
    return 2 * missing < n->conf.voter_count + (node_needs_witness(n) ? 1u : 0u);
}

/* A member that restarts or reopens its database with room does not take back what it has said. So its word lasts only as
 * long as its connection. */
static bool is_full(const struct node *n, size_t voter)
{
    const uint64_t id = n->conf.voters[voter], said_ms = readiness_of(n)->voters[voter].full_ms;

    if (id == n->o.member_id)
        return node_disk(n).level >= DISK_FULL;
    return said_ms != 0 && n->now_ms - said_ms < min_u64(ANSWER_LASTS_MS, node_connected_ms(n, id));
}

static bool is_down(const struct node *n, size_t voter)
{
    return node_connected_ms(n, n->conf.voters[voter]) == 0;
}

/* Some voters have full disks, and those that are connected and not full are no quorum. */
static bool quorum_lacks_space(const struct node *n)
{
    size_t full = 0, down = 0;

    for (size_t i = 0; i < n->conf.voter_count; i++)
        full += is_full(n, i);
    for (size_t i = 0; i < n->conf.voter_count && full > 0; i++)
        down += !is_full(n, i) && is_down(n, i);
    return full > 0 && !leaves_quorum(n, full + down);
}

/* Whether it has not yet had the time to answer, since this member's disk became full. */
static bool owes_first_answer(const struct node *n, size_t voter)
{
    const struct readiness *r = readiness_of(n);

    return !r->told_full || (r->voters[voter].ask_id != 0 && n->now_ms < r->told_ms + FIRST_ANSWER_MS);
}

enum others_room node_others_room(const struct node *n)
{
    size_t lacking = 0, unheard = 0;

    if (node_disk(n).level == DISK_HAS_ROOM)
        return quorum_lacks_space(n) ? OTHERS_LACK_ROOM : OTHERS_HAVE_ROOM;
    if (n->life != LIFE_READY)
        return OTHERS_LACK_ROOM;
    for (size_t i = 0; i < n->conf.voter_count; i++) {
        const bool has_said_so = n->now_ms < readiness_of(n)->voters[i].room_until_ms;

        if (is_full(n, i) || is_down(n, i) || !(has_said_so || owes_first_answer(n, i)))
            lacking++;
        else
            unheard += !has_said_so;
    }
    if (leaves_quorum(n, lacking + unheard))
        return OTHERS_HAVE_ROOM;
    return leaves_quorum(n, lacking) ? OTHERS_ARE_ASKED : OTHERS_LACK_ROOM;
}

static void note_disk_of_sender(struct node *n, struct bytes body)
{
    for (size_t i = 0; i < n->conf.voter_count && body.len >= QUESTION_BYTES; i++)
        if (n->conf.voters[i] == be64_decode(body.data))
            readiness_of(n)->voters[i].full_ms = body.data[8] == 1 ? n->now_ms : 0;
}

void node_readiness_asked(struct node *n, struct node_asked *a, struct bytes body)
{
    char why[READINESS_REASON_BYTES];
    const bool is_sound = n->life == LIFE_READY && n->status.leader != 0 && !proof_fails(n, REPORT_READS, "", why) &&
                          !cannot_serve(n, why) && !has_partial_fault(n, why);

    note_disk_of_sender(n, body);
    node_proofs_hurry(n);
    a->done(a, 200, bytes_str(is_sound ? "1" : "0"));
}

static bool answered(struct node *n, uint64_t ask_id, int http_status, struct bytes body)
{
    struct readiness *r = readiness_of(n);

    for (struct voter *v = r->voters; v < r->voters + RAFT_VOTERS_MAX; v++) {
        if (v->ask_id != ask_id)
            continue;
        v->ask_id = 0;
        if (http_status == 200)
            v->sound_ms = bytes_eq(body, BYTES_LIT("1")) ? n->now_ms : 0;
        if (http_status == 200 && v->sound_ms != 0)
            v->room_until_ms = n->now_ms + ANSWER_LASTS_MS;
        return true;
    }
    return false;
}

static void ask_voters(struct node *n)
{
    struct readiness *r = readiness_of(n);
    uint8_t question[QUESTION_BYTES];

    r->told_full = node_disk(n).level >= DISK_FULL;
    be64_encode(question, n->o.member_id);
    question[8] = r->told_full;
    for (size_t i = 0; i < n->conf.voter_count; i++) {
        if (n->conf.voters[i] == n->o.member_id)
            continue;
        r->voters[i].ask_id = node_next_ask(n);
        n->o.ask(n->o.ctx, n->conf.voters[i], r->voters[i].ask_id, ASK_SOUND, bytes_of(question, sizeof question),
                 ROUND_MS);
    }
}

/* It needs no deadline of its own, because other parts' timers fire every second, and more often on a full disk. */
static void timeout(struct node *n)
{
    struct readiness *r = readiness_of(n);
    const bool disk_changed = r->told_full != (node_disk(n).level >= DISK_FULL);
    char why[READINESS_REASON_BYTES];

    if (n->life != LIFE_READY || (n->now_ms < r->round_ms + ROUND_MS && !disk_changed))
        return;
    r->round_ms = n->now_ms;
    if (disk_changed)
        r->told_ms = n->now_ms;
    r->impaired_ms = has_partial_fault(n, why) ? r->impaired_ms ?: n->now_ms : 0;
    if (r->impaired_ms != 0 || disk_changed)
        ask_voters(n);
}

/* Puts are admitted while the question is open, so it must not wait for a timer. */
static void turn(struct node *n)
{
    if (readiness_of(n)->told_full != (node_disk(n).level >= DISK_FULL))
        timeout(n);
}

const struct node_part node_readiness_part = {
    .bytes = sizeof(struct readiness),
    .turn = turn,
    .timeout = timeout,
    .answered = answered,
};
