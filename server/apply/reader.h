/* reader -- one state of the key space to read from: a view (reads), or the open transaction of an apply. */
#ifndef ORLOP_SERVER_APPLY_READER_H
#define ORLOP_SERVER_APPLY_READER_H

#include "base/status.h"
#include "proto/pb.h"
#include "proto/wire.h"
#include "storage/kv/kv_store.h"

struct reader {
    /* Exactly one of these is set; borrowed. */
    struct kv_view *view;
    struct kv_txn *txn;
    /* Bytes that scans of the view may still read, on a thread that must not block. ERR_BUSY when it is used up. NULL: no limit. */
    int64_t *scan_budget;
};

int64_t reader_revision(const struct reader *r);
int64_t reader_compact_rev(const struct reader *r);
/* `value` false: it may be left empty. */
MUST_CHECK err_t reader_get(const struct reader *r, struct bytes key, bool value, struct arena *arena,
                            struct kv_pair *out);
/* As kv_txn_visit(). */
MUST_CHECK err_t reader_visit(const struct reader *r, struct kv_range range, int64_t rev, struct kv_visit v,
                              int64_t *count);
struct kv_values reader_values(const struct reader *r);

struct kv_range range_of(ProtobufCBinaryData key, ProtobufCBinaryData end);
struct wire_kv wire_of_pair(const struct kv_pair *p);

#endif
