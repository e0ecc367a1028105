/* Counts and scans of a view that go through the cache of pages (kv_pages.h). A page that is missing is scanned now. */
#include "storage/kv/kv_private.h"

enum { PAGE_BYTES = 60 << 10 }; /* of its pairs; about one fence of keys without values */

static bool is_below(struct bytes key, struct bytes end)
{
    return end.len == 0 || bytes_cmp(key, end) < 0;
}

/* Whether a stretch that ends at `to` goes as far as `end`. */
static bool reaches(struct bytes to, struct bytes end)
{
    return to.len == 0 || !is_below(to, end);
}

/* A full page ends just after its last key. */
static err_t fill_page(struct kv_scan *scan, struct kv_page *p)
{
    struct kv_pair pair;
    err_t err;

    while ((err = kv_scan_next(scan, &pair)) == OK) {
        if (!p->has_values) {
            pair.omitted_len = (uint32_t)kv_pair_value_bytes(&pair);
            pair.value = (struct bytes){0};
        }
        kv_pair_queue_add(&p->pairs, &pair);
        if (p->pairs.buf.len >= PAGE_BYTES) {
            buf_append_bytes(&p->to, pair.key);
            buf_append_byte(&p->to, 0);
            return kv_scan_check(scan, pair.key);
        }
    }
    buf_append_bytes(&p->to, scan->upper);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* A page that holds w->key < `upper`. A new one is of revision w->rev_max. */
static err_t get_page(struct kv_view *v, const struct kv_page_wish *w, struct bytes upper, struct kv_page **out)
{
    struct kv_scan scan;
    struct kv_page *p = kv_pages_find(v->store->pages, w);
    err_t err;

    *out = p;
    if (p != NULL)
        return OK;
    p = kv_page_new();
    p->rev = w->rev_max;
    p->has_values = w->has_values;
    buf_append_bytes(&p->from, w->key);
    kv_scan_init(&scan, kv_view_source(v), kv_range_of_bounds(w->key, upper), p->rev, false);
    scan.checked = true;
    err = fill_page(&scan, p);
    kv_scan_deinit(&scan);
    if (err != OK) {
        kv_page_unref(p);
        return err;
    }
    kv_pages_add(v->store->pages, p);
    *out = p;
    return OK;
}

static int64_t count_in(const struct kv_page *p, struct bytes from, struct bytes to)
{
    int64_t count = 0;

    for (struct kv_pair_queue rest = p->pairs; rest.count > 0;) {
        const struct bytes key = kv_pair_queue_take(&rest).key;

        count += bytes_cmp(key, from) >= 0 && is_below(key, to);
    }
    return count;
}

/* Adds the keys from *at to the end of one page or fence, and moves *at there. While a fence has not changed, a page of any
 * revision has its keys. */
static err_t count_some(struct kv_view *v, struct buf *at, struct bytes to, int64_t rev, int64_t *count)
{
    const struct kv_fence_span fence = kv_count_span(v->counts, buf_bytes(at));
    const bool unchanged = rev >= fence.changed_rev;
    const struct kv_page_wish wish = {buf_bytes(at), unchanged ? fence.changed_rev : rev,
                                      unchanged ? v->n.revision : rev, false};
    struct bytes end = reaches(fence.to, to) ? to : fence.to;
    struct kv_page *p;
    const err_t err = get_page(v, &wish, end, &p);

    if (err != OK)
        return err;
    if (!reaches(buf_bytes(&p->to), end))
        end = buf_bytes(&p->to);
    *count += count_in(p, wish.key, end);
    buf_clear(at);
    buf_append_bytes(at, end);
    kv_page_unref(p);
    return OK;
}

err_t kv_paged_count(struct kv_view *v, struct bytes from, struct bytes to, int64_t rev, int64_t *count)
{
    struct buf at = {0};
    err_t err;

    *count = 0;
    buf_append_bytes(&at, from);
    do
        err = count_some(v, &at, to, rev < v->n.revision ? rev : v->n.revision, count);
    while (err == OK && !reaches(buf_bytes(&at), to));
    buf_deinit(&at);
    return err;
}

static err_t turn_page(struct kv_scan *c)
{
    const struct kv_page_wish wish = {c->page == NULL ? c->lower : buf_bytes(&c->page->to), c->rev, c->rev, true};
    struct kv_page *next;
    const err_t err = get_page(c->from.view, &wish, c->upper, &next);

    if (err != OK)
        return err;
    c->page_rest = next->pairs;
    for (struct kv_pair_queue rest = next->pairs;
         rest.count > 0 && bytes_cmp(kv_pair_queue_take(&rest).key, wish.key) < 0;)
        c->page_rest = rest;
    kv_page_unref(c->page);
    c->page = next;
    return OK;
}

err_t kv_paged_next(struct kv_scan *c, struct kv_pair *out)
{
    while (c->page_rest.count == 0) {
        const err_t err = c->page != NULL && reaches(buf_bytes(&c->page->to), c->upper) ? ERR_NOT_FOUND : turn_page(c);

        if (err != OK)
            return err;
    }
    *out = kv_pair_queue_take(&c->page_rest);
    return is_below(out->key, c->upper) ? OK : ERR_NOT_FOUND;
}
