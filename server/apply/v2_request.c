#include "server/apply/v2_request.h"

#include <stdio.h>

#include "proto/wire.h"
#include "server/apply/member_json.h"

bool v2_request_read(struct bytes data, struct v2_request *out)
{
    struct wire_field f;
    const char *why;

    *out = (struct v2_request){0};
    while (data.len > 0) {
        if (wire_read_field(&data, &f, &why) != OK)
            return false;
        if (f.number == 1 && f.kind == WIRE_VARINT)
            out->id = f.value;
        else if (f.number == 2 && f.kind == WIRE_BYTES)
            out->method = f.bytes;
        else if (f.number == 3 && f.kind == WIRE_BYTES)
            out->path = f.bytes;
        else if (f.number == 4 && f.kind == WIRE_BYTES)
            out->value = f.bytes;
    }
    return true;
}

/* Parses the member ID from /0/members/<id>/attributes. */
static bool member_of_path(struct bytes path, uint64_t *id)
{
    char text[64], again[64];
    unsigned long long parsed;

    if (!bytes_to_str(path, text, sizeof text) || sscanf(text, "/0/members/%16llx/", &parsed) != 1)
        return false;
    snprintf(again, sizeof again, "/0/members/%llx/attributes", parsed);
    *id = parsed;
    return strcmp(text, again) == 0;
}

static Internalpb__ClusterMemberAttrSetRequest *attributes(struct arena *arena, uint64_t member, struct bytes json)
{
    Internalpb__ClusterMemberAttrSetRequest *q = arena_alloc(arena, sizeof *q);

    internalpb__cluster_member_attr_set_request__init(q);
    q->member_id = member;
    q->member_attributes = member_json_attributes_decode(arena, json);
    return q->member_attributes == NULL ? NULL : q;
}

static Internalpb__ClusterVersionSetRequest *version(struct arena *arena, struct bytes value)
{
    Internalpb__ClusterVersionSetRequest *q = arena_alloc(arena, sizeof *q);

    internalpb__cluster_version_set_request__init(q);
    q->ver = arena_alloc(arena, value.len + 1);
    return bytes_to_str(value, q->ver, value.len + 1) ? q : NULL;
}

Internalpb__InternalRaftRequest *v2_request_decode(struct arena *arena, struct bytes data)
{
    Internalpb__InternalRaftRequest *q = arena_alloc(arena, sizeof *q);
    struct v2_request v2;
    uint64_t member;

    internalpb__internal_raft_request__init(q);
    if (!v2_request_read(data, &v2) || !bytes_eq(v2.method, BYTES_LIT("PUT")))
        return NULL;
    q->id = v2.id;
    if (bytes_eq(v2.path, BYTES_LIT("/0/version")))
        q->cluster_version_set = version(arena, v2.value);
    else if (member_of_path(v2.path, &member))
        q->cluster_member_attr_set = attributes(arena, member, v2.value);
    return q->cluster_version_set != NULL || q->cluster_member_attr_set != NULL ? q : NULL;
}
