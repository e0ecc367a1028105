/* offline_run -- a change of a store that no log entry stands for, while its member is being built. */
#ifndef ORLOP_SERVER_BUILDER_OFFLINE_RUN_H
#define ORLOP_SERVER_BUILDER_OFFLINE_RUN_H

#include "storage/kv/kv_store.h"

/* kv_run_commit() at the store's own applied index. */
static inline MUST_CHECK err_t offline_run_commit(struct kv_store *store)
{
    struct kv_store_status status;
    struct kv_view *view = NULL;
    err_t err;

    kv_store_status(store, &status);
    err = kv_run_commit(store, status.applied_index, status.term, &view);
    kv_view_unref(view);
    return err;
}

#endif
