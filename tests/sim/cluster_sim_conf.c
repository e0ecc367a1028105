/* The membership: random changes, and new members that are started as an operator would.
 *
 *   MB1  an update that was acknowledged is visible
 *   MB2  every change gets a response
 *   MB3  changes that overlap do not evade --strict-reconfig-check
 *   R15  Raft drops no change */
#include <stdio.h>

#include "tests/sim/cluster_sim.h"

enum { JOIN_MS = 300, PATIENCE_US = 5000 * CS_REQUEST_MS, IN_A_ROW_US = 3000, RECALLS_MAX = 3 };

static uint32_t draw(struct cs *s, uint32_t bound)
{
    return tape_draw(&s->tape, TAPE_FAULT, bound);
}

/* Whoever is listed and does not run yet is started. */
static void follow(struct cs *s, const struct cluster_info *c)
{
    for (size_t i = 0; i < c->member_count; i++) {
        struct cs_member *m = cs_member_by_id(s, c->members[i].id);
        unsigned place;
        if (m != NULL || c->members[i].peer_url_count != 1 ||
            sscanf(c->members[i].peer_urls[0], "http://m%u:", &place) != 1)
            continue;
        m = &s->members[place - 1];
        m->id = c->members[i].id;
        cs_cover(s, CS_COVER_JOINED);
        CS_TRACE(s, "%s joins", m->name);
        cs_schedule(s, CS_START, JOIN_MS * 1000, m);
    }
}

void cs_conf_follow(struct cs *s)
{
    for (uint32_t i = 0; i < s->member_count && s->options.auto_join_ms == 0; i++)
        if (s->members[i].up && !s->members[i].closing)
            follow(s, node_cluster(s->members[i].node));
}

void cs_conf_committed(struct cs *s, struct bytes entry)
{
    struct arena arena = {0};
    const Raftpb__ConfChange *c = (Raftpb__ConfChange *)pb_decode(&raftpb__conf_change__descriptor, &arena, entry);

    if (c->type == RAFTPB__CONF_CHANGE__TYPE__REMOVE_NODE && c->node_id != 0 && cs_member_by_id(s, c->node_id) != NULL)
        cs_member_by_id(s, c->node_id)->leaves = true;
    arena_deinit(&arena);
}

/* --- one change --------------------------------------------------------------------------------------------------- */

static void check_update(const struct cs_conf_change *c)
{
    const struct cs_member *m = &c->sim->members[c->at];
    const struct member_info *row = cluster_info_member(node_cluster(m->node), c->id);
    uint64_t changes_in_run = 0;

    for (uint64_t i = m->seen_index; i < kv_view_applied_index(node_view(m->node)) && !m->forked; i++)
        changes_in_run += c->sim->model.commits[i].is_conf_change;
    CS_CHECK(c->sim, "MB1 update", changes_in_run > 1 || (row != NULL && strcmp(row->peer_urls[0], c->url) == 0),
             "%s is updated and lacks the URL %s", m->name, c->url);
    cs_cover(c->sim, CS_COVER_UPDATED);
}

static size_t count_voters(const struct cluster_info *c)
{
    size_t voters = 0;

    for (size_t i = 0; i < c->member_count; i++)
        voters += !c->members[i].is_learner;
    return voters;
}

/* Only the leader is sure to check against the newest members. A sole voter may always add a second. */
static void check_addition(const struct cs_conf_change *c)
{
    const struct cs_member *m = &c->sim->members[c->at];
    const struct cluster_info *now = node_cluster(m->node);
    const size_t voters = count_voters(now);
    size_t started = 0;

    if (c->sim->options.unchecked_changes || c->led_term != node_term(m->node))
        return;
    for (size_t i = 0; i < now->member_count; i++)
        started += !now->members[i].is_learner && now->members[i].name[0] != '\0';
    CS_CHECK(c->sim, "MB3 strict", voters <= 2 || started > voters / 2, "%zu of %zu voters have started", started,
             voters);
}

