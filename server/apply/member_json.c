#include "server/apply/member_json.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/json/read.h"
#include "base/json/scan.h"
#include "base/json/write.h"
#include "base/utf8.h"

enum { MEMBERS_MAX = 1000 }; /* of one array; far above what a cluster holds */

/* Up to the first zero byte. NULL: it is not a string. */
static char *copy_string(struct arena *arena, const struct json_object *value)
{
    const struct bytes text = json_as_bytes(value);

    return text.data == NULL ? NULL : memcpy(arena_alloc(arena, text.len + 1), text.data, text.len + 1);
}

static void copy_strings(struct arena *arena, const struct json_object *list, char ***out, size_t *count)
{
    if (!json_is_array(list))
        return;
    *out = arena_alloc(arena, (json_count(list) + 1) * sizeof **out);
    *count = 0;
    for (size_t i = 0; i < json_count(list); i++) {
        (*out)[*count] = copy_string(arena, json_at(list, i));
        *count += (*out)[*count] != NULL;
    }
}

/* At any depth. Earlier releases refuse a member with a second "id", and all members must decide alike. */
static size_t count_ids(struct bytes json)
{
    struct json_scanner s;
    struct json_token t;
    size_t count = 0;

    json_scan_init(&s, json);
    while (json_scan_next(&s, &t))
        count += t.kind == JSON_NAME && bytes_eq(t.text, BYTES_LIT("id"));
    json_scan_deinit(&s);
    return count;
}

static bool all_are_utf8(char *const *const texts, const size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (!utf8_is_valid(bytes_str(texts[i])))
            return false;
    return true;
}

/* NULL: a text is not UTF-8, so a row with it could not be read. */
static Etcdserverpb__Member *member_of(struct arena *arena, const struct json_object *object, uint64_t id)
{
    Etcdserverpb__Member *m = arena_alloc(arena, sizeof *m);
    char *name = copy_string(arena, json_get(object, "name"));

    etcdserverpb__member__init(m);
    m->id = id;
    copy_strings(arena, json_get(object, "peerURLs"), &m->peerurls, &m->n_peerurls);
    copy_strings(arena, json_get(object, "clientURLs"), &m->clienturls, &m->n_clienturls);
    if (name != NULL)
        m->name = name;
    m->islearner = json_is_true(json_get(object, "isLearner"));
    return all_are_utf8(&m->name, 1) && all_are_utf8(m->peerurls, m->n_peerurls) &&
                   all_are_utf8(m->clienturls, m->n_clienturls)
               ? m
               : NULL;
}

bool member_json_decode(struct arena *arena, struct bytes json, struct member_context *out)
{
    struct json_object *root = json_read(json);
    int64_t limit;
    uint64_t id;
    bool ok = json_as_uint(json_get(root, "id"), &id) && count_ids(json) == 1;

    if (ok) {
        out->member = member_of(arena, root, id);
        out->is_promote = json_is_true(json_get(root, "isPromote"));
        out->max_learners = json_as_int(json_get(root, "maxLearners"), &limit) && limit >= 0 ? limit : -1;
        ok = out->member != NULL;
    }
    json_read_free(root);
    return ok;
}

Etcdserverpb__Member *member_json_fields_decode(struct arena *arena, struct bytes json)
{
    struct json_object *root = json_read(json);
    Etcdserverpb__Member *m = json_is_object(root) ? member_of(arena, root, 0) : NULL;

    json_read_free(root);
    return m;
}

Internalpb__Attributes *member_json_attributes_decode(struct arena *arena, struct bytes json)
{
    const Etcdserverpb__Member *m = member_json_fields_decode(arena, json);
    Internalpb__Attributes *out = NULL;

    if (m != NULL) {
        out = arena_alloc(arena, sizeof *out);
        internalpb__attributes__init(out);
        out->name = m->name;
        out->client_urls = m->clienturls;
        out->n_client_urls = m->n_clienturls;
    }
    return out;
}

bool member_json_list_decode(struct arena *arena, struct bytes json, Etcdserverpb__Member ***out, size_t *count)
{
    struct json_object *root = json_read(json);
    bool ok = json_is_array(root) && json_count(root) <= MEMBERS_MAX && count_ids(json) == json_count(root);
    Etcdserverpb__Member **list = ok ? arena_alloc(arena, (json_count(root) + 1) * sizeof *list) : NULL;
    size_t n = 0;

    for (; ok && n < json_count(root); n++) {
        const struct json_object *item = json_at(root, n);
        uint64_t id;

        list[n] = json_as_uint(json_get(item, "id"), &id) ? member_of(arena, item, id) : NULL;
        ok = list[n] != NULL;
    }
    json_read_free(root);
    if (!ok)
        return false;
    *out = list;
    *count = n;
    return true;
}

const uint64_t *member_json_incarnations(struct arena *arena, struct bytes json, size_t count)
{
    struct json_object *root = json_read(json);
    uint64_t *out = arena_zalloc(arena, (count + 1) * sizeof *out);

    for (size_t i = 0; i < count; i++) {
        const char *text = json_as_text(json_get(json_at(root, i), "incarnation"));
        if (text != NULL && sscanf(text, "%16" SCNx64, &out[i]) != 1)
            out[i] = 0;
    }
    json_read_free(root);
    return out;
}

static void write_fields(const Etcdserverpb__Member *m, struct buf *out)
{
    json_write_uint(out, "id", m->id);
    json_write_texts(out, "peerURLs", m->peerurls, m->n_peerurls);
    if (m->islearner)
        json_write_bool(out, "isLearner", true);
    if (m->name != NULL && m->name[0] != '\0')
        json_write_text(out, "name", m->name);
    if (m->n_clienturls > 0)
        json_write_texts(out, "clientURLs", m->clienturls, m->n_clienturls);
}

void member_json_encode(const Etcdserverpb__Member *m, int64_t max_learners, struct buf *out)
{
    json_begin_object(out, NULL);
    write_fields(m, out);
    if (max_learners >= 0)
        json_write_int(out, "maxLearners", max_learners < RAFT_LEARNERS_MAX ? max_learners : RAFT_LEARNERS_MAX);
    json_end_object(out);
}

void member_json_encode_promote(uint64_t id, struct buf *out)
{
    json_begin_object(out, NULL);
    json_write_uint(out, "id", id);
    json_write_null(out, "peerURLs");
    json_write_bool(out, "isPromote", true);
    json_end_object(out);
}

void member_json_list_encode(const struct cluster_info *c, const struct incarnations *met, struct buf *out)
{
    json_begin_array(out, NULL);
    for (size_t i = 0; i < c->member_count; i++) {
        const struct member_info *info = &c->members[i];
        Etcdserverpb__Member m = ETCDSERVERPB__MEMBER__INIT;
        uint64_t incarnation = info->incarnation;

        if (incarnation == 0 && met != NULL)
            incarnation = incarnations_get(met, info->id);
        m.id = info->id;
        m.name = info->name;
        m.peerurls = info->peer_urls;
        m.n_peerurls = info->peer_url_count;
        m.clienturls = info->client_urls;
        m.n_clienturls = info->client_url_count;
        m.islearner = info->is_learner;
        json_begin_object(out, NULL);
        write_fields(&m, out);
        if (incarnation != 0) {
            char text[17];

            snprintf(text, sizeof text, "%016" PRIx64, incarnation);
            json_write_text(out, "incarnation", text);
        }
        json_end_object(out);
    }
    json_end_array(out);
}
