#include "server/managed/keeper.h"

#include <stdio.h>

#include "base/mem.h"
#include "base/period.h"

enum {
    CONTACTS_MAX = 3 * (RAFT_VOTERS_MAX + RAFT_LEARNERS_MAX),
    TICK_MS = 1000,
    SPREAD_MS = 5 * 60 * 1000,
    FRESH_MS = 3000, /* an older response or check permits no restart */
    RECHECK_MS = 5000,
    REFUSED_MS = 1500, /* a request that fails sooner has not just timed out, so TLS may have refused it */
    NO_QUORUM_ELECTIONS = 15,
    NAME_BYTES = 65,
    PROBLEM_BYTES = 1024,
};

enum authority { AUTHORITY_NONE, AUTHORITY_OVER_URLS, AUTHORITY_FULL }; /* invariant 6 */

struct contact {
    char *url;
    bool is_listed; /* an unlisted one only waits for the end of its request */
    enum authority authority;
    enum { IDLE, ASKED, ASKED_AS_GUEST } request;
    uint64_t asked_ms, asked_generation;
    bool has_called; /* with another ID, since it was last asked */
    struct result {
        uint64_t ms, generation; /* 0: no request has ended yet */
        char name[NAME_BYTES];
        bool merged, serves, cannot_store, has_one_copy, restarts_first, knows_horizon;
        bool runs_raft; /* it may admit a joiner: also while it stops, or soon after an election */
    } last;
};

struct comparison { /* of the state's certificates with the store's; it is repeated only after a change */
    uint64_t generation, auth_revision;
    bool is_auth_enabled;
};

struct keeper {
    struct keeper_options o;
    struct arena memory, scratch; /* of `state`; of one event */
    const char *name, *url, *started_digest;
    struct shared_state state;
    uint64_t generation, stored_generation;
    uint64_t taken_generation; /* the last that took certificates from the store */
    struct comparison taken, copied;
    struct contact contacts[CONTACTS_MAX];
    size_t contact_count;
    bool is_vetted, awaits_restart, is_checking;
    uint64_t checked_ms, checked_generation;
    char store_problem[PROBLEM_BYTES], restart_problem[PROBLEM_BYTES];
    enum keeper_order end; /* KEEPER_RUN: none is decided */
};

#define EACH_CONTACT(c, k) for (__auto_type c = &(k)->contacts[0]; c < (k)->contacts + (k)->contact_count; c++)

/* --- the state --- */

struct shared_state keeper_state(const struct keeper *k, struct arena *scratch)
{
    return shared_borrow(scratch, &k->state);
}

static const char *restart_digest(struct keeper *k)
{
    const struct shared_state effective = settings_effective(&k->scratch, &k->state, k->name);

    return settings_restart_digest(&effective);
}

void keeper_merge(struct keeper *k, const struct shared_state *stored)
{
    if (!shared_agree(&k->state, stored, SHARED_ID) || !shared_merge(&k->state, stored))
        return;
    k->generation++;
    k->awaits_restart = strcmp(restart_digest(k), k->started_digest) != 0;
}

void keeper_stored(struct keeper *k, uint64_t generation, const char *problem)
{
    snprintf(k->store_problem, sizeof k->store_problem, "%s", problem ?: "");
    if (problem == NULL)
        k->stored_generation = generation;
}

static void retire(struct keeper *k, const struct shared_state *successor)
{
    struct shared_state next = shared_copy(&k->memory, successor);

    k->end = successor->entries == NULL ? KEEPER_DISMISS : KEEPER_FOLLOW;
    if (k->end == KEEPER_DISMISS)
        return;
    succession_inherit(&next, &k->state);
    k->state = next;
}

/* --- the member list --- */

static struct contact *contact_at(struct keeper *k, const char *url)
{
    EACH_CONTACT(c, k)
        if (strcmp(c->url, url) == 0)
            return c;
    return NULL;
}