static void done(struct member_change *change, enum status status, const char *text, struct bytes reply)
{
    struct cs_conf_change *c = LIST_ENTRY(change, struct cs_conf_change, change);
    struct cs *s = c->sim;

    (void)reply;
    c->busy = false;
    CS_TRACE(s, "membership change %d: %s", c->kind, text);
    if (status != STATUS_OK)
        return;
    cs_cover(s, CS_COVER_CONF_DONE);
    if (c->kind == CS_UPDATE)
        check_update(c);
    if (c->kind == CS_PROMOTE)
        cs_cover(s, CS_COVER_PROMOTED);
    if (c->kind == CS_REMOVE)
        cs_cover(s, CS_COVER_REMOVED);
    if (c->kind == CS_REMOVE && s->options.auto_join_ms != 0)
        cs_join_removed(s, c->id);
    if (c->kind == CS_REMOVE && count_voters(node_cluster(s->members[c->at].node)) == 1)
        cs_cover(s, CS_COVER_SHRUNK_TO_ONE);
    if (c->kind == CS_ADD) {
        check_addition(c);
        s->replaced = true;
    }
    if (s->options.conf_ms != 0 && draw(s, 3) == 2)
        cs_schedule(s, CS_NEXT_CHANGE, draw(s, IN_A_ROW_US), NULL);
}

static enum status ask_add(struct cs *s, struct cs_conf_change *c, struct cs_member *m, bool learner)
{
    enum status status;
    char *urls[1];

    if (s->to_add == NULL) {
        if (s->member_count == CS_MEMBERS_MAX)
            return STATUS_TOO_MANY_MEMBERS;
        s->to_add = &s->members[s->member_count];
        cs_member_init(s, s->to_add, s->member_count++);
        cs_net_links(s);
    }
    urls[0] = s->to_add->url;
    status = node_member_add(m->node, &c->change, urls, 1, learner);
    if (status == STATUS_OK)
        s->to_add = NULL; /* whatever comes of it */
    return status;
}

/* The same host, another port. Messages find it all the same. */
static enum status ask_update(struct cs *s, struct cs_conf_change *c, struct cs_member *m, uint64_t id)
{
    const struct cs_member *of = cs_member_by_id(s, id);
    char *urls[1] = {c->url};

    if (of == NULL)
        return STATUS_MEMBER_NOT_FOUND;
    snprintf(c->url, sizeof c->url, "http://%s:%u", of->name, 2381 + draw(s, 1000));
    return node_member_update(m->node, &c->change, id, urls, 1);
}

static struct cs_conf_change *find_unused(struct cs *s)
{
    for (struct cs_conf_change *c = s->changes; c < s->changes + CS_CONF_CHANGES; c++)
        if (!c->busy)
            return c;
    return NULL;
}

void cs_conf_ask(struct cs *s, struct cs_member *m, enum cs_conf_kind kind, uint64_t id)
{
    struct cs_conf_change *c = find_unused(s);
    enum status status = STATUS_UNHEALTHY;

    cs_cover(s, CS_COVER_CONF_ASKED);
    c->sim = s;
    c->led_term = m == cs_leader(s) ? m->leader_term : 0;
    c->kind = kind;
    c->at = m->place;
    c->asked_us = s->now_us;
    c->id = id;
    c->change = (struct member_change){.done = done};
    switch (kind) {
    case CS_ADD:
    case CS_ADD_LEARNER:
        status = ask_add(s, c, m, kind == CS_ADD_LEARNER);
        break;
    case CS_PROMOTE:
        status = node_member_promote(m->node, &c->change, id);
        break;
    case CS_REMOVE:
        status = node_member_remove(m->node, &c->change, id);
        break;
    case CS_UPDATE:
        status = ask_update(s, c, m, id);
        break;
    }
    CS_TRACE(s, "membership change %d at %s, %" PRIx64 ": %s", kind, m->name, id, status_text(status));
    c->busy = status == STATUS_OK;
    if (!c->busy)
        cs_cover(s, CS_COVER_CONF_REFUSED);
    cs_member_touch(m);
}

void cs_conf_forget(struct cs *s, struct cs_member *m)
{
    for (struct cs_conf_change *c = s->changes; c < s->changes + CS_CONF_CHANGES; c++) {
        if (!c->busy || c->at != m->place)
            continue;
        node_member_forget(&c->change);
        c->busy = false;
    }
}

bool cs_conf_is_busy(struct cs *s)
{
    bool busy = false;

    for (const struct cs_conf_change *c = s->changes; c < s->changes + CS_CONF_CHANGES; c++) {
        const struct cs_member *m = &s->members[c->at];

        CS_CHECK(s, "MB2 response",
                 !c->busy || s->now_us < c->asked_us + PATIENCE_US || s->now_us < m->paused_until_us + 1000000,
                 "%s does not respond to membership change %d", m->name, c->kind);
        busy = busy || c->busy;
    }
    return busy;
}

