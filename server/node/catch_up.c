#include "server/node/catch_up.h"

#include <stdio.h>

#include "base/mem.h"
#include "base/min.h"
#include "base/mutant.h"
#include "base/revision_raise.h"
#include "server/apply/bootstrap.h"
#include "server/apply/request.h"
#include "server/apply/revision_times.h"

enum {
    APPLY_ENTRIES_MAX = 1000, /* in one batch */
    BUMPS_MAX = 1000,
    RISES_MAX = 500000, /* entries in one write: enough for the old factor of revision_raise.h, from revision 1 */
};

/* --- applying ------------------------------------------------------------------------------------------------------- */

static err_t apply_some(const struct catch_up *c, const struct raft_log_entry *entries, size_t count, char *report,
                        size_t size)
{
    struct raft_entry *items = mem_alloc((count + 1) * sizeof *items);
    err_t err;

    for (size_t i = 0; i < count; i++)
        items[i] = (struct raft_entry){.term = entries[i].term,
                                       .index = entries[i].index,
                                       .type = (enum raft_entry_type)entries[i].type,
                                       .data = entries[i].data};
    err = applier_run_all(c->applier, items, count, report, size);
    mem_free(items);
    return err;
}

static err_t apply(const struct catch_up *c, const struct raft_log_entry *entries, size_t count, char *report,
                   size_t size)
{
    err_t err = OK;

    for (size_t at = 0; at < count && err == OK; at += APPLY_ENTRIES_MAX)
        err =
            apply_some(c, entries + at, count - at < APPLY_ENTRIES_MAX ? count - at : APPLY_ENTRIES_MAX, report, size);
    return err;
}

/* Those of the log from `*at` on that are committed. */
static err_t apply_committed(const struct catch_up *c, size_t *at, char *report, size_t size)
{
    size_t from = *at;

    while (*at < c->rec->entry_count && c->rec->entries[*at].index <= c->rec->state.commit)
        ++*at;
    return apply(c, c->rec->entries + from, *at - from, report, size);
}

/* The commit in the log may be behind what was applied. */
static void commit_applied(const struct catch_up *c)
{
    if (c->rec->state.commit < c->applied_index)
        c->rec->state.commit = c->applied_index;
}

/* --- for a tool ------------------------------------------------------------------------------------------------------ */

/* True: there is more to apply. */
static bool commit_as_sole_voter(const struct catch_up *c, size_t at)
{
    struct raft_log_recovered *rec = c->rec;
    struct applied_run *now = applier_state(c->applier);
    bool alone = now->conf.voter_count == 1 && now->conf.voters[0] == c->member_id;
    uint64_t before = rec->state.commit;

    applied_run_free(now);
    for (size_t i = at; alone && i < rec->entry_count; i++) {
        rec->state.commit = rec->entries[i].index;
        alone = rec->entries[i].type == RAFT_ENTRY_NORMAL;
    }
    return rec->state.commit > before;
}

err_t catch_up(const struct catch_up *c, char *report, size_t size)
{
    size_t at = 0;
    err_t err;

    commit_applied(c);
    do
        err = apply_committed(c, &at, report, size);
    while (err == OK && commit_as_sole_voter(c, at));
    return err;
}

/* --- alone ----------------------------------------------------------------------------------------------------------- */

static bool removes(const struct raft_log_entry *e, uint64_t id, struct arena *arena)
{
    const Raftpb__ConfChange *change;

    if (e->type != RAFT_ENTRY_CONF_CHANGE)
        return false;
    change = (const Raftpb__ConfChange *)pb_decode(&raftpb__conf_change__descriptor, arena, e->data);
    return change != NULL && change->type == RAFTPB__CONF_CHANGE__TYPE__REMOVE_NODE && change->node_id == id;
}

static void commit_all(const struct catch_up *c, struct arena *arena)
{
    struct raft_log_recovered *rec = c->rec;

    for (size_t i = 0; i < rec->entry_count; i++) {
        if (rec->entries[i].index <= rec->state.commit)
            continue;
        if (removes(&rec->entries[i], c->member_id, arena))
            return;
        rec->state.commit = rec->entries[i].index;
    }
}

/* Entries that leave only this member, as a voter, with room for `spare` more. ERR_CONFIG: it is no member. */
static err_t exclusion(struct arena *arena, const struct cluster_info *cluster, uint64_t own_id, size_t spare,
                       struct raft_log_entry **out, size_t *count, char *report, size_t size)
{
    const struct member_info *own = cluster_info_member(cluster, own_id);
    struct raft_log_entry *entries = arena_zalloc(arena, (cluster->member_count + 1 + spare) * sizeof *entries);
    size_t n = 0;

