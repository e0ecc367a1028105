#include "server/apply/bootstrap.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/utf8.h"
#include "base/version.h"
#include "server/apply/conf_change.h"
#include "server/apply/ids.h"
#include "server/apply/member_json.h"

/* --- lists of URLs -------------------------------------------------------------------------------------------- */

static bool contains(const char *const *urls, size_t count, const char *url)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(urls[i], url) == 0)
            return true;
    return false;
}

static bool same_texts(const char *const *a, size_t a_count, const char *const *b, size_t b_count)
{
    if (a_count != b_count)
        return false;
    for (size_t i = 0; i < a_count; i++)
        if (!contains(b, b_count, a[i]))
            return false;
    return true;
}

static bool same_urls(const struct initial_cluster *c, const struct initial_member *listed,
                      const Etcdserverpb__Member *m)
{
    const char *const *there = (const char *const *)m->peerurls;

    if (same_texts(listed->urls, listed->url_count, there, m->n_peerurls))
        return true;
    return c->same_urls != NULL && c->same_urls(listed->urls, listed->url_count, there, m->n_peerurls);
}

static void append_urls(struct buf *out, const char *const *urls, size_t count)
{
    for (size_t i = 0; i < count; i++)
        buf_printf(out, "%s%s", i == 0 ? "" : " ", urls[i]);
}

/* "a=url,b=url" */
static void append_cluster(struct buf *out, const struct initial_cluster *c)
{
    for (size_t i = 0; i < c->count; i++)
        for (size_t k = 0; k < c->members[i].url_count; k++)
            buf_printf(out, "%s%s=%s", i + k == 0 ? "" : ",", c->members[i].name, c->members[i].urls[k]);
}

/* --- the list itself -------------------------------------------------------------------------------------------- */

static const struct initial_member *find_name(const struct initial_cluster *c, const char *name)
{
    for (size_t i = 0; i < c->count; i++)
        if (strcmp(c->members[i].name, name) == 0)
            return &c->members[i];
    return NULL;
}

static bool has_duplicate(const struct initial_cluster *c)
{
    for (size_t i = 0; i < c->count; i++)
        for (size_t k = 0; k < c->members[i].url_count; k++) {
            const char *url = c->members[i].urls[k];
            if (contains(c->members[i].urls, k, url))
                return true;
            for (size_t j = 0; j < i; j++)
                if (contains(c->members[j].urls, c->members[j].url_count, url))
                    return true;
        }
    return false;
}

err_t initial_cluster_check(const struct initial_cluster *c, const char *own_name, char *report, size_t size)
{
    struct buf text = {0};
    err_t err = ERR_CONFIG;

    if (find_name(c, own_name) == NULL) {
        snprintf(report, size, "couldn't find local name \"%s\" in the initial cluster configuration", own_name);
        return ERR_CONFIG;
    }
    if (c->count > RAFT_VOTERS_MAX) {
        snprintf(report, size, "--initial-cluster lists %zu members; the maximum is %d", c->count, RAFT_VOTERS_MAX);
        return ERR_CONFIG;
    }
    append_cluster(&text, c);
    if (has_duplicate(c))
        snprintf(report, size, "initial cluster %.*s has duplicate url", (int)text.len, (const char *)text.data);
    else if (!utf8_is_valid(buf_bytes(&text)))
        snprintf(report, size, "the names and URLs in --initial-cluster must be valid UTF-8");
    else
        err = OK;
    buf_deinit(&text);
    return err;
}

/* --- a new cluster ------------------------------------------------------------------------------------------------ */

static Etcdserverpb__Member *new_member(struct arena *arena, const struct initial_member *listed, const char *token)
{
    Etcdserverpb__Member *m = arena_alloc(arena, sizeof *m);
    const char **sorted = arena_alloc(arena, (listed->url_count + 1) * sizeof *sorted);

    etcdserverpb__member__init(m);
    memcpy(sorted, listed->urls, listed->url_count * sizeof *sorted);
    m->id = member_id_of(sorted, listed->url_count, token);
    m->name = (char *)(uintptr_t)listed->name;
    m->peerurls = (char **)(uintptr_t)sorted;
    m->n_peerurls = listed->url_count;
    return m;
}