/* --- a removal that the remaining voters do not know of ------------------------------------------------------------- */

static bool is_awaited(struct cs *s, const struct cs_member *removed)
{
    for (const struct cs_member *m = s->members; m < s->members + s->member_count; m++)
        if (m->up && !m->gone && !m->forked && cluster_info_member(node_cluster(m->node), removed->id) != NULL)
            return true;
    return false;
}

/* As docs/troubleshooting.md says under "No leader after a membership change". */
bool cs_conf_recall_removed(struct cs *s)
{
    struct raft_status leader = {0};
    bool any = false;

    if (cs_leader(s) != NULL)
        node_raft_status(cs_leader(s)->node, &leader);
    if (leader.term_committed || s->options.conf_ms == 0 || s->recalls == RECALLS_MAX)
        return false;
    for (struct cs_member *m = s->members; m < s->members + s->member_count; m++) {
        if (!m->gone || m->up || m->forked || m != cs_member_by_id(s, m->id) || !is_awaited(s, m))
            continue;
        cs_cover(s, CS_COVER_REMOVED_RECALLED);
        m->gone = false;
        cs_schedule(s, CS_START, 0, m);
        any = true;
    }
    s->recalls += any;
    return any;
}

/* --- random changes ----------------------------------------------------------------------------------------------- */

void cs_conf_change(struct cs *s, struct cs_member *m)
{
    const struct cluster_info *info;
    const struct member_info *row;
    enum cs_conf_kind kind;

    if (find_unused(s) == NULL || !cs_member_serves(m) || node_is_learner(m->node))
        return;
    info = node_cluster(m->node);
    if (info->member_count == 0)
        return;
    row = &info->members[draw(s, (uint32_t)info->member_count)];
    kind = draw(s, 5);
    if (info->member_count >= CS_LIVE_MAX)
        kind = CS_REMOVE;
    if (s->options.stays_small && count_voters(info) > 1 && draw(s, 4) != 0)
        kind = CS_REMOVE;
    if (s->options.stays_small && count_voters(info) == 1 && draw(s, 4) != 0)
        kind = info->member_count == 1 ? CS_ADD_LEARNER : CS_PROMOTE;
    if (s->options.replaces_voters)
        kind = count_voters(info) > 2 ? CS_REMOVE : draw(s, 4) == 0 ? CS_ADD : CS_UPDATE;
    if (s->images != NULL && kind == CS_REMOVE && !row->is_learner && count_voters(info) <= 2)
        return; /* cluster_sim_image.c, E7 */
    for (size_t i = 0; kind == CS_PROMOTE && i < info->member_count; i++)
        if (info->members[i].is_learner)
            row = &info->members[i];
    cs_conf_ask(s, m, kind, row->id);
    if (draw(s, 3) == 2)
        cs_schedule(s, CS_NEXT_CHANGE, draw(s, IN_A_ROW_US), NULL);
    else if (kind == CS_ADD && info->member_count + CS_CONF_CHANGES <= CS_LIVE_MAX && draw(s, 3) == 2)
        for (size_t i = 1; i < CS_CONF_CHANGES && find_unused(s) != NULL && !m->closing; i++)
            cs_conf_ask(s, m, CS_ADD, 0);
}

/* Right after another change was requested, or acknowledged. */
void cs_conf_event(struct cs *s)
{
    struct cs_member *m = &s->members[draw(s, s->member_count)];

    if (!m->up && cs_leader(s) != NULL)
        m = cs_leader(s);
    if (!s->healing && m->paused_until_us <= s->now_us)
        cs_conf_change(s, m);
}

/* A leader's first entry is empty. Any other empty entry is a membership change that raft has dropped. */
void cs_conf_posted(struct cs_member *m, const struct raft_entries *append)
{
    for (const struct raft_entry *e = append->items; e != NULL && e < append->items + append->count; e++) {
        if (e->type != RAFT_ENTRY_NORMAL || e->data.len > 0)
            continue;
        if (e->term != m->empty_term) {
            m->empty_term = e->term;
            m->empty_index = e->index;
        }
        CS_CHECK(m->sim, "R15 dropped change", e->index == m->empty_index || e->term != m->leader_term,
                 "%s drops a membership change at index %" PRIu64, m->name, e->index);
    }
}