static bool has_responded_at(struct keeper *k, uint64_t now_ms, const char *name, const char *url)
{
    const struct contact *c = contact_at(k, url);

    if (strcmp(name, k->name) == 0)
        return strcmp(url, k->url) == 0;
    return c != NULL && c->last.merged && now_ms < c->last.ms + FRESH_MS && strcmp(c->last.name, name) == 0;
}

/* The URL that `join` has noted for a move stays until the member registers one, or responds at its old one. */
static void record_members(struct keeper *k, const struct keeper_facts *f)
{
    struct shared_state s = shared_copy(&k->scratch, &k->state);
    const struct managed_member *old = managed_members(s.arena, s.members);
    struct buf list = {0};

    for (; old->name != NULL; old++)
        if (*server_url(&s, old->name) == '\0')
            server_set_url(&s, old->name, old->peer_url);
    for (const struct member_info *m = f->cluster->members; m < f->cluster->members + f->cluster->member_count; m++) {
        if (!managed_is_name(m->name) || m->peer_url_count == 0)
            continue;
        buf_printf(&list, "%s%s=%s", list.len > 0 ? "," : "", m->name, m->peer_urls[0]);
        if (strcmp(managed_member_url(&s, m->name), m->peer_urls[0]) != 0 ||
            has_responded_at(k, f->now_ms, m->name, m->peer_urls[0]))
            server_set_url(&s, m->name, m->peer_urls[0]);
    }
    shared_set(&s, SHARED_MEMBERS, arena_take_text(s.arena, &list));
    SHARED_EACH(e, &s, SHARED_SERVER)
        if (*managed_member_url(&s, shared_name(e)) == '\0' && cluster_info_bars_name(f->cluster, shared_name(e)))
            server_set_left(&s, shared_name(e));
    SHARED_EACH(e, &s, SHARED_ABSENT)
        if (!server_is_absent(&s, e))
            shared_set(&s, e->key, "");
    if (*s.predecessors != '\0' && f->restored_cluster_id != 0 && f->restored_cluster_id != f->cluster_id)
        succession_add_cluster(&s, f->restored_cluster_id);
    keeper_merge(k, &s);
}

/* --- certificates --- */

static bool knows_horizon(const struct keeper *k, const struct member_info *m)
{
    EACH_CONTACT(c, k)
        if (m->peer_url_count > 0 && strcmp(c->url, m->peer_urls[0]) == 0)
            return c->last.merged && c->last.knows_horizon;
    return false;
}

/* A member of 0.13.0 ignores the horizon, so with a wrong clock it would accept a forgotten certificate. */
static void forget_certificates(struct keeper *k, const struct keeper_facts *f)
{
    const struct shared_state own = keeper_state(k, &k->scratch);
    struct shared_state change = shared_new(&k->scratch);

    for (const struct member_info *m = f->cluster->members; m < f->cluster->members + f->cluster->member_count; m++)
        if (m->id != f->member_id && !knows_horizon(k, m))
            return;
    shared_put(&change, SHARED_ID, own.id);
    shared_set_horizon(&change, certificate_copies_next_horizon_s(&own, (int64_t)(f->agreed_unix_ms / 1000)));
    keeper_merge(k, &change);
}

static struct comparison comparison_of(const struct keeper *k, const struct keeper_facts *f)
{
    return (struct comparison){k->generation, f->auth->revision, f->auth->enabled};
}

static bool is_current(struct comparison last, const struct keeper *k, const struct keeper_facts *f)
{
    return last.generation == k->generation && last.auth_revision == f->auth->revision &&
           last.is_auth_enabled == f->auth->enabled;
}

static void take_certificates(struct keeper *k, const struct keeper_facts *f)
{
    const struct shared_state own = keeper_state(k, &k->scratch), taken = certificate_copies_take(&own, f->auth);

    k->taken = comparison_of(k, f);
    keeper_merge(k, &taken);
    if (k->generation != k->taken.generation)
        k->taken_generation = k->generation;
}

