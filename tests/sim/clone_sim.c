/* clone_sim -- Raft and its admission of processes (raft/admission.h), while two processes have one member's ID.
 * seeds.h has the command line.
 *
 * The disk of member 1 is copied, and starts on a spare host once all members know that it is out of date. Then links
 * fail, processes restart, and the member's peer URL leads to either host, or nowhere, differently for each caller.
 * At the end the URL leads to one host, which must take part; or to none, while only one host runs.
 * Writes of the log take no time here. raft_sim covers them. */
#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/mutant.h"
#include "raft/admission.h"
#include "tests/sim/small_sim.h"

enum { HOSTS_MAX = 6, LOG_MAX = 2048, PACKETS_MAX = 1024, TICK_MS = 20, HEAL_MS = 60000, CLONED_ID = 1, NOWHERE = -1 };
enum { COVER_REFUSED, COVER_FENCED, COVER_MOVED };
static const char *const cover[] = {"copies refused", "replacements confirmed", "runs that end with a dead peer URL"};

struct disk {
    struct raft_hard_state hard_state;
    uint64_t terms[LOG_MAX], last; /* by index */
    struct admission_record records[HOSTS_MAX];
    bool was_refused;
};

struct host {
    uint64_t id, run, deadline_ms;
    uint64_t ready_index; /* stands for the entry that a member proposes after its start; 0: no leader has reached it */
    struct raft *raft;    /* NULL: stopped */
    struct disk disk;
    struct admission peers[HOSTS_MAX]; /* by ID */
    int url;                           /* where the cloned member's peer URL leads from here */
};

struct packet {
    struct host *to;
    uint64_t from_run, to_run;
    struct raft_message message;
};

struct sim {
    struct tape *tape;
    struct seeds_totals *totals;
    struct host hosts[HOSTS_MAX]; /* by ID; 0 is the spare host */
    bool cut[HOSTS_MAX][HOSTS_MAX], url_changes, tracing;
    struct packet packets[PACKETS_MAX];
    size_t packet_count;
    uint32_t voters;
    uint64_t now_ms, runs;
    uint64_t committed[LOG_MAX], commit; /* the term of each entry */
};

#define EACH_HOST(h, s) for (struct host *h = (s)->hosts; h <= (s)->hosts + (s)->voters; h++)

static uint32_t draw(struct sim *s, uint32_t bound)
{
    return tape_draw(s->tape, TAPE_FAULT, bound);
}

static bool reaches(const struct sim *s, const struct host *a, const struct host *b)
{
    return a->raft != NULL && b->raft != NULL && a->id != b->id && !s->cut[a - s->hosts][b - s->hosts];
}

static bool admits(const struct host *h, uint64_t id, uint64_t run)
{
    return admission_verdict(&h->peers[id], &(struct admission_process){.run = run}) == ADMISSION_GRANTED;
}

static struct raft_status status_of(const struct host *h)
{
    struct raft_status status;

    raft_status(h->raft, &status);
    return status;
}

/* --- Raft --- */

static void send_message(struct sim *s, const struct host *from, const struct raft_message *m)
{
    EACH_HOST(to, s) {
        if (to->id != m->to || !reaches(s, from, to) || !admits(from, to->id, to->run) ||
            s->packet_count == PACKETS_MAX)
            continue;
        s->packets[s->packet_count] = (struct packet){to, from->run, to->run, *m};
        s->packets[s->packet_count++].message.entries = raft_entries_share(m->entries.items, m->entries.count);
        if (m->type == RAFT_MSG_HEARTBEAT && to->ready_index == 0)
            to->ready_index = from->disk.last + 1;
    }
}

static void check_committed(struct sim *s, const struct raft_entry *e)
{
    if (e->index > s->commit)
        s->committed[s->commit = e->index] = e->term;
    if (s->committed[e->index] != e->term)
        fail(s, "C1 one history", "two entries are committed at one index");
}

