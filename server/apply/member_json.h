/* member_json -- members as JSON: the context of etcd's configuration entries, and the answer of /members.
 *
 *   add       {"id":N,"peerURLs":["..",..],"isLearner":true?,"name":".."?,"clientURLs":[..]?}
 *   promote   {"id":N,"peerURLs":null,"isPromote":true}
 *   remove    nothing, or MEMBER_JSON_REPLACED if --auto-join replaces the member; etcd does not look at that
 *   /members  [member, ..], each with "incarnation":"<16 hex digits>" where it is known; etcd does not look at that
 */
#ifndef ORLOP_SERVER_APPLY_MEMBER_JSON_H
#define ORLOP_SERVER_APPLY_MEMBER_JSON_H

#include "proto/pb.h"
#include "server/apply/applier.h"
#include "server/apply/incarnations.h"

#define MEMBER_JSON_REPLACED "{\"replaced\":true}"

struct member_context {
    Etcdserverpb__Member *member; /* in the arena */
    bool is_promote;
    int64_t max_learners; /* our own field: the proposer's limit; -1: not given */
};

/* false: it is not such JSON. */
bool member_json_decode(struct arena *arena, struct bytes json, struct member_context *out);
/* The same fields without "id", which is 0 in the result; NULL: it is not such JSON. */
Etcdserverpb__Member *member_json_fields_decode(struct arena *arena, struct bytes json);
/* What a member publishes, {"name":"..","clientURLs":[..]}, in the arena; NULL: it is not such JSON. */
Internalpb__Attributes *member_json_attributes_decode(struct arena *arena, struct bytes json);
/* The array of /members, with its ids; in the arena. */
bool member_json_list_decode(struct arena *arena, struct bytes json, Etcdserverpb__Member ***out, size_t *count);
/* What the same array says of them, in the same order; 0: nothing. */
const uint64_t *member_json_incarnations(struct arena *arena, struct bytes json, size_t count);

/* max_learners < 0: leave it out. */
void member_json_encode(const Etcdserverpb__Member *m, int64_t max_learners, struct buf *out);
void member_json_encode_promote(uint64_t id, struct buf *out);
/* `met`: whom this member has met, for those whose incarnation nobody has published yet; NULL: leave them out. */
void member_json_list_encode(const struct cluster_info *c, const struct incarnations *met, struct buf *out);

#endif