static void copy_certificates(struct keeper *k, const struct keeper_facts *f)
{
    const struct shared_state own = keeper_state(k, &k->scratch);
    struct role_changes changes;

    certificate_copies_changes(&own, f->auth, &changes);
    if (changes.count > 0)
        k->o.change_roles(k->o.ctx, &changes);
    else
        k->copied = comparison_of(k, f);
}

static void exchange_certificates(struct keeper *k, const struct keeper_facts *f)
{
    if (!is_current(k->taken, k, f))
        take_certificates(k, f);
    if (f->leads && f->agreed_unix_ms != 0)
        forget_certificates(k, f);
    if (f->leads && !f->changes_roles && !is_current(k->copied, k, f))
        copy_certificates(k, f);
}

/* --- whose state counts --- */

/* Either list may be the newer one. */
static bool is_registered(struct keeper *k, const struct keeper_facts *f, const char *url)
{
    for (size_t i = 0; f->cluster != NULL && i < f->cluster->member_count; i++)
        if (f->cluster->members[i].peer_url_count > 0 && strcmp(f->cluster->members[i].peer_urls[0], url) == 0)
            return true;
    for (const struct managed_member *m = managed_members(&k->scratch, k->state.members); m->name != NULL; m++)
        if (strcmp(m->peer_url, url) == 0)
            return true;
    return false;
}

/* The servers of a migration have no member list yet. */
static enum authority authority_at(struct keeper *k, const struct keeper_facts *f, const char *url)
{
    if (strcmp(url, k->url) == 0 || is_registered(k, f, url) || (f->cluster == NULL && *k->state.founder == '\0'))
        return AUTHORITY_FULL;
    return f->serves ? AUTHORITY_NONE : AUTHORITY_OVER_URLS;
}

static void merge_from(struct keeper *k, enum authority authority, const struct shared_state *theirs)
{
    if (authority == AUTHORITY_FULL) {
        keeper_merge(k, theirs);
    } else if (authority == AUTHORITY_OVER_URLS) {
        struct shared_state urls = shared_select(&k->scratch, theirs, SHARED_SERVER);

        shared_put(&urls, SHARED_ID, theirs->id);
        keeper_merge(k, &urls);
    }
}

/* --- requests of others --- */

enum managed_verdict keeper_judge(const struct keeper *k, const struct managed_message *request)
{
    const struct shared_state own = keeper_state(k, request->state.arena), *theirs = &request->state;

    if (*request->url == '\0') /* it could come from a server that has left */
        return MANAGED_FOREIGN;
    if (!shared_agree(&own, theirs, SHARED_ID))
        return succession_replaces(&own, theirs, request->cluster_id) ? MANAGED_REPLACED : MANAGED_FOREIGN;
    if (server_has_left(&own, theirs, request->name, request->url))
        return MANAGED_LEFT;
    return k->end > KEEPER_RESTART || server_has_left(theirs, &own, k->name, k->url) ? MANAGED_FOREIGN : MANAGED_MERGED;
}

/* After a rollback to before the caller joined, this host would never ask there. */
static bool is_listed_by_successor(const struct keeper *k, const struct keeper_facts *f,
                                   const struct managed_message *r)
{
    return succession_replaces(&r->state, &k->state, f->cluster_id) &&
           strcmp(managed_member_url(&r->state, k->name), k->url) == 0;
}

enum managed_verdict keeper_asked(struct keeper *k, const struct keeper_facts *f, const struct managed_message *request)
{
    struct contact *caller = contact_at(k, request->url);
    const enum authority authority = authority_at(k, f, request->url);
    const struct shared_state own = keeper_state(k, &k->scratch);
    const bool may_be_copy = authority == AUTHORITY_NONE && *managed_member_url(&own, request->name) != '\0';
    enum managed_verdict verdict;

