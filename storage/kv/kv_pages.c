#include "storage/kv/kv_pages.h"

#include <pthread.h>

#include "base/mem.h"

enum {
    PAGES_MAX = 256,
    PAGE_SHARE = 4, /* one page may take at most 1/4 of the cache */
};

struct kv_pages {
    pthread_mutex_t lock;
    size_t bytes, bytes_max, count;
    struct kv_page *pages[PAGES_MAX]; /* the most recently used first */
};

struct kv_page *kv_page_new(void)
{
    struct kv_page *p = mem_zalloc(sizeof *p);

    atomic_init(&p->refs, 1);
    return p;
}

static struct kv_page *page_ref(struct kv_page *p)
{
    atomic_fetch_add_explicit(&p->refs, 1, memory_order_relaxed);
    return p;
}

void kv_page_unref(struct kv_page *p)
{
    if (p == NULL || atomic_fetch_sub_explicit(&p->refs, 1, memory_order_acq_rel) != 1)
        return;
    buf_deinit(&p->from);
    buf_deinit(&p->to);
    buf_deinit(&p->pairs.buf);
    mem_free(p);
}

static size_t page_bytes(const struct kv_page *p)
{
    return sizeof *p + p->from.cap + p->to.cap + p->pairs.buf.cap;
}

struct kv_pages *kv_pages_new(size_t bytes_max)
{
    struct kv_pages *c = mem_zalloc(sizeof *c);

    c->bytes_max = bytes_max;
    pthread_mutex_init(&c->lock, NULL);
    return c;
}

static void evict(struct kv_pages *c)
{
    struct kv_page *p = c->pages[--c->count];

    c->bytes -= page_bytes(p);
    kv_page_unref(p);
}

void kv_pages_free(struct kv_pages *c)
{
    if (c == NULL)
        return;
    while (c->count > 0)
        evict(c);
    pthread_mutex_destroy(&c->lock);
    mem_free(c);
}

/* Overwrites the place `at`. */
static void put_first(struct kv_pages *c, size_t at, struct kv_page *p)
{
    memmove(c->pages + 1, c->pages, at * sizeof(struct kv_page *));
    c->pages[0] = p;
}

void kv_pages_add(struct kv_pages *c, struct kv_page *p)
{
    if (page_bytes(p) > c->bytes_max / PAGE_SHARE)
        return;
    pthread_mutex_lock(&c->lock);
    while (c->count == PAGES_MAX || c->bytes + page_bytes(p) > c->bytes_max)
        evict(c);
    put_first(c, c->count++, page_ref(p));
    c->bytes += page_bytes(p);
    pthread_mutex_unlock(&c->lock);
}

static bool fulfils(const struct kv_page *p, const struct kv_page_wish *w)
{
    return p->rev >= w->rev_min && p->rev <= w->rev_max && (p->has_values || !w->has_values) &&
           bytes_cmp(buf_bytes(&p->from), w->key) <= 0 && (p->to.len == 0 || bytes_cmp(w->key, buf_bytes(&p->to)) < 0);
}

struct kv_page *kv_pages_find(struct kv_pages *c, const struct kv_page_wish *w)
{
    struct kv_page *found = NULL;

    pthread_mutex_lock(&c->lock);
    for (size_t i = 0; i < c->count && found == NULL; i++) {
        if (fulfils(c->pages[i], w)) {
            found = page_ref(c->pages[i]);
            put_first(c, i, found);
        }
    }
    pthread_mutex_unlock(&c->lock);
    return found;
}