static int by_id(const void *a, const void *b)
{
    uint64_t x = (*(const Etcdserverpb__Member *const *)a)->id, y = (*(const Etcdserverpb__Member *const *)b)->id;
    return (x > y) - (x < y);
}

err_t bootstrap_new(struct arena *arena, const struct initial_cluster *c, const char *own_name, char *report,
                    size_t size, struct bootstrap *out)
{
    struct bootstrap b = {.members = arena_alloc(arena, (c->count + 1) * sizeof *b.members), .member_count = c->count};
    uint64_t *ids = arena_alloc(arena, (c->count + 1) * sizeof *ids);
    err_t err = initial_cluster_check(c, own_name, report, size);

    if (err != OK)
        return err;
    for (size_t i = 0; i < c->count; i++) {
        b.members[i] = new_member(arena, &c->members[i], c->token);
        ids[i] = b.members[i]->id;
        if (strcmp(c->members[i].name, own_name) == 0)
            b.member_id = ids[i];
    }
    qsort(b.members, b.member_count, sizeof *b.members, by_id);
    b.cluster_id = cluster_id_of(ids, c->count);
    *out = b;
    return OK;
}

err_t bootstrap_check_unstarted(const struct bootstrap *b, const struct existing_cluster *there, char *report,
                                size_t size)
{
    for (size_t i = 0; i < there->count; i++) {
        const Etcdserverpb__Member *m = there->members[i];
        if (m->id != b->member_id || m->n_clienturls == 0)
            continue;
        snprintf(report, size, "member %llx has already been bootstrapped", (unsigned long long)m->id);
        return ERR_CONFIG;
    }
    return OK;
}

/* --- joining -------------------------------------------------------------------------------------------------------- */

static err_t refuse_unmatched(const Etcdserverpb__Member *m, char *report, size_t size)
{
    struct buf urls = {0};

    append_urls(&urls, (const char *const *)m->peerurls, m->n_peerurls);
    snprintf(report, size, "error validating peerURLs: PeerURLs: no match found for existing member (%llx, [%.*s])",
             (unsigned long long)m->id, (int)urls.len, urls.len == 0 ? "" : (const char *)urls.data);
    buf_deinit(&urls);
    return ERR_CONFIG;
}

/* Listed members by the order of those that are there; each is taken once. */
static err_t match_members(struct arena *arena, const struct initial_cluster *c, const struct existing_cluster *there,
                           const struct initial_member **matched, char *report, size_t size)
{
    bool *taken = arena_zalloc(arena, (c->count + 1) * sizeof *taken);

    for (size_t i = 0; i < there->count; i++) {
        size_t k = 0;
        while (k < c->count && (taken[k] || !same_urls(c, &c->members[k], there->members[i])))
            k++;
        if (k == c->count)
            return refuse_unmatched(there->members[i], report, size);
        taken[k] = true;
        matched[i] = &c->members[k];
    }
    return OK;
}

/* A published member has voted, perhaps: with its directory gone, its id must not come back. */
static err_t check_ours(const Etcdserverpb__Member *m, char *report, size_t size)
{
    if (m->name[0] == '\0' && m->n_clienturls == 0)
        return OK;
    snprintf(report, size,
             "member %llx of the cluster has been started before, but this data directory is empty: remove the member "
             "and add it again",
             (unsigned long long)m->id);
    return ERR_CONFIG;
}