    if (f->leads && k->end == KEEPER_RUN)
        record_members(k, f);
    verdict = keeper_judge(k, request);
    if (k->end == KEEPER_RUN && !may_be_copy && is_listed_by_successor(k, f, request)) {
        retire(k, &request->state);
        return MANAGED_FOLLOWS;
    }
    if (caller != NULL) /* it may have been rolled back since its last response */
        caller->last.knows_horizon &= request->knows_horizon;
    if (verdict == MANAGED_FOREIGN && caller != NULL)
        caller->has_called = true;
    if (verdict != MANAGED_MERGED)
        return verdict;
    if (request->changes_settings && authority != AUTHORITY_FULL)
        return MANAGED_LEFT;
    if (request->changes_settings && (!f->leads || request->base != settings_serial(&k->state)))
        return MANAGED_CONFLICT;
    merge_from(k, authority, &request->state);
    return MANAGED_MERGED;
}

static struct managed_message describe(const struct keeper *k, const struct keeper_facts *f)
{
    return (struct managed_message){.state = k->state,
                                    .name = k->name,
                                    .url = k->url,
                                    .cluster_id = f->cluster_id,
                                    .member_id = f->member_id,
                                    .term = f->term,
                                    .serves = f->serves && k->end == KEEPER_RUN,
                                    .leads = f->leads,
                                    .cannot_store = f->cannot_store,
                                    .has_one_copy = f->has_one_copy,
                                    .is_current = !k->awaits_restart,
                                    .awaits_restart = k->awaits_restart,
                                    .store_problem = k->store_problem,
                                    .restart_problem = k->awaits_restart ? k->restart_problem : ""};
}

struct managed_message keeper_response(const struct keeper *k, const struct keeper_facts *f,
                                       const struct managed_message *request, enum managed_verdict verdict)
{
    const struct shared_state own = keeper_state(k, request->state.arena);
    const bool may_follow = verdict == MANAGED_REPLACED && strcmp(server_url(&own, request->name), request->url) == 0;
    struct managed_message response = describe(k, f);

    response.verdict = verdict;
    if (verdict != MANAGED_MERGED && !may_follow)
        response.state = shared_new(own.arena);
    return response;
}

/* --- own requests --- */

static void add_contact(struct keeper *k, const char *name, const char *url)
{
    struct contact *c = contact_at(k, url);

    if (*url == '\0' || strcmp(url, k->url) == 0 || strcmp(name, k->name) == 0)
        return;
    if (c != NULL)
        c->is_listed = true;
    else if (k->contact_count < CONTACTS_MAX)
        k->contacts[k->contact_count++] = (struct contact){.url = mem_strdup(url), .is_listed = true};
}

/* Either list may be the newer one. */
static void list_contacts(struct keeper *k, const struct keeper_facts *f)
{
    const struct shared_state s = keeper_state(k, &k->scratch);
    size_t kept = 0;

    EACH_CONTACT(c, k)
        c->is_listed = false;
    for (const struct managed_member *m = managed_members(s.arena, s.members); m->name != NULL; m++) {
        add_contact(k, m->name, m->peer_url);
        add_contact(k, m->name, server_url(&s, m->name));
    }
    for (size_t i = 0; f->cluster != NULL && i < f->cluster->member_count; i++) {
        const struct member_info *m = &f->cluster->members[i];

        if (m->peer_url_count > 0 && *server_that_left_at(&s, m->peer_urls[0]) == '\0')
            add_contact(k, m->name, m->peer_urls[0]);
    }
    EACH_CONTACT(c, k) {
        c->authority = authority_at(k, f, c->url);
        if (c->is_listed || c->request != IDLE)
            k->contacts[kept++] = *c;
        else
            mem_free(c->url);
    }
    k->contact_count = kept;
}

static bool is_linked(const struct keeper *k, const struct keeper_facts *f, const struct contact *c)
{
    for (size_t i = 0; f->cluster != NULL && i < f->cluster->member_count; i++)
        if (strcmp(f->cluster->members[i].name, c->last.name) == 0)
            return k->o.is_connected(k->o.ctx, f->cluster->members[i].id);
    return false;
}