static void step(struct sim *s, struct host *h, struct raft_event event)
{
    struct raft_ready ready;
    uint64_t applied = 0;

    event.now_ms = s->now_ms;
    if (raft_step(h->raft, &event, &ready) != OK)
        return;
    s->totals->work++;
    h->deadline_ms = ready.deadline_ms;
    if (ready.hard_state_changed)
        h->disk.hard_state = ready.hard_state;
    for (size_t i = 0; i < ready.append.count; i++)
        h->disk.terms[h->disk.last = ready.append.items[i].index] = ready.append.items[i].term;
    for (size_t i = 0; i < ready.messages.count; i++)
        send_message(s, h, &ready.messages.items[i]);
    for (size_t i = 0; i < ready.apply.count; i++) {
        check_committed(s, &ready.apply.items[i]);
        applied = ready.apply.items[i].index;
    }
    raft_messages_deinit(&ready.messages);
    raft_entries_deinit(&ready.append);
    raft_entries_deinit(&ready.apply);
    if (applied != 0)
        step(s, h, (struct raft_event){.type = RAFT_APPLIED, .applied = applied});
    if (ready.write_number != 0)
        step(s, h, (struct raft_event){.type = RAFT_PERSISTED, .persisted = ready.write_number});
}

static void deliver(struct sim *s)
{
    const size_t count = s->packet_count;

    for (struct packet *p = s->packets; p < s->packets + count; p++) {
        if (p->to->raft != NULL && p->to->run == p->to_run && admits(p->to, p->message.from, p->from_run) &&
            !admission_drops(&p->to->peers[p->message.from], &p->message))
            step(s, p->to, (struct raft_event){.type = RAFT_RECEIVE, .message = &p->message});
        raft_message_deinit(&p->message);
    }
    s->packet_count -= count;
    memmove(s->packets, s->packets + count, s->packet_count * sizeof *s->packets);
}

static void stop(struct host *h)
{
    raft_close(h->raft);
    h->raft = NULL;
}

static void restart(struct sim *s, struct host *h)
{
    struct raft_options o = {.id = h->id,
                             .seed = draw(s, UINT32_MAX) + s->runs,
                             .election_ms = 500,
                             .hard_state = h->disk.hard_state,
                             .conf.voter_count = s->voters,
                             .entries = {mem_zalloc((h->disk.last + 1) * sizeof(struct raft_entry)), h->disk.last},
                             .pre_vote = true,
                             .keep_entries = LOG_MAX,
                             .keep_bytes = SIZE_MAX};

    stop(h);
    for (uint64_t i = 1; i <= h->disk.last; i++)
        o.entries.items[i - 1] = (struct raft_entry){.term = h->disk.terms[i], .index = i};
    for (uint64_t id = 1; id <= s->voters; id++) {
        o.conf.voters[id - 1] = id;
        h->peers[id] = (struct admission){.id = id, .record = h->disk.records[id]};
        admission_saved(&h->peers[id], &h->disk.records[id]);
    }
    h->run = ++s->runs;
    h->ready_index = 0;
    if (raft_open(&o, &h->raft) != OK)
        fail(s, "start", "Raft rejects its own log");
    step(s, h, (struct raft_event){.type = RAFT_TIMEOUT});
}

/* --- the transport --- */

static struct admission_process describe(const struct host *h)
{
    struct admission_process p = {.run = h->run, .was_refused = h->disk.was_refused};

    admission_describe_log(h->raft, &p);
    p.ready = h->ready_index != 0 && p.applied.index >= h->ready_index;
    return p;
}

/* Returns the run that responds at the peer URL, or 0. */
static uint64_t dial(struct sim *s, struct host *h, uint64_t id)
{
    const int place = id == CLONED_ID ? h->url : (int)id;
    struct admission_process responder;

    if (place == NOWHERE || !reaches(s, h, &s->hosts[place]))
        return 0;
    responder = describe(&s->hosts[place]);
    admission_dialled(&h->peers[id], &responder);
    if (admission_gives_floor(&h->peers[id], h->raft))
        step(s, h, (struct raft_event){.type = RAFT_PEER_APPLIED, .position = responder.applied});
    return responder.run;
}

static void call(struct sim *s, struct host *from, struct host *to)
{
    const struct admission_process caller = describe(from);
    struct admission *a = &to->peers[from->id];
    const bool is_new = a->current.run != from->run, at_url = from->id != CLONED_ID || to->url == from - s->hosts;

    if (admission_called(a, &caller))
        admission_checked(a, dial(s, to, from->id));
    if (is_new && a->current.run == from->run && !at_url) {
        if (to->url != NOWHERE && reaches(s, to, &s->hosts[to->url]))
            fail(s, "C2 peer URL", "a caller displaces the process at the peer URL");
        if (caller.was_refused)
            fail(s, "C3 stays refused", "a refused copy comes back at another address");
    }
    admission_step(a, to->raft);
    if (admission_verdict(a, &caller) != ADMISSION_COPY)
        return;
    if (from->id != CLONED_ID)
        fail(s, "C4 restart", "a member that has no copy is refused");
    s->totals->cover[COVER_REFUSED]++;
    from->disk.was_refused = true;
    stop(from);
}

