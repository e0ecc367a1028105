#include "server/apply/member_json.h"

#include <cjson/cJSON.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/utf8.h"

enum { MEMBERS_MAX = 1000 }; /* of one array; far above what a cluster holds */

static char *copy_string(struct arena *arena, const char *s)
{
    size_t size = strlen(s) + 1;
    return memcpy(arena_alloc(arena, size), s, size);
}

static void copy_strings(struct arena *arena, const cJSON *list, char ***out, size_t *count)
{
    const cJSON *item;
    size_t n = 0;

    if (!cJSON_IsArray(list))
        return;
    *out = arena_alloc(arena, ((size_t)cJSON_GetArraySize(list) + 1) * sizeof **out);
    cJSON_ArrayForEach(item, list) if (cJSON_IsString(item))(*out)[n++] = copy_string(arena, item->valuestring);
    *count = n;
}

/* cJSON keeps numbers as doubles, which lose the low bits of an id: read the digits from the text instead. Inside a string the
 * quotes would be escaped, so `"id":` is always a field. Moves *json behind what it read. */
static bool next_id(struct bytes *json, uint64_t *id)
{
    static const char field[] = "\"id\":";
    const uint8_t *end = json->data + json->len;
    const uint8_t *at = json->len == 0 ? NULL : memmem(json->data, json->len, field, sizeof field - 1);
    const uint8_t *first;
    uint64_t v = 0;

    if (at == NULL)
        return false;
    at += sizeof field - 1;
    while (at < end && *at == ' ')
        at++;
    for (first = at; at < end && *at >= '0' && *at <= '9'; at++)
        if (__builtin_mul_overflow(v, 10, &v) || __builtin_add_overflow(v, (uint64_t)(*at - '0'), &v))
            return false;
    *json = bytes_of(at, (size_t)(end - at));
    *id = v;
    return at > first;
}

static bool all_are_utf8(char *const *const texts, const size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (!utf8_is_valid(bytes_str(texts[i])))
            return false;
    return true;
}

/* NULL: a text is no UTF-8. cJSON takes that, but a row with it could not be read. */
static Etcdserverpb__Member *member_of(struct arena *arena, const cJSON *object, uint64_t id)
{
    Etcdserverpb__Member *m = arena_alloc(arena, sizeof *m);
    const cJSON *name = cJSON_GetObjectItemCaseSensitive(object, "name");

    etcdserverpb__member__init(m);
    m->id = id;
    copy_strings(arena, cJSON_GetObjectItemCaseSensitive(object, "peerURLs"), &m->peerurls, &m->n_peerurls);
    copy_strings(arena, cJSON_GetObjectItemCaseSensitive(object, "clientURLs"), &m->clienturls, &m->n_clienturls);
    if (cJSON_IsString(name))
        m->name = copy_string(arena, name->valuestring);
    m->islearner = cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(object, "isLearner"));
    return all_are_utf8(&m->name, 1) && all_are_utf8(m->peerurls, m->n_peerurls) &&
                   all_are_utf8(m->clienturls, m->n_clienturls)
               ? m
               : NULL;
}

bool member_json_decode(struct arena *arena, struct bytes json, struct member_context *out)
{
    cJSON *root = json.len == 0 ? NULL : cJSON_ParseWithLength((const char *)json.data, json.len);
    const cJSON *limit;
    uint64_t id;
    bool ok = cJSON_IsObject(root) && next_id(&json, &id) && !next_id(&json, &(uint64_t){0});

    if (ok) {
        limit = cJSON_GetObjectItemCaseSensitive(root, "maxLearners");
        out->member = member_of(arena, root, id);
        out->is_promote = cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(root, "isPromote"));
        out->max_learners = cJSON_IsNumber(limit) && limit->valueint >= 0 ? limit->valueint : -1;
        ok = out->member != NULL;
    }
    cJSON_Delete(root);
    return ok;
}

Internalpb__Attributes *member_json_attributes_decode(struct arena *arena, struct bytes json)
{
    cJSON *root = json.len == 0 ? NULL : cJSON_ParseWithLength((const char *)json.data, json.len);
    const Etcdserverpb__Member *m = cJSON_IsObject(root) ? member_of(arena, root, 0) : NULL;
    Internalpb__Attributes *out = NULL;

    if (m != NULL) {
        out = arena_alloc(arena, sizeof *out);
        internalpb__attributes__init(out);
        out->name = m->name;
        out->client_urls = m->clienturls;
        out->n_client_urls = m->n_clienturls;
    }
    cJSON_Delete(root);
    return out;
}

