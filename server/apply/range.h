/* range -- one Range request against one state: select, filter, sort, cut, strip (docs/etcd/behaviour.md 1.1). */
#ifndef ORLOP_SERVER_APPLY_RANGE_H
#define ORLOP_SERVER_APPLY_RANGE_H

#include "server/apply/reader.h"

/* Key and sort option, as every Range is checked before anything runs. */
enum status range_validate(const Etcdserverpb__RangeRequest *q);
bool range_has_filter(const Etcdserverpb__RangeRequest *q);
bool range_is_default_order(const Etcdserverpb__RangeRequest *q);
bool range_is_plain(const Etcdserverpb__RangeRequest *q); /* in key order, without a filter; or only counted */
bool range_reads_values(const Etcdserverpb__RangeRequest *q);

struct range_result {
    struct kv_pairs pairs; /* in the arena, stripped as keys_only asks; values may be left out (kv_values_load()) */
    int64_t count;
    bool more;
};
/* bytes_max caps the selected pairs plus what `arena` holds already (ERR_TOO_LARGE, as a status); 0 = no cap. */
MUST_CHECK err_t range_select(const struct reader *r, const Etcdserverpb__RangeRequest *q, size_t bytes_max,
                              struct arena *arena, struct range_result *out);
/* Reads the values that were left out into the arena, under the same cap. */
MUST_CHECK err_t range_load_values(const struct reader *r, struct kv_pairs *pairs, size_t bytes_max,
                                   struct arena *arena);

/* The pieces of an encoded answer: a pair as keys_only wants it, and the fields behind the pairs. */
enum { RANGE_TAG_KVS = 2 << 3 | 2 };
struct wire_kv range_wire_kv(const Etcdserverpb__RangeRequest *q, const struct kv_pair *p);
size_t range_kv_bytes(const struct wire_kv *kv, size_t omitted_len); /* with its tag, once the value is there */
size_t range_ends_bytes(const struct wire_header *header, bool more, int64_t count); /* all but the pairs */
void range_append_end(struct buf *out, bool more, int64_t count);
/* The whole answer to a request for a single key, the everyday get; appended. Not there is an answer, too. */
MUST_CHECK err_t range_get(struct kv_view *view, const struct wire_header *header, const Etcdserverpb__RangeRequest *q,
                           struct arena *arena, struct buf *out);

#endif