static void ask_for_confirmation(struct sim *s, struct host *h, struct host *voter)
{
    struct admission_confirmation confirmation;

    for (struct admission *a = h->peers + 1; a <= h->peers + s->voters; a++) {
        if (!admission_awaits(a, h->raft, voter->id))
            continue;
        if (a->id != CLONED_ID)
            fail(s, "C4 restart", "an ordinary restart needs fencing");
        if (admission_confirm(&voter->peers[a->id], voter->raft, a->current.run, &confirmation)) {
            admission_confirmed(a, a->current.run, &confirmation);
            s->totals->cover[COVER_FENCED]++;
        }
    }
}

static void save(struct sim *s, struct host *h)
{
    for (uint64_t id = 1; id <= s->voters; id++) {
        h->disk.records[id] = h->peers[id].record;
        admission_saved(&h->peers[id], &h->disk.records[id]);
    }
}

static void run_host(struct sim *s, struct host *h)
{
    static const struct raft_proposal entry = {0};
    struct host *other = &s->hosts[draw(s, s->voters + 1)];

    if (s->now_ms >= h->deadline_ms)
        step(s, h, (struct raft_event){.type = RAFT_TIMEOUT});
    if (status_of(h).role == RAFT_LEADER && h->disk.last < LOG_MAX / 2 && draw(s, 8) == 0) {
        step(s, h, (struct raft_event){.type = RAFT_PROPOSE, .propose = {&entry, 1}});
        h->ready_index = h->ready_index != 0 ? h->ready_index : h->disk.last;
    }
    h->disk.was_refused &= !describe(h).ready;
    if (draw(s, 4) == 0)
        save(s, h);
    if (!reaches(s, h, other))
        return;
    dial(s, h, other->id);
    admission_step(&h->peers[other->id], h->raft);
    ask_for_confirmation(s, h, other);
    call(s, h, other);
}

/* For each host: run, role, term, commit and last index, and its view of the cloned member. */
static void print_hosts(struct sim *s)
{
    printf("%6" PRIu64, s->now_ms);
    EACH_HOST(h, s) {
        const struct admission *a = &h->peers[CLONED_ID];
        const struct raft_status st = h->raft == NULL ? (struct raft_status){0} : status_of(h);

        printf(" | #%" PRIu64 " %c%" PRIu64 " %" PRIu64 "/%" PRIu64, h->run, h->raft == NULL ? '-' : "FPCL"[st.role],
               st.term, st.commit, h->disk.last);
        if (h->id != CLONED_ID)
            printf(" %s #%" PRIu64 " stored %" PRIu64 "%s", a->admitted ? "admits" : "holds", a->current.run,
                   a->record.stored.index, a->record.replacing ? " replacing" : "");
    }
    printf("\n");
}

static void tick(struct sim *s)
{
    if (s->tracing)
        print_hosts(s);
    s->now_ms += TICK_MS;
    deliver(s);
    EACH_HOST(h, s)
        if (h->raft != NULL)
            run_host(s, h);
}

/* --- a run --- */

/* The two processes are on different sides. If they share an address, each side finds its own there. */
static void partition(struct sim *s)
{
    const uint32_t sides = draw(s, 1u << (s->voters - 1)) << 2 | 1u << CLONED_ID;

    for (uint32_t i = 0; i <= s->voters; i++) {
        for (uint32_t k = 0; k <= s->voters; k++)
            s->cut[i][k] = (sides >> i & 1) != (sides >> k & 1);
        if (s->url_changes)
            s->hosts[i].url = (int)(sides >> i & 1);
    }
}