bool member_json_list_decode(struct arena *arena, struct bytes json, Etcdserverpb__Member ***out, size_t *count)
{
    cJSON *root = json.len == 0 ? NULL : cJSON_ParseWithLength((const char *)json.data, json.len);
    bool ok = cJSON_IsArray(root) && cJSON_GetArraySize(root) <= MEMBERS_MAX;
    Etcdserverpb__Member **list = ok ? arena_alloc(arena, ((size_t)cJSON_GetArraySize(root) + 1) * sizeof *list) : NULL;
    const cJSON *item = NULL;
    size_t n = 0;

    for (item = ok ? root->child : NULL; item != NULL && ok; item = item->next) {
        uint64_t id;
        list[n] = cJSON_IsObject(item) && next_id(&json, &id) ? member_of(arena, item, id) : NULL;
        ok = list[n++] != NULL;
    }
    ok = ok && !next_id(&json, &(uint64_t){0}); /* one for each, or they may not be the right ones */
    cJSON_Delete(root);
    if (!ok)
        return false;
    *out = list;
    *count = n;
    return true;
}

const uint64_t *member_json_incarnations(struct arena *arena, struct bytes json, size_t count)
{
    cJSON *root = json.len == 0 ? NULL : cJSON_ParseWithLength((const char *)json.data, json.len);
    uint64_t *out = arena_zalloc(arena, (count + 1) * sizeof *out);
    const cJSON *item = root == NULL ? NULL : root->child;

    for (size_t i = 0; i < count && item != NULL; i++, item = item->next) {
        const char *text = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(item, "incarnation"));
        if (text != NULL && sscanf(text, "%16" SCNx64, &out[i]) != 1)
            out[i] = 0;
    }
    cJSON_Delete(root);
    return out;
}

static void append_string(struct buf *out, const char *s)
{
    cJSON *item = cJSON_CreateString(s);
    char *text = cJSON_PrintUnformatted(item);

    buf_append_str(out, text);
    cJSON_free(text);
    cJSON_Delete(item);
}

static void append_strings(struct buf *out, const char *field, char *const *items, size_t count)
{
    buf_printf(out, ",\"%s\":[", field);
    for (size_t i = 0; i < count; i++) {
        if (i > 0)
            buf_append_byte(out, ',');
        append_string(out, items[i]);
    }
    buf_append_byte(out, ']');
}

void member_json_encode(const Etcdserverpb__Member *m, int64_t max_learners, struct buf *out)
{
    buf_printf(out, "{\"id\":%llu", (unsigned long long)m->id);
    append_strings(out, "peerURLs", m->peerurls, m->n_peerurls);
    if (m->islearner)
        buf_append_str(out, ",\"isLearner\":true");
    if (m->name != NULL && m->name[0] != '\0') {
        buf_append_str(out, ",\"name\":");
        append_string(out, m->name);
    }
    if (m->n_clienturls > 0)
        append_strings(out, "clientURLs", m->clienturls, m->n_clienturls);
    if (max_learners >= 0)
        buf_printf(out, ",\"maxLearners\":%lld",
                   (long long)(max_learners < RAFT_LEARNERS_MAX ? max_learners : RAFT_LEARNERS_MAX));
    buf_append_byte(out, '}');
}

void member_json_encode_promote(uint64_t id, struct buf *out)
{
    buf_printf(out, "{\"id\":%llu,\"peerURLs\":null,\"isPromote\":true}", (unsigned long long)id);
}

void member_json_list_encode(const struct cluster_info *c, const struct incarnations *met, struct buf *out)
{
    buf_append_byte(out, '[');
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
        if (i > 0)
            buf_append_byte(out, ',');
        member_json_encode(&m, -1, out);
        if (incarnation != 0) {
            out->len--; /* the brace */
            buf_printf(out, ",\"incarnation\":\"%016" PRIx64 "\"}", incarnation);
        }
    }
    buf_append_byte(out, ']');
}