static void ask_contacts(struct keeper *k, const struct keeper_facts *f)
{
    const struct managed_message own = describe(k, f);

    EACH_CONTACT(c, k) {
        const bool is_calm = c->last.merged && !c->has_called && !k->awaits_restart && is_linked(k, f, c);

        if (c->request != IDLE || (c->asked_generation == k->generation &&
                                   f->now_ms < period_next_ms(c->asked_ms, is_calm ? SPREAD_MS : TICK_MS)))
            continue;
        c->request = ASKED;
        c->asked_ms = f->now_ms;
        c->asked_generation = k->generation;
        c->has_called = false;
        k->o.ask(k->o.ctx, c->url, managed_message_encode(&k->scratch, &own));
    }
}

static void take_response(struct keeper *k, struct contact *c, struct managed_message *r)
{
    const struct shared_state own = keeper_state(k, &k->scratch);

    snprintf(c->last.name, sizeof c->last.name, "%s", r->name);
    c->last.merged = r->verdict == MANAGED_MERGED && !server_has_left(&r->state, &own, k->name, k->url);
    c->last.serves = r->serves && r->verdict != MANAGED_LEFT;
    c->last.runs_raft = (r->serves || r->cluster_id != 0) && r->verdict != MANAGED_LEFT;
    c->last.cannot_store = r->cannot_store;
    c->last.has_one_copy = r->has_one_copy;
    c->last.knows_horizon = r->knows_horizon;
    c->last.restarts_first = r->awaits_restart && strcmp(r->name, k->name) < 0;
    if (c->last.merged)
        merge_from(k, c->authority, &r->state);
    if (r->verdict == MANAGED_REPLACED)
        retire(k, &r->state);
}

void keeper_answered(struct keeper *k, uint64_t now_ms, const char *url, int http_status, struct bytes body)
{
    const struct shared_state own = keeper_state(k, &k->scratch);
    struct contact *c = contact_at(k, url);
    const bool was_guest = c->request == ASKED_AS_GUEST;
    struct managed_message response;

    assert(c->request != IDLE);
    if (http_status == 0 && !was_guest && now_ms < c->asked_ms + REFUSED_MS) {
        c->request = ASKED_AS_GUEST;
        c->last.serves = false;
        k->o.ask(k->o.ctx, url, NULL);
        return;
    }
    c->request = IDLE;
    c->last = (struct result){.ms = now_ms, .generation = c->asked_generation, .runs_raft = http_status == 503};
    if (http_status != 200 || !c->is_listed || k->end != KEEPER_RUN)
        return;
    if (was_guest && succession_is_proven(&own, url, text_printf(own.arena, "%.*s", (int)body.len, body.data)))
        k->end = KEEPER_DISMISS;
    if (!was_guest && managed_message_decode(own.arena, body, &response) == NULL)
        take_response(k, c, &response);
}

/* --- starting and restarting --- */

static size_t count_voters(const struct keeper_facts *f)
{
    size_t count = 0;

    for (size_t i = 0; f->cluster != NULL && i < f->cluster->member_count; i++)
        count += !f->cluster->members[i].is_learner;
    return count;
}

/* A member that still replays its WAL may know no voter yet. */
static bool has_tried_all(const struct keeper *k, const struct keeper_facts *f)
{
    EACH_CONTACT(c, k)
        if (c->last.generation == 0)
            return false;
    return f->cluster == NULL || count_voters(f) > 1 || f->now_ms >= k->o.now_ms + k->o.election_ms;
}

/* A full disk must not keep a member from serving. `doctor` reports that it may accept revoked certificates. */
static bool has_written_revocations(const struct keeper *k)
{
    return k->stored_generation >= k->taken_generation || k->store_problem[0] != '\0';
}

static bool voter_serves(const struct keeper *k, const struct keeper_facts *f, const struct member_info *m)
{
    EACH_CONTACT(c, k)
        if (c->last.merged && c->last.serves && f->now_ms < c->last.ms + FRESH_MS && strcmp(c->last.name, m->name) == 0)
            return m->id != f->member_id && !m->is_learner && !c->last.cannot_store && !c->last.has_one_copy;
    return false;
}

