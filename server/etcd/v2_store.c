#include "server/etcd/v2_store.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/crc32c.h"
#include "base/json/read.h"
#include "base/mem.h"
#include "proto/wire.h"
#include "server/apply/member_json.h"
#include "server/apply/v2_request.h"

void v2_store_deinit(struct v2_store *s)
{
    arena_deinit(&s->arena);
    mem_free(s->membership.members);
    mem_free(s->membership.removed);
    *s = (struct v2_store){0};
}

/* --- the membership --- */

static Etcdserverpb__Member *find_member(const struct etcd_membership *all, uint64_t id)
{
    for (size_t i = 0; i < all->member_count; i++)
        if (all->members[i].id == id)
            return &all->members[i];
    return NULL;
}

static bool has_id(const uint64_t *ids, size_t count, uint64_t id)
{
    for (size_t i = 0; i < count; i++)
        if (ids[i] == id)
            return true;
    return false;
}

static void add_member(struct etcd_membership *all, const Etcdserverpb__Member *m)
{
    all->members = mem_realloc_array(all->members, all->member_count + 1, sizeof *all->members);
    all->members[all->member_count++] = *m;
}

static void add_removed(struct etcd_membership *all, uint64_t id)
{
    all->removed = mem_realloc_array(all->removed, all->removed_count + 1, sizeof *all->removed);
    all->removed[all->removed_count++] = id;
}

static void set_attributes(Etcdserverpb__Member *m, const Internalpb__Attributes *with)
{
    m->name = with->name;
    m->clienturls = with->client_urls;
    m->n_clienturls = with->n_client_urls;
}

/* --- clients' data --- */

static bool starts_with(struct bytes text, const char *prefix)
{
    return text.len >= strlen(prefix) && memcmp(text.data, prefix, strlen(prefix)) == 0;
}

/* Keys are below /1, users below /2. */
static void note_client_path(struct v2_store *s, struct bytes path)
{
    const size_t root = strlen("/1");
    size_t len = 0;

    if (s->client_key[0] != '\0' || (!starts_with(path, "/1/") && !starts_with(path, "/2/users/")))
        return;
    for (size_t i = root; i < path.len && len + 1 < sizeof s->client_key; i++)
        s->client_key[len++] = path.data[i] >= ' ' && path.data[i] <= '~' ? (char)path.data[i] : '?';
    s->client_key[len] = '\0';
}

static bool read_v2_request(const struct raft_log_entry *e, struct v2_request *out)
{
    static const char *const methods[] = {"PUT", "POST", "DELETE", "QGET", "SYNC"};

    if (e->type != RAFT_ENTRY_NORMAL || !v2_request_read(e->data, out))
        return false;
    for (size_t i = 0; i < ARRAY_LEN(methods); i++)
        if (bytes_eq(out->method, bytes_str(methods[i])))
            return true;
    return false;
}

bool v2_store_is_client_request(const struct raft_log_entry *e)
{
    struct v2_request q;

    return read_v2_request(e, &q) && !starts_with(q.path, "/0/");
}

void v2_store_note_client_write(struct v2_store *s, const struct raft_log_entry *e)
{
    struct v2_request q;

    if (read_v2_request(e, &q) && (bytes_eq(q.method, BYTES_LIT("PUT")) || bytes_eq(q.method, BYTES_LIT("POST"))))
        note_client_path(s, q.path);
}

/* --- the .snap file --- */

static bool find_field(struct bytes message, uint64_t number, struct wire_field *out)
{
    const char *why;

    while (message.len > 0 && wire_read_field(&message, out, &why) == OK)
        if (out->number == number)
            return true;
    return false;
}

/* snappb.Snapshot { crc=1, data=2 raftpb.Snapshot { data=1 } }. NULL: it is corrupt. */
static struct json_object *parse_snap_file(struct bytes file)
{
    struct wire_field crc, snapshot, json;