static void inject_fault(struct sim *s)
{
    const uint32_t roll = draw(s, 10), i = draw(s, s->voters + 1), k = draw(s, s->voters + 1);

    if (roll < 1)
        memset(s->cut, 0, sizeof s->cut);
    else if (roll < 4)
        partition(s);
    else if (roll < 6)
        s->cut[i][k] = s->cut[k][i] = !s->cut[i][k];
    else if (roll < 7)
        stop(&s->hosts[i]);
    else if (roll < 9)
        restart(s, &s->hosts[i]);
    else if (s->url_changes)
        s->hosts[i].url = (int)draw(s, 3) - 1;
    EACH_HOST(h, s)
        if (h->raft == NULL && draw(s, 2) == 1)
            restart(s, h);
}

static void tick_before(struct sim *s, uint64_t deadline_ms)
{
    if (s->now_ms > deadline_ms)
        fail(s, "C5 heals", "a member makes no progress without faults");
    tick(s);
}

static void make_outdated_copy(struct sim *s)
{
    while (s->commit < 3)
        tick_before(s, HEAL_MS);
    s->hosts[0].disk = s->hosts[CLONED_ID].disk;
    EACH_HOST(h, s)
        while (h->id != CLONED_ID && h->disk.records[CLONED_ID].stored.index <= s->hosts[0].disk.last)
            tick_before(s, HEAL_MS);
}

static void heal(struct sim *s)
{
    const uint32_t kept = draw(s, 2);
    const bool moved = draw(s, 2) == 1 && !s->hosts[kept].disk.was_refused;
    const uint64_t commit = s->commit, deadline_ms = s->now_ms + HEAL_MS;

    memset(s->cut, 0, sizeof s->cut);
    EACH_HOST(h, s) {
        h->url = moved ? NOWHERE : (int)kept;
        if (h->raft == NULL)
            restart(s, h);
    }
    if (moved)
        stop(&s->hosts[1 - kept]);
    s->totals->cover[COVER_MOVED] += moved;
    EACH_HOST(h, s)
        while (h == &s->hosts[1 - kept] ? h->raft != NULL : h->raft == NULL || status_of(h).applied <= commit)
            tick_before(s, deadline_ms);
}

static void simulate(struct sim *s, uint64_t seconds)
{
    const uint32_t ticks_per_fault = 10 + draw(s, 60);

    s->voters = 3 + draw(s, 5) % 3;
    s->url_changes = draw(s, 2) == 1 && s->voters < 5; /* see docs/concepts/data-loss.md */
    EACH_HOST(h, s) {
        h->id = h == s->hosts ? CLONED_ID : (uint64_t)(h - s->hosts);
        h->url = CLONED_ID;
        if (h != s->hosts)
            restart(s, h);
    }
    make_outdated_copy(s);
    for (uint64_t i = 0; i < seconds * 1000 / TICK_MS && s->commit < LOG_MAX / 4; i++) {
        if (draw(s, ticks_per_fault) == 1)
            inject_fault(s);
        tick(s);
    }
    heal(s);
    s->totals->seeds++;
    s->totals->virtual_us += s->now_ms * 1000;
}

/* --- the program --- */

static struct sim *open_run(const struct seeds_attempt *a, struct tape *tape, struct seeds_totals *totals)
{
    struct sim *s = mem_zalloc(sizeof *s);

    s->totals = totals;
    s->tracing = a->trace_all;
    s->tape = tape;
    return s;
}

static uint64_t hash(const struct sim *s)
{
    return s->now_ms << 32 ^ s->runs << 16 ^ s->commit;
}

static void print_options(const struct sim *s)
{
    printf("voters %" PRIu32 ", URL changes %d, at %" PRIu64 " ms\n", s->voters, s->url_changes, s->now_ms);
}

static void close_run(struct sim *s, bool ok)
{
    for (size_t i = 0; ok && i < s->packet_count; i++)
        raft_message_deinit(&s->packets[i].message);
    EACH_HOST(h, s)
        stop(h);
    mem_free(s);
}

static const struct seeds_mutant mutants[] = {CLONE_MUTANTS(SEEDS_MUTANT)};

const struct small_sim small_sim = {.name = "clone_sim",
                                    .work = "steps",
                                    .seconds = 20,
                                    .cover = cover,
                                    .cover_count = ARRAY_LEN(cover),
                                    .mutants = mutants,
                                    .mutant_count = ARRAY_LEN(mutants),
                                    .open = open_run,
                                    .simulate = simulate,
                                    .hash = hash,
                                    .print_options = print_options,
                                    .close = close_run};
