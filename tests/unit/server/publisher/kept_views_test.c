#include "server/publisher/kept_views.h"

#include <criterion/criterion.h>

#include "storage/kv/kv_store.h"
#include "tests/lib/fake/memory_backend.h"
#include "tests/unit/support/leak_check.h"

TestSuite(kept_views, .fini = leak_check);

static const uint64_t MINUTE_NS = UINT64_C(60) * 1000 * 1000 * 1000;

static struct kv_backend *backend;
static struct kv_store *store;
static struct kept_views views;

static void begin(void)
{
    char report[128];

    backend = memory_backend_new(1);
    cr_assert_eq(kv_store_open(&(struct kv_store_options){.backend = backend}, report, sizeof report, &store), OK);
    kept_views_init(&views);
}

/* The store asserts that no view is left. */
static void end(void)
{
    kept_views_deinit(&views);
    kv_store_close(store);
    backend->ops->close(backend);
}

static void keep(struct kept_view *v, uint64_t now_ns)
{
    struct kv_view *view = kv_store_view(store);

    kept_views_add(&views, v, view, now_ns);
    kv_view_unref(view);
}

static bool can_use(struct kept_view *v, uint64_t now_ns)
{
    struct kv_view *view = kept_views_use(&views, v, now_ns);

    kv_view_unref(view);
    return view != NULL;
}

Test(kept_views, only_a_view_that_was_not_used_for_five_minutes_is_dropped)
{
    struct kept_view used, stalled;

    begin();
    keep(&used, 0);
    keep(&stalled, MINUTE_NS);
    cr_expect(can_use(&used, 4 * MINUTE_NS));
    kept_views_drop_stalled(&views, 7 * MINUTE_NS);
    cr_expect(can_use(&used, 7 * MINUTE_NS) && !can_use(&stalled, 7 * MINUTE_NS));
    kept_views_remove(&views, &stalled);
    kept_views_remove(&views, &used);
    end();
}

Test(kept_views, only_a_view_from_before_a_compaction_is_dropped_for_its_space)
{
    struct kept_view before, after;
    struct kv_view *view;

    begin();
    keep(&before, 0);
    kv_run_begin(store);
    cr_assert_eq(kv_run_compact(store, 1), OK);
    cr_assert_eq(kv_run_commit(store, 1, 1, &view), OK);
    kv_view_unref(view);
    keep(&after, 0);
    kept_views_drop_before(&views, 1);
    cr_expect(!can_use(&before, 0) && can_use(&after, 0));
    kept_views_drop_before(&views, INT64_MAX);
    end();
}