    if (!find_field(file, 1, &crc) || crc.kind != WIRE_VARINT || !find_field(file, 2, &snapshot) ||
        snapshot.kind != WIRE_BYTES || crc32c_update(0, snapshot.bytes.data, snapshot.bytes.len) != crc.value ||
        !find_field(snapshot.bytes, 1, &json) || json.kind != WIRE_BYTES)
        return NULL;
    return json_read_large(json.bytes);
}

static const struct json_object *children_of(const struct json_object *node)
{
    return json_get(node, "Children");
}

static const struct json_object *child_of(const struct json_object *node, const char *name)
{
    return json_get(children_of(node), name);
}

static const char *text_of(const struct json_object *node, const char *field)
{
    const char *text = json_as_text(json_get(node, field));

    return text != NULL ? text : "";
}

/* The node's name is the id. 0: it is none. */
static uint64_t id_of(const struct json_member *node)
{
    const size_t len = strlen(node->name);

    return len <= 16 && strspn(node->name, "0123456789abcdef") == len ? strtoull(node->name, NULL, 16) : 0;
}

static bool load_member(struct v2_store *s, const struct json_member *node)
{
    const char *raft = text_of(child_of(node->value, "raftAttributes"), "Value");
    const char *published = text_of(child_of(node->value, "attributes"), "Value");
    const Internalpb__Attributes *attributes = member_json_attributes_decode(&s->arena, bytes_str(published));
    Etcdserverpb__Member *m = member_json_fields_decode(&s->arena, bytes_str(raft));

    if (m == NULL || id_of(node) == 0 || find_member(&s->membership, id_of(node)) != NULL)
        return false;
    m->id = id_of(node);
    if (attributes != NULL)
        set_attributes(m, attributes);
    add_member(&s->membership, m);
    return true;
}

static bool load_tree(struct v2_store *s, const struct json_object *root)
{
    const struct json_object *cluster = child_of(root, "0");
    const struct json_object *members = children_of(child_of(cluster, "members"));
    const struct json_object *removed = children_of(child_of(cluster, "removed_members"));
    const struct json_object *of_clients[] = {children_of(child_of(root, "1")),
                                              children_of(child_of(child_of(root, "2"), "users"))};

    for (struct json_member node = {0}; json_next_member(members, &node);)
        if (!load_member(s, &node))
            return false;
    for (struct json_member node = {0}; json_next_member(removed, &node);) {
        if (id_of(&node) == 0)
            return false;
        add_removed(&s->membership, id_of(&node));
    }
    for (size_t i = 0; i < ARRAY_LEN(of_clients); i++) {
        struct json_member first = {0};

        if (json_next_member(of_clients[i], &first))
            note_client_path(s, json_as_bytes(json_get(first.value, "Path")));
    }
    return s->membership.member_count > 0;
}

static bool follow_conf(struct etcd_membership *all, const struct raft_conf *conf)
{
    if (conf->voter_count == 0)
        return true; /* the WAL record was written by etcd 3.4, which left the configuration out */
    for (size_t i = 0; i < all->member_count; i++) {
        Etcdserverpb__Member *m = &all->members[i];

        m->islearner = has_id(conf->learners, conf->learner_count, m->id);
        if (!m->islearner && !has_id(conf->voters, conf->voter_count, m->id))
            return false;
    }
    return all->member_count == conf->voter_count + conf->learner_count;
}

err_t v2_store_load(struct v2_store *s, struct bytes snap_file, const struct raft_conf *conf)
{
    struct json_object *json = parse_snap_file(snap_file);
    const bool ok = load_tree(s, json_get(json, "Root")) && follow_conf(&s->membership, conf);

    json_read_free(json);
    return ok ? OK : ERR_CORRUPT;
}

/* --- WAL entries --- */

static bool shares_url(const Etcdserverpb__Member *a, const Etcdserverpb__Member *b)
{
    for (size_t i = 0; i < a->n_peerurls; i++)
        for (size_t k = 0; k < b->n_peerurls; k++)
            if (strcmp(a->peerurls[i], b->peerurls[k]) == 0)
                return true;
    return false;
}