err_t bootstrap_join(struct arena *arena, const struct initial_cluster *c, const char *own_name,
                     const struct existing_cluster *there, char *report, size_t size, struct bootstrap *out)
{
    struct bootstrap b = {.cluster_id = there->cluster_id, .member_count = there->count};
    const struct initial_member **matched = arena_alloc(arena, (there->count + 1) * sizeof *matched);
    err_t err = initial_cluster_check(c, own_name, report, size);

    if (err != OK)
        return err;
    if (there->count != c->count) {
        snprintf(report, size,
                 "error validating peerURLs: member count is unequal: the cluster has %zu members, --initial-cluster "
                 "names %zu",
                 there->count, c->count);
        return ERR_CONFIG;
    }
    err = match_members(arena, c, there, matched, report, size);
    if (err != OK)
        return err;
    b.members = arena_alloc(arena, (there->count + 1) * sizeof *b.members);
    for (size_t i = 0; i < there->count && err == OK; i++) {
        b.members[i] = there->members[i];
        if (strcmp(matched[i]->name, own_name) != 0)
            continue;
        b.member_id = b.members[i]->id;
        err = check_ours(b.members[i], report, size);
    }
    if (err != OK)
        return err;
    qsort(b.members, b.member_count, sizeof *b.members, by_id);
    *out = b;
    return OK;
}

err_t bootstrap_check_versions(const char *const *cluster_versions, size_t count, bool downgrading, char *report,
                               size_t size)
{
    unsigned own_major = 0, own_minor = 0, major, minor;
    bool answered = false, own = version_parse(ETCD_VERSION, &own_major, &own_minor);

    for (size_t i = 0; own && i < count; i++) {
        answered = answered || cluster_versions[i] != NULL;
        if (cluster_versions[i] == NULL || !version_parse(cluster_versions[i], &major, &minor))
            continue; /* no answer, or not decided */
        if (downgrading ? major == own_major && minor == own_minor + 1
                        : major == 3 && (major < own_major || minor <= own_minor))
            continue;
        snprintf(report, size,
                 "incompatible with current running cluster: the cluster version is %s, this member supports %s",
                 cluster_versions[i], ETCD_VERSION);
        return ERR_CONFIG;
    }
    if (answered)
        return OK;
    snprintf(report, size, "incompatible with current running cluster: no member reported its version");
    return ERR_CONFIG;
}

struct raft_log_snapshot bootstrap_restored(const struct bootstrap *b)
{
    struct raft_log_snapshot s = {.index = b->member_count + 1, .term = 1};

    for (size_t i = 0; i < b->member_count; i++)
        s.conf.voters[s.conf.voter_count++] = b->members[i]->id;
    return s;
}

/* --- entries ------------------------------------------------------------------------------------------------------------ */

static struct bytes encode_change(struct arena *arena, Raftpb__ConfChange__Type type, uint64_t id,
                                  const struct buf *context)
{
    Raftpb__ConfChange change = RAFTPB__CONF_CHANGE__INIT;
    struct buf out = {0};
    struct bytes copy;

    change.type = type;
    change.node_id = id;
    change.context = pb_binary(buf_bytes(context));
    conf_change_encode(&change, &out);
    copy = arena_copy(arena, buf_bytes(&out));
    buf_deinit(&out);
    return copy;
}

struct bytes bootstrap_entry(struct arena *arena, const Etcdserverpb__Member *m)
{
    struct buf json = {0};
    struct bytes out;

    member_json_encode(m, -1, &json);
    out = encode_change(arena, RAFTPB__CONF_CHANGE__TYPE__ADD_NODE, m->id, &json);
    buf_deinit(&json);
    return out;
}

struct bytes bootstrap_removal(struct arena *arena, uint64_t id)
{
    return encode_change(arena, RAFTPB__CONF_CHANGE__TYPE__REMOVE_NODE, id, &(struct buf){0});
}

bool bootstrap_is_forced_removal(const Raftpb__ConfChange *change)
{
    return change->type == RAFTPB__CONF_CHANGE__TYPE__REMOVE_NODE && change->id == 0;
}

struct bytes bootstrap_promotion(struct arena *arena, uint64_t id)
{
    struct buf json = {0};
    struct bytes out;

    member_json_encode_promote(id, &json);
    out = encode_change(arena, RAFTPB__CONF_CHANGE__TYPE__ADD_NODE, id, &json);
    buf_deinit(&json);
    return out;
}