    if (own == NULL) {
        snprintf(
            report, size,
            "cannot force a new cluster: this member (%llx) is not in the membership stored in its data directory: %s",
            (unsigned long long)own_id,
            cluster_info_was_removed(cluster, own_id) ? "it was removed" : "it never received the member list");
        return ERR_CONFIG;
    }
    if (own->is_learner)
        entries[n++].data = bootstrap_promotion(arena, own_id);
    for (size_t i = 0; i < cluster->member_count; i++)
        if (cluster->members[i].id != own_id)
            entries[n++].data = bootstrap_removal(arena, cluster->members[i].id);
    for (size_t i = 0; i < n; i++)
        entries[i].type = RAFT_ENTRY_CONF_CHANGE;
    *out = entries;
    *count = n;
    return OK;
}

/* One synced write. It replaces the WAL's entries from the index of the first one on. */
static err_t write_entries(const struct catch_up *c, const struct raft_log_entry *entries, size_t count,
                           struct raft_hard_state state)
{
    struct raft_log_recovered *rec = c->rec;
    const struct raft_log_write write = {
        .entries = entries, .entry_count = count, .state = state, .number = rec->next_write_number, .sync = true};
    const err_t err = raft_log_append(c->log, &write);

    if (err == OK) {
        rec->state = state;
        rec->next_write_number++;
    }
    return err;
}

/* After the last committed entry. */
static err_t append(const struct catch_up *c, struct raft_log_entry *entries, size_t count)
{
    struct raft_hard_state state = c->rec->state;

    for (size_t i = 0; i < count; i++) {
        entries[i].term = state.term;
        entries[i].index = ++state.commit;
    }
    return write_entries(c, entries, count, state);
}

/* --- a recovery's entries from elsewhere ----------------------------------------------------------------------------- */

struct follower {
    const struct catch_up *c;
    bool wrote; /* the WAL no longer ends with rec->entries */
    char *report;
    size_t size;
};

static err_t check_entries(const struct follower *f, const struct raft_log_entry *entries, size_t count)
{
    struct arena arena = {0};
    err_t err = OK;

    for (size_t i = 0; i < count && err == OK; i++) {
        const unsigned long long wanted = f->c->rec->state.commit + 1 + i;

        if (entries[i].index != wanted) {
            snprintf(f->report, f->size, "the backup lacks log entry %llu, which this member needs next", wanted);
            err = ERR_NOT_FOUND;
        } else if (removes(&entries[i], f->c->member_id, &arena)) {
            snprintf(f->report, f->size, "the backup shows that this member was removed from the cluster");
            err = ERR_CONFIG;
        }
    }
    arena_deinit(&arena);
    return err;
}

/* False also if the WAL no longer has that entry. */
static bool differs_from_wal(struct raft_log *log, const struct raft_log_entry *e)
{
    struct raft_log_entry *own = NULL;
    struct buf storage = {0};
    size_t count = 0;
    const bool differs = raft_log_read(log, e->index, e->index + 1, SIZE_MAX, &storage, &own, &count) == OK &&
                         (own->term != e->term || !bytes_eq(own->data, e->data));

    mem_free(own);
    buf_deinit(&storage);
    return differs;
}

/* Entries that the WAL has are not written again: that would truncate later ones, which a leader may have counted. */
static err_t follow(void *ctx, const struct raft_log_entry *entries, size_t count)
{
    struct follower *f = ctx;
    struct raft_hard_state state = f->c->rec->state;
    size_t known = 0;
    err_t err;

    if (count > 0 && entries[0].index == state.commit) {
        if (differs_from_wal(f->c->log, entries)) {
            snprintf(f->report, f->size, "the backup is of another history than this member's data");
            return ERR_CONFIG;
        }
        entries++, count--;
    }
    err = check_entries(f, entries, count);
    if (err != OK || count == 0)
        return err;
    while (known < count && raft_log_term(f->c->log, entries[known].index) == entries[known].term)
        known++;
    if (entries[count - 1].term > state.term)
        state = (struct raft_hard_state){.term = entries[count - 1].term};
    state.commit = entries[count - 1].index;
    f->wrote = f->wrote || known < count;
    err = write_entries(f->c, entries + known, count - known, state);
    return err == OK ? apply(f->c, entries, count, f->report, f->size) : err;
}

static bool ends_as_expected(const struct raft_log_recovered *rec, const struct recovery *r)
{
    return rec->last_index == r->last_index &&
           (rec->entry_count == 0 || rec->entries[rec->entry_count - 1].term == r->last_term);
}

static err_t begin_recovery(const struct catch_up *c, const struct recovery *r, size_t *at, char *report, size_t size)
{
    struct follower f = {c, false, report, size};
    err_t err;

    if (!ends_as_expected(c->rec, r)) {
        snprintf(report, size, "the member's WAL has changed since the plan was made");
        return ERR_CONFIG;
    }
    err = apply_committed(c, at, report, size);
    if (err == OK && r->fetch != NULL)
        err = r->fetch(r->ctx, c->rec->state.commit, &(struct entry_sink){follow, &f}, report, size);
    if (f.wrote)
        *at = c->rec->entry_count = 0;
    return err;
}