static bool url_is_taken(const struct etcd_membership *all, const Etcdserverpb__Member *m)
{
    for (size_t i = 0; i < all->member_count; i++)
        if (all->members[i].id != m->id && shares_url(&all->members[i], m))
            return true;
    return false;
}

static bool has_learner(const struct etcd_membership *all)
{
    for (size_t i = 0; i < all->member_count; i++)
        if (all->members[i].islearner)
            return true;
    return false;
}

static void remove_member(struct etcd_membership *all, uint64_t id)
{
    Etcdserverpb__Member *m = find_member(all, id);

    if (m == NULL)
        return;
    *m = all->members[--all->member_count];
    add_removed(all, id);
}

static void change_member(struct etcd_membership *all, const Raftpb__ConfChange *change, const struct member_context *c,
                          v2_store_listed_fn *listed, void *ctx)
{
    Etcdserverpb__Member *m = find_member(all, change->node_id);

    if (change->type == RAFTPB__CONF_CHANGE__TYPE__UPDATE_NODE) {
        if (m != NULL && !url_is_taken(all, c->member)) {
            m->peerurls = c->member->peerurls;
            m->n_peerurls = c->member->n_peerurls;
        }
    } else if (c->is_promote) {
        if (m != NULL)
            m->islearner = false;
    } else if (m == NULL && !has_id(all->removed, all->removed_count, change->node_id) &&
               !url_is_taken(all, c->member)) {
        c->member->islearner = change->type == RAFTPB__CONF_CHANGE__TYPE__ADD_LEARNER_NODE;
        if (!c->member->islearner || !has_learner(all) || listed(ctx, change->node_id))
            add_member(all, c->member);
    }
}

static err_t apply_conf_change(struct v2_store *s, struct bytes data, v2_store_listed_fn *listed, void *ctx)
{
    const Raftpb__ConfChange *change =
        (Raftpb__ConfChange *)pb_decode(&raftpb__conf_change__descriptor, &s->arena, data);
    struct member_context context;

    if (change == NULL || (unsigned)change->type > RAFTPB__CONF_CHANGE__TYPE__ADD_LEARNER_NODE)
        return ERR_CORRUPT;
    if (change->type == RAFTPB__CONF_CHANGE__TYPE__REMOVE_NODE) {
        remove_member(&s->membership, change->node_id);
        return OK;
    }
    if (!member_json_decode(&s->arena, pb_bytes(change->context), &context) || context.member->id != change->node_id)
        return ERR_CORRUPT;
    change_member(&s->membership, change, &context, listed, ctx);
    return OK;
}

/* NULL: the entry does not publish a member's name and client URLs. */
static const Internalpb__ClusterMemberAttrSetRequest *published_by(struct arena *arena, const struct raft_log_entry *e)
{
    const Internalpb__InternalRaftRequest *q;
    struct v2_request v2;

    if (e->type != RAFT_ENTRY_NORMAL)
        return NULL;
    if (read_v2_request(e, &v2))
        q = v2_request_decode(arena, e->data);
    else
        q = (Internalpb__InternalRaftRequest *)pb_decode(&internalpb__internal_raft_request__descriptor, arena,
                                                         e->data);
    return q == NULL ? NULL : q->cluster_member_attr_set;
}

bool v2_store_concerns(const struct raft_log_entry *e)
{
    struct arena arena = {0};
    const bool concerns = e->type == RAFT_ENTRY_CONF_CHANGE || published_by(&arena, e) != NULL;

    arena_deinit(&arena);
    return concerns;
}

err_t v2_store_apply(struct v2_store *s, const struct raft_log_entry *e, v2_store_listed_fn *listed, void *ctx)
{
    const Internalpb__ClusterMemberAttrSetRequest *q = published_by(&s->arena, e);
    Etcdserverpb__Member *m = q == NULL ? NULL : find_member(&s->membership, q->member_id);

    if (m != NULL && q->member_attributes != NULL)
        set_attributes(m, q->member_attributes);
    return e->type == RAFT_ENTRY_CONF_CHANGE ? apply_conf_change(s, e->data, listed, ctx) : OK;
}