/* Only responses to the current state count, so every responder knows that it must restart too. */
static bool is_own_turn(const struct keeper *k, const struct keeper_facts *f)
{
    const size_t voters = count_voters(f);
    size_t others = 0;

    if (f->leaderless_ms >= NO_QUORUM_ELECTIONS * k->o.election_ms)
        return true;
    EACH_CONTACT(c, k)
        if (c->last.generation != k->generation || (c->last.merged && c->last.restarts_first))
            return false;
    for (size_t i = 0; i < f->cluster->member_count; i++)
        others += voter_serves(k, f, &f->cluster->members[i]);
    return !f->has_one_copy && (others > voters / 2 || others + 1 == voters);
}

void keeper_checked(struct keeper *k, uint64_t now_ms, const char *problem)
{
    k->is_checking = false;
    k->checked_ms = now_ms;
    snprintf(k->restart_problem, sizeof k->restart_problem, "%s", problem ?: "");
}

static enum keeper_order approach_restart(struct keeper *k, const struct keeper_facts *f)
{
    const bool has_passed = k->restart_problem[0] == '\0';

    if (!k->awaits_restart || k->stored_generation != k->generation || k->is_checking)
        return KEEPER_RUN;
    if (f->cluster == NULL)
        return k->end = KEEPER_RESTART;
    if (!is_own_turn(k, f))
        return KEEPER_RUN;
    if (k->checked_generation == k->generation && f->now_ms < k->checked_ms + (has_passed ? FRESH_MS : RECHECK_MS))
        return k->end = has_passed ? KEEPER_RESTART : KEEPER_RUN;
    k->is_checking = true;
    k->checked_generation = k->generation;
    return KEEPER_CHECK;
}

enum keeper_order keeper_step(struct keeper *k, const struct keeper_facts *f)
{
    if (k->end != KEEPER_RUN)
        return k->end;
    if (f->leads)
        record_members(k, f);
    if (f->auth != NULL)
        exchange_certificates(k, f);
    list_contacts(k, f);
    ask_contacts(k, f);
    k->is_vetted = k->is_vetted || (has_tried_all(k, f) && has_written_revocations(k));
    arena_reset(&k->scratch);
    return approach_restart(k, f);
}

uint64_t keeper_deadline_ms(const struct keeper *k, uint64_t now_ms)
{
    return period_next_ms(now_ms, k->is_vetted && !k->awaits_restart ? TICK_MS : TICK_MS / 10);
}

/* --- results, and life --- */

uint64_t keeper_generation(const struct keeper *k)
{
    return k->generation;
}

bool keeper_is_vetted(const struct keeper *k)
{
    return k->is_vetted && k->end <= KEEPER_RESTART;
}

bool keeper_may_join(const struct keeper *k)
{
    EACH_CONTACT(c, k)
        if (c->last.runs_raft && !c->last.merged)
            return false;
    return keeper_is_vetted(k);
}

const char *keeper_url(const struct keeper *k, size_t i)
{
    return i < k->contact_count ? k->contacts[i].url : NULL;
}

struct keeper *keeper_new(const struct keeper_options *o)
{
    struct keeper *k = mem_zalloc(sizeof *k);

    k->o = *o;
    k->name = o->started->name;
    k->url = managed_url(&k->memory, o->started->address, MANAGED_PEER_PORT);
    k->state = shared_copy(&k->memory, &o->started->shared);
    k->started_digest = text_printf(&k->memory, "%s", restart_digest(k));
    k->generation = 1;
    k->is_vetted = o->is_vetted;
    return k;
}

void keeper_free(struct keeper *k)
{
    EACH_CONTACT(c, k)
        mem_free(c->url);
    arena_deinit(&k->memory);
    arena_deinit(&k->scratch);
    mem_free(k);
}
