/* The membership: random changes, and new members that are started as an operator would. */
#include <stdio.h>

#include "tests/sim/cluster_sim.h"

enum { JOIN_MS = 300, PATIENCE_US = 10000000 };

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

/* --- one change --------------------------------------------------------------------------------------------------- */

static void check_update(struct cs *s)
{
    const struct cluster_info *c = node_cluster(s->members[s->conf.at].node);
    const struct member_info *row = cluster_info_member(c, s->conf.id);

    /* Another change may have followed it already. */
    CS_CHECK(s, "MB1 update", row == NULL || strcmp(row->peer_urls[0], s->conf.url) == 0,
             "%s is updated and has the URL %s, not %s", s->members[s->conf.at].name, row->peer_urls[0], s->conf.url);
    cs_cover(s, CS_COVER_UPDATED);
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
        check_update(s);
    if (c->kind == CS_PROMOTE)
        cs_cover(s, CS_COVER_PROMOTED);
    if (c->kind == CS_REMOVE)
        cs_cover(s, CS_COVER_REMOVED);
    if (c->kind == CS_REMOVE && s->options.auto_join_ms != 0)
        cs_join_removed(s, c->id);
    if (c->kind == CS_ADD)
        s->replaced = true;
}

static enum status ask_add(struct cs *s, struct cs_member *m, bool learner)
{
    enum status status;
    char *urls[1];

    if (s->conf.next == NULL) {
        if (s->member_count == CS_MEMBERS_MAX)
            return STATUS_TOO_MANY_MEMBERS;
        s->conf.next = &s->members[s->member_count];
        cs_member_init(s, s->conf.next, s->member_count++);
        cs_net_links(s);
    }
    urls[0] = s->conf.next->url;
    status = node_member_add(m->node, &s->conf.change, urls, 1, learner);
    if (status == STATUS_OK)
        s->conf.next = NULL; /* whatever comes of it */
    return status;
}

/* The same host, another port. Messages find it all the same. */
static enum status ask_update(struct cs *s, struct cs_member *m, uint64_t id)
{
    const struct cs_member *of = cs_member_by_id(s, id);
    char *urls[1] = {s->conf.url};

    if (of == NULL)
        return STATUS_MEMBER_NOT_FOUND;
    snprintf(s->conf.url, sizeof s->conf.url, "http://%s:%u", of->name, 2381 + draw(s, 1000));
    return node_member_update(m->node, &s->conf.change, id, urls, 1);
}

void cs_conf_ask(struct cs *s, struct cs_member *m, enum cs_conf_kind kind, uint64_t id)
{
    enum status status = STATUS_UNHEALTHY;

    cs_cover(s, CS_COVER_CONF_ASKED);
    s->conf.kind = kind;
    s->conf.at = m->place;
    s->conf.asked_us = s->now_us;
    s->conf.id = id;
    s->conf.change = (struct member_change){.done = done};
    switch (kind) {
    case CS_ADD:
    case CS_ADD_LEARNER:
        status = ask_add(s, m, kind == CS_ADD_LEARNER);
        break;
    case CS_PROMOTE:
        status = node_member_promote(m->node, &s->conf.change, id);
        break;
    case CS_REMOVE:
        status = node_member_remove(m->node, &s->conf.change, id);
        break;
    case CS_UPDATE:
        status = ask_update(s, m, id);
        break;
    }
    CS_TRACE(s, "membership change %d at %s, %" PRIx64 ": %s", kind, m->name, id, status_text(status));
    s->conf.busy = status == STATUS_OK;
    if (!s->conf.busy)
        cs_cover(s, CS_COVER_CONF_REFUSED);
    cs_member_touch(m);
}

void cs_conf_forget(struct cs *s, struct cs_member *m)
{
    if (!s->conf.busy || s->conf.at != m->place)
        return;
    node_member_forget(&s->conf.change);
    s->conf.busy = false;
}

bool cs_conf_is_busy(struct cs *s)
{
    /* A member waits for ever: it is the client who gives up. */
    if (s->conf.busy && s->now_us > s->conf.asked_us + PATIENCE_US)
        cs_conf_forget(s, &s->members[s->conf.at]);
    return s->conf.busy;
}

/* --- random changes ----------------------------------------------------------------------------------------------- */

void cs_conf_change(struct cs *s, struct cs_member *m)
{
    const struct cluster_info *info;
    const struct member_info *row;
    enum cs_conf_kind kind;
    size_t voters = 0;

    if (cs_conf_is_busy(s) || !cs_member_serves(m) || node_is_learner(m->node))
        return;
    info = node_cluster(m->node);
    if (info->member_count == 0)
        return;
    for (size_t i = 0; i < info->member_count; i++)
        voters += !info->members[i].is_learner;
    row = &info->members[draw(s, (uint32_t)info->member_count)];
    kind = draw(s, 5);
    if (info->member_count >= CS_LIVE_MAX)
        kind = CS_REMOVE;
    if (kind == CS_REMOVE && voters - !row->is_learner < 2) /* see raft_sim_load.c, holes of two */
        return;
    for (size_t i = 0; kind == CS_PROMOTE && i < info->member_count; i++)
        if (info->members[i].is_learner)
            row = &info->members[i];
    cs_conf_ask(s, m, kind, row->id);
}

/* A leader's first entry is empty. Any other empty entry is a membership change that raft has dropped, which may
 * happen only because another one is pending. */
void cs_conf_posted(struct cs_member *m, const struct raft_entries *append)
{
    for (const struct raft_entry *e = append->items; e != NULL && e < append->items + append->count; e++) {
        if (e->type != RAFT_ENTRY_NORMAL || e->data.len > 0)
            continue;
        if (e->term != m->empty_term) {
            m->empty_term = e->term;
            m->empty_index = e->index;
        }
        CS_CHECK(m->sim, "R15 dropped change",
                 e->index == m->empty_index || e->term != m->leader_term || node_term(m->node) >= e->term,
                 "%s drops a membership change at index %" PRIu64 ", right after its election", m->name, e->index);
    }
}
