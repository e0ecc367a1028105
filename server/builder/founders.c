#include "server/builder/founders.h"

#include <stdlib.h>

#include "base/encoding/text.h"
#include "server/apply/ids.h"
#include "server/backup/fetch.h"
#include "server/backup/log.h"

enum { MEMBERS_BYTES_MAX = 4096 };

struct published { /* the first members that have published themselves */
    const char *names[RAFT_VOTERS_MAX];
    uint64_t ids[RAFT_VOTERS_MAX];
    size_t count;
};

/* 0: that member is not among them. */
static uint64_t published_id(const struct published *p, const char *name)
{
    for (size_t i = 0; i < p->count; i++)
        if (strcmp(p->names[i], name) == 0)
            return p->ids[i];
    return 0;
}

static void note_entry(struct arena *a, const struct raft_log_entry *e, struct published *p)
{
    struct arena scratch = {0};
    const Internalpb__InternalRaftRequest *q =
        (Internalpb__InternalRaftRequest *)pb_decode(&internalpb__internal_raft_request__descriptor, &scratch, e->data);
    const Internalpb__ClusterMemberAttrSetRequest *m = q == NULL ? NULL : q->cluster_member_attr_set;

    if (m != NULL && m->member_attributes != NULL && published_id(p, m->member_attributes->name) == 0) {
        p->names[p->count] = text_printf(a, "%s", m->member_attributes->name);
        p->ids[p->count++] = m->member_id;
    }
    arena_deinit(&scratch);
}

static err_t read_published(const struct founders_search *s, size_t wanted, struct published *p)
{
    struct backup_log_reader reader = {0};
    err_t err = OK;

    for (size_t i = 0; err == OK && p->count < wanted && i < s->route->count; i++) {
        struct backup_log_item item;
        struct bytes rest;

        err = backup_fetch_log(s->target, &s->route->logs[i].log, &reader, &rest);
        while (err == OK && p->count < wanted && backup_log_next(&rest, &item) == OK)
            if (!item.is_mark && !item.is_setting && item.entry.type == RAFT_ENTRY_NORMAL)
                note_entry(s->arena, &item.entry, p);
    }
    backup_log_reader_deinit(&reader);
    return err;
}

/* The list has NAME=URL for each URL, and those of one member together. */
static size_t parse_members(struct arena *a, const char *list, struct initial_member *out)
{
    size_t count = 0;

    for (char **words = text_split(a, list, ","); *words != NULL && strchr(*words, '=') != NULL; words++) {
        const char *name = strsep(words, "=");

        if (count == 0 || strcmp(name, out[count - 1].name) != 0)
            out[count++] = (struct initial_member){name, .urls = (const char *const *)words};
        out[count - 1].url_count++;
    }
    return count;
}

/* Members may have joined before the list was stored. */
static size_t keep_published(const struct published *p, struct initial_member *members, size_t count)
{
    size_t kept = 0;

    for (size_t i = 0; i < count; i++)
        if (published_id(p, members[i].name) != 0)
            members[kept++] = members[i];
    return kept;
}

static int by_id(const void *a, const void *b)
{
    const uint64_t x = (*(Etcdserverpb__Member *const *)a)->id, y = (*(Etcdserverpb__Member *const *)b)->id;

    return (x > y) - (x < y);
}

static void take_ids(const struct published *p, struct bootstrap *b)
{
    uint64_t ids[RAFT_VOTERS_MAX];

    for (size_t i = 0; i < b->member_count; i++)
        ids[i] = b->members[i]->id = published_id(p, b->members[i]->name) ?: b->members[i]->id;
    qsort(b->members, b->member_count, sizeof *b->members, by_id);
    b->cluster_id = cluster_id_of(ids, b->member_count);
}

static err_t read_list(const struct founders_search *s, const char **out)
{
    char name[BACKUP_NAME_MAX + 1];
    struct buf list = {0};
    err_t err;

    backup_object_name(s->origin->members, name);
    err = backup_target_get_bytes(s->target, name, MEMBERS_BYTES_MAX, &list);
    *out = arena_take_text(s->arena, &list);
    return err;
}

err_t founders_find(const struct founders_search *s, struct bootstrap *out)
{
    const size_t wanted = (size_t)s->origin->base.last - 1; /* see bootstrap_restored() */
    struct initial_cluster c = {.token = s->token};
    struct initial_member *members;
    struct published p = {0};
    const char *list;
    char unused[64];
    err_t err = read_list(s, &list) ?: read_published(s, wanted, &p);

    if (err != OK)
        return err;
    c.members = members = arena_zalloc(s->arena, (strlen(list) + 1) * sizeof *members);
    c.count = parse_members(s->arena, list, members);
    if (c.count > wanted)
        c.count = keep_published(&p, members, c.count);
    err = c.count == wanted ? bootstrap_new(s->arena, &c, members[0].name, unused, sizeof unused, out) : ERR_NOT_FOUND;
    if (err == OK)
        take_ids(&p, out);
    return err == OK ? OK : ERR_EXISTS;
}
