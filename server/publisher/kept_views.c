#include "server/publisher/kept_views.h"

#include <assert.h>

#include "storage/kv/kv_store.h"

static const uint64_t STALLED_NS_MAX = UINT64_C(5) * 60 * 1000 * 1000 * 1000;

void kept_views_init(struct kept_views *k)
{
    pthread_mutex_init(&k->lock, NULL);
    list_init(&k->all);
    k->count = 0;
}

void kept_views_deinit(struct kept_views *k)
{
    assert(k->count == 0);
    pthread_mutex_destroy(&k->lock);
}

void kept_views_add(struct kept_views *k, struct kept_view *v, struct kv_view *view, uint64_t now_ns)
{
    *v = (struct kept_view){.view = kv_view_copy(view), .used_ns = now_ns};
    pthread_mutex_lock(&k->lock);
    list_add_tail(&k->all, &v->link);
    k->count++;
    pthread_mutex_unlock(&k->lock);
}

struct kv_view *kept_views_use(struct kept_views *k, struct kept_view *v, uint64_t now_ns)
{
    struct kv_view *view = NULL;

    pthread_mutex_lock(&k->lock);
    if (v->view != NULL) {
        view = kv_view_ref(v->view);
        v->used_ns = now_ns;
        list_remove(&v->link);
        list_add_tail(&k->all, &v->link);
    }
    pthread_mutex_unlock(&k->lock);
    return view;
}

/* Under the lock, so that the database cannot close while another thread releases a view. */
static void drop(struct kept_views *k, struct kept_view *v)
{
    kv_view_unref(v->view);
    v->view = NULL;
    list_remove(&v->link);
    k->count--;
}

void kept_views_remove(struct kept_views *k, struct kept_view *v)
{
    pthread_mutex_lock(&k->lock);
    if (v->view != NULL)
        drop(k, v);
    pthread_mutex_unlock(&k->lock);
}

void kept_views_drop_stalled(struct kept_views *k, uint64_t now_ns)
{
    pthread_mutex_lock(&k->lock);
    LIST_EACH_SAFE(it, next, &k->all) {
        struct kept_view *v = LIST_ENTRY(it, struct kept_view, link);

        if (v->used_ns + STALLED_NS_MAX >= now_ns)
            break;
        drop(k, v);
    }
    pthread_mutex_unlock(&k->lock);
}

void kept_views_drop_before(struct kept_views *k, int64_t compact_rev)
{
    pthread_mutex_lock(&k->lock);
    LIST_EACH_SAFE(it, next, &k->all) {
        struct kept_view *v = LIST_ENTRY(it, struct kept_view, link);

        if (kv_view_compact_rev(v->view) < compact_rev)
            drop(k, v);
    }
    pthread_mutex_unlock(&k->lock);
}