/* --- raising the revision -------------------------------------------------------------------------------------------- */

struct raise {     /* zeroed: none */
    int64_t from;  /* the revision before it */
    uint64_t bump; /* what the first entries add, at most REVISION_BUMP_OF_RESTORE each */
    uint64_t rise; /* what further entries add */
};

static struct raise plan_raise(const struct recovery *r, int64_t revision, uint64_t unix_ms)
{
    const uint64_t bump = r->is_for_boot ? REVISION_BUMP_OF_BOOT : REVISION_BUMP_OF_RESTORE;
    const uint64_t seen = min_u64(r->seen_revision, INT64_MAX / 2); /* it comes from a name in the target */
    const uint64_t behind = seen - min_u64(seen, (uint64_t)revision);
    const uint64_t missed = (behind + bump / 2) / bump; /* earlier bumps that this data lacks */
    const int64_t bumped = revision + (int64_t)((missed + 1) * bump);
    const int64_t to = revision_raise(revision + (int64_t)behind, bumped, MUTANT(RAISE_IGNORES_CLOCK) ? 0 : unix_ms);
    const uint64_t added = (uint64_t)(to - revision);
    const uint64_t first = r->is_for_boot ? 0 : min_u64(added, min_u64(BUMPS_MAX, missed + 1) * bump);

    return (struct raise){revision, first, min_u64(added - first, (uint64_t)RISES_MAX * UINT32_MAX)};
}

static size_t raise_entry_count(const struct raise *raise)
{
    return (size_t)((raise->bump + REVISION_BUMP_OF_RESTORE - 1) / REVISION_BUMP_OF_RESTORE +
                    (raise->rise + UINT32_MAX - 1) / UINT32_MAX);
}

/* The backup resolves no time that precedes an entry without a stamp, which is right only where writes were lost. */
static struct bytes stamped(struct arena *arena, struct bytes request, const struct catch_up *c)
{
    struct raft_block *block =
        time_stamp_attach(request, &(struct time_stamp){.term = c->rec->state.term, .unix_ms = c->unix_ms});
    const struct bytes copy = arena_copy(arena, bytes_of(block->data, block->len));

    raft_block_unref(block);
    return copy;
}

static void fill_raise(struct arena *arena, const struct catch_up *c, const struct recovery *r,
                       const struct raise *raise, struct raft_log_entry *entries)
{
    const int64_t bumped = raise->from + (int64_t)raise->bump;
    const int64_t rises_from = MUTANT(RISE_IS_RECOVERY) ? 0 : r->is_automatic ? raise->from : bumped;
    struct raft_log_entry *e = entries;

    for (uint64_t left = raise->bump; left > 0; left -= min_u64(left, REVISION_BUMP_OF_RESTORE))
        e++->data = request_revision_bump(arena, (uint32_t)min_u64(left, REVISION_BUMP_OF_RESTORE),
                                          r->is_automatic ? raise->from : 0);
    for (uint64_t left = raise->rise; left > 0; left -= min_u64(left, UINT32_MAX))
        e++->data = request_revision_bump(arena, (uint32_t)min_u64(left, UINT32_MAX), rises_from);
    if (r->is_for_boot)
        entries[0].data = stamped(arena, entries[0].data, c);
}

err_t catch_up_alone(const struct catch_up *c, const struct recovery *recovery, char *report, size_t size)
{
    struct arena arena = {0};
    struct raft_log_entry *entries = NULL;
    struct kv_store_status status;
    struct applied_run *state;
    struct raise raise = {0};
    size_t at = 0, count = 0;
    err_t err;

    commit_applied(c);
    err = recovery == NULL ? OK : begin_recovery(c, recovery, &at, report, size);
    if (err != OK)
        return err;
    commit_all(c, &arena);
    err = apply_committed(c, &at, report, size);
    kv_store_status(c->store, &status);
    if (recovery != NULL && !MUTANT(RECOVERY_WITHOUT_BUMP))
        raise = plan_raise(recovery, status.revision, c->unix_ms);
    state = applier_state(c->applier);
    if (err == OK)
        err =
            exclusion(&arena, state->cluster, c->member_id, raise_entry_count(&raise), &entries, &count, report, size);
    applied_run_free(state);
    if (err == OK && recovery != NULL) {
        fill_raise(&arena, c, recovery, &raise, entries + count);
        count += raise_entry_count(&raise);
    }
    if (err == OK && count == 0 && at < c->rec->entry_count)
        count = 1; /* an empty one, so that the entry that removes this member is gone */
    if (err == OK && count > 0)
        err = append(c, entries, count);
    if (err == OK)
        err = apply(c, entries, count, report, size);
    c->rec->entry_count = 0; /* all of it is applied, and nobody else needs it */
    c->rec->before_index = c->rec->last_index = c->rec->state.commit;
    arena_deinit(&arena);
    return err;
}
