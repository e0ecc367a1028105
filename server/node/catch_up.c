#include "server/node/catch_up.h"

#include <stdio.h>

#include "base/mem.h"
#include "server/apply/bootstrap.h"

enum { APPLY_ENTRIES_MAX = 1000 }; /* in one batch */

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

/* Entries that leave only this member, as a voter. ERR_CONFIG: it is no member. */
static err_t exclusion(struct arena *arena, const struct cluster_info *cluster, uint64_t own_id,
                       struct raft_log_entry **out, size_t *count, char *report, size_t size)
{
    const struct member_info *own = cluster_info_member(cluster, own_id);
    struct raft_log_entry *entries = arena_zalloc(arena, (cluster->member_count + 1) * sizeof *entries);
    size_t n = 0;

    if (own == NULL) {
        snprintf(report, size,
                 "--force-new-cluster: this member (%llx) is not in the membership stored in its data directory: %s",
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

/* Behind the last entry that counts: what stood there goes. */
static err_t append(const struct catch_up *c, struct raft_log_entry *entries, size_t count)
{
    struct raft_log_recovered *rec = c->rec;
    struct raft_log_write write = {
        .entries = entries, .entry_count = count, .state = rec->state, .number = rec->next_write_number, .sync = true};
    err_t err;

    for (size_t i = 0; i < count; i++) {
        entries[i].term = rec->state.term;
        entries[i].index = ++write.state.commit;
    }
    err = raft_log_append(c->log, &write);
    if (err == OK) {
        rec->state = write.state;
        rec->next_write_number++;
    }
    return err;
}

err_t catch_up_alone(const struct catch_up *c, char *report, size_t size)
{
    struct arena arena = {0};
    struct raft_log_entry *entries = NULL;
    struct applied_run *state;
    size_t at = 0, count = 0;
    err_t err;

    commit_applied(c);
    commit_all(c, &arena);
    err = apply_committed(c, &at, report, size);
    state = applier_state(c->applier);
    if (err == OK)
        err = exclusion(&arena, state->cluster, c->member_id, &entries, &count, report, size);
    applied_run_free(state);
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
