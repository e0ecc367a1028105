/* One walk over all trees of a file. What a page says is checked before it is used, and what the
 * pages say of each other when the walk passes from one to the next:
 *
 *   a page id may be reached once, whatever leads there: `seen` has a bit for each
 *   keys ascend over the whole tree, and none lies outside of what the branches above it promise: `bound` is the
 * largest key met so far, in a leaf or on the way down */
#include <stdarg.h>
#include <stdio.h>

#include "base/mem.h"
#include "server/etcd/bbolt_page.h"

enum {
    /* where the second meta is looked for; systems have pages of 4 to 64 KiB */
    PAGE_BYTES_MIN = 1024,
    PAGE_BYTES_MAX = 65536,
    REPORT_MAX = 256,
    AHEAD_BYTES = 64 << 10, /* a call for each page takes longer than the page */
    GAP_BYTES = 16 << 10,   /* pages this close count as following each other */
};

struct level { /* a page on the way from the root to where the walk stands */
    uint64_t id;
    uint64_t at; /* its offset in the file */
    bool leaf;
    uint32_t count, next; /* elements */
    uint64_t bytes;       /* of the page, with its overflow */
    struct buf head;      /* its beginning, all elements included; only large records lie behind */
};

struct tree {
    struct level levels[BBOLT_LEVELS_MAX];
    size_t depth;       /* 0: at its end */
    struct buf bound;   /* every key that comes is greater, */
    bool bound_allowed; /* or equal: it was met in a branch only */
    struct buf large;   /* a record that is not in the head of its page */
};

struct bbolt_reader {
    struct disk *disk;
    struct disk_file *file;
    struct meta_page meta;
    bool metas_share_root;
    struct bbolt_info info;
    struct buf ahead; /* bytes of the file, from `ahead_at` on */
    uint64_t ahead_at;
    uint8_t *seen;
    uint64_t seen_count;
    struct tree names, records;
    enum { BETWEEN_BUCKETS, BEFORE_BUCKET, IN_BUCKET } at;
    bool whole;    /* the walk left no bucket out */
    err_t failure; /* for good; `report` says more */
    char report[REPORT_MAX];
};

__attribute__((format(printf, 2, 3))) static err_t damaged(struct bbolt_reader *r, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(r->report, sizeof r->report, format, args);
    va_end(args);
    return ERR_CORRUPT;
}

__attribute__((format(printf, 3, 4))) static err_t damaged_page(struct bbolt_reader *r, uint64_t id, const char *format,
                                                                ...)
{
    char what[REPORT_MAX / 2];
    va_list args;

    va_start(args, format);
    vsnprintf(what, sizeof what, format, args);
    va_end(args);
    return damaged(r, "page %llu at byte %llu: %s", (unsigned long long)id,
                   (unsigned long long)(id * r->info.page_bytes), what);
}

static bool take_ahead(const struct bbolt_reader *r, uint64_t at, void *out, size_t len)
{
    if (at < r->ahead_at || at - r->ahead_at > r->ahead.len || len > r->ahead.len - (at - r->ahead_at))
        return false;
    memcpy(out, r->ahead.data + (at - r->ahead_at), len);
    return true;
}

/* What cannot be read, or is not there, is found again by whoever needs it. */
static void read_ahead(struct bbolt_reader *r, uint64_t at)
{
    size_t got = 0;

    r->ahead_at = at;
    buf_clear(&r->ahead);
    if (r->disk->ops->read(r->disk, r->file, at, buf_reserve(&r->ahead, AHEAD_BYTES), AHEAD_BYTES, &got) == OK)
        buf_advance(&r->ahead, got);
}

static err_t read_at(struct bbolt_reader *r, uint64_t at, void *out, size_t len)
{
    uint64_t end = r->ahead_at + r->ahead.len;
    size_t got = 0;
    err_t err;

    if (take_ahead(r, at, out, len))
        return OK;
    if (at + len > end && at <= end + GAP_BYTES && at + GAP_BYTES >= end && len <= GAP_BYTES) {
        read_ahead(r, at);
        if (take_ahead(r, at, out, len))
            return OK;
    }
    r->ahead_at = at + len; /* the next ones may follow */
    buf_clear(&r->ahead);
    err = r->disk->ops->read(r->disk, r->file, at, out, len, &got);
    if (err != OK)
        (void)damaged(r, "%zu bytes at byte %llu cannot be read: %s", len, (unsigned long long)at, err_text(err));
    else if (got < len)
        err = damaged(r, "the file ends at byte %llu, in the middle of a page", (unsigned long long)(at + got));
    return err;
}

/* --- pages --------------------------------------------------------------------------------------------- */

/* Every page belongs to one thing. */
static err_t take_pages(struct bbolt_reader *r, uint64_t id, uint64_t count)
{
    if (count > r->info.pages - id)
        return damaged_page(r, id, "it extends past the end of the file");
    for (uint64_t i = id; i < id + count; i++) {
        if (r->seen[i / 8] & 1 << i % 8)
            return damaged_page(r, i, "it is referenced twice, or is both free and in use");
        r->seen[i / 8] |= (uint8_t)(1 << i % 8);
    }
    r->seen_count += count;
    return OK;
}

/* The beginning of a page, which is one from now on that was seen. */
static err_t read_page(struct bbolt_reader *r, uint64_t id, struct buf *head, struct page_header *out)
{
    err_t err;

    if (id < 2 || id >= r->info.pages)
        return damaged(r, "page %llu is referred to, but the file has only %llu", (unsigned long long)id,
                       (unsigned long long)r->info.pages);
    buf_clear(head);
    err = read_at(r, id * r->info.page_bytes, buf_reserve(head, r->info.page_bytes), r->info.page_bytes);
    if (err != OK)
        return err;
    buf_advance(head, r->info.page_bytes);
    memcpy(out, head->data, sizeof *out);
    if (out->id != id)
        return damaged_page(r, id, "its header has page number %llu", (unsigned long long)out->id);
    return take_pages(r, id, (uint64_t)out->overflow + 1);
}

/* The rest of the elements, when they do not fit into one page. */
static err_t read_elements(struct bbolt_reader *r, struct level *l)
{
    size_t len = sizeof(struct page_header) + l->count * sizeof(struct leaf_element), have = l->head.len;
    err_t err;

    if (len > l->bytes)
        return damaged_page(r, l->id, "its %u elements do not fit in the page", l->count);
    if (len <= have)
        return OK;
    err = read_at(r, l->id * r->info.page_bytes + have, buf_reserve(&l->head, len - have), len - have);
    if (err == OK)
        buf_advance(&l->head, len - have);
    return err;
}

/* `len` bytes, `pos` behind the element: in the head of the page, or read into `large`. */
static err_t element_bytes(struct bbolt_reader *r, struct tree *t, const struct level *l, uint32_t element,
                           uint32_t pos, uint64_t len, struct bytes *out)
{
    uint64_t at = sizeof(struct page_header) + (uint64_t)element * sizeof(struct leaf_element) + pos;
    err_t err;

    *out = (struct bytes){0};
    if (at > l->bytes || len > l->bytes - at)
        return damaged_page(r, l->id, "element %u is outside the page", element);
    if (len > SIZE_MAX / 4)
        return damaged_page(r, l->id, "element %u is too large for the address space", element);
    if (at + len <= l->head.len) {
        *out = bytes_of(l->head.data + at, (size_t)len);
        return OK;
    }
    buf_clear(&t->large);
    err = read_at(r, l->id * r->info.page_bytes + at, buf_reserve(&t->large, (size_t)len), (size_t)len);
    buf_advance(&t->large, err == OK ? (size_t)len : 0);
    *out = buf_bytes(&t->large);
    return err;
}

/* --- trees --------------------------------------------------------------------------------------------- */

static err_t set_level(struct bbolt_reader *r, struct level *l, uint64_t id, const struct page_header *h)
{
    if (h->flags != PAGE_LEAF && h->flags != PAGE_BRANCH)
        return damaged_page(r, id, "a page of type 0x%x is part of a tree", h->flags);
    l->id = id;
    l->leaf = h->flags == PAGE_LEAF;
    l->count = h->count;
    l->next = 0;
    return OK;
}

static err_t push_page(struct bbolt_reader *r, struct tree *t, uint64_t id)
{
    struct level *l = &t->levels[t->depth];
    struct page_header h;
    err_t err;

    if (t->depth == BBOLT_LEVELS_MAX)
        return damaged_page(r, id, "the tree is too deep");
    err = read_page(r, id, &l->head, &h);
    if (err == OK)
        err = set_level(r, l, id, &h);
    if (err != OK)
        return err;
    l->at = id * r->info.page_bytes;
    l->bytes = ((uint64_t)h.overflow + 1) * r->info.page_bytes;
    t->depth++;
    return read_elements(r, l);
}

static void reset_tree(struct tree *t)
{
    t->depth = 0;
    t->bound_allowed = true;
    buf_clear(&t->bound);
}

/* The only leaf of a small bucket, inside of its value, which lies on page `id`, at offset `at` of the file. */
static err_t push_inline(struct bbolt_reader *r, struct tree *t, uint64_t id, uint64_t at, struct bytes image)
{
    struct level *l = &t->levels[0];
    struct page_header h;
    err_t err;

    if (image.len < sizeof h || image.len > r->info.page_bytes)
        return damaged_page(r, id, "its inline bucket has %zu bytes", image.len);
    memcpy(&h, image.data, sizeof h);
    if (h.flags != PAGE_LEAF || h.overflow != 0)
        return damaged_page(r, id, "its inline bucket is not a leaf");
    err = set_level(r, l, id, &h);
    if (err != OK)
        return err;
    buf_clear(&l->head);
    buf_append_bytes(&l->head, image);
    l->at = at;
    l->bytes = image.len;
    t->depth = 1;
    return read_elements(r, l);
}

/* Each key met on the walk, `in_leaf` or on the way down. */
static err_t check_key(struct bbolt_reader *r, struct tree *t, const struct level *l, struct bytes key, bool in_leaf)
{
    int c = bytes_cmp(key, buf_bytes(&t->bound));

    if (c < 0 || (c == 0 && !t->bound_allowed))
        return damaged_page(r, l->id, "the key of element %u is out of order", l->next);
    buf_clear(&t->bound);
    buf_append_bytes(&t->bound, key);
    t->bound_allowed = !in_leaf;
    return OK;
}

static err_t descend(struct bbolt_reader *r, struct tree *t, struct level *l)
{
    struct branch_element e;
    struct bytes key;
    err_t err;

    memcpy(&e, l->head.data + sizeof(struct page_header) + l->next * sizeof e, sizeof e);
    if (e.key_len > BBOLT_KEY_BYTES_MAX)
        return damaged_page(r, l->id, "the key of element %u has %u bytes", l->next, e.key_len);
    err = element_bytes(r, t, l, l->next, e.pos, e.key_len, &key);
    if (err == OK)
        err = check_key(r, t, l, key, false);
    l->next++;
    return err == OK ? push_page(r, t, e.child) : err;
}

struct record {
    bool is_bucket;
    struct bytes key, value;
    uint64_t page, value_at;
};

static err_t take_record(struct bbolt_reader *r, struct tree *t, struct level *l, struct record *out)
{
    struct leaf_element e;
    struct bytes both;
    err_t err;

    memcpy(&e, l->head.data + sizeof(struct page_header) + l->next * sizeof e, sizeof e);
    if (e.key_len == 0 || e.key_len > BBOLT_KEY_BYTES_MAX || e.value_len > BBOLT_VALUE_BYTES_MAX || e.is_bucket > 1)
        return damaged_page(r, l->id, "element %u has type %u, a key of %u bytes and a value of %u bytes", l->next,
                            e.is_bucket, e.key_len, e.value_len);
    err = element_bytes(r, t, l, l->next, e.pos, (uint64_t)e.key_len + e.value_len, &both);
    if (err != OK)
        return err;
    *out = (struct record){.is_bucket = e.is_bucket,
                           .key = bytes_of(both.data, e.key_len),
                           .value = bytes_of(both.data + e.key_len, e.value_len),
                           .page = l->id,
                           .value_at = l->at + sizeof(struct page_header) + l->next * sizeof e + e.pos + e.key_len};
    err = check_key(r, t, l, out->key, true);
    l->next++;
    return err;
}

/* ERR_NOT_FOUND: the tree has no more. */
static err_t next_record(struct bbolt_reader *r, struct tree *t, struct record *out)
{
    err_t err = OK;

    while (err == OK && t->depth > 0) {
        struct level *l = &t->levels[t->depth - 1];
        if (l->next == l->count) {
            t->depth--;
            t->bound_allowed = false; /* what comes now is another child */
        } else if (l->leaf) {
            return take_record(r, t, l, out);
        } else {
            err = descend(r, t, l);
        }
    }
    return err == OK ? ERR_NOT_FOUND : err;
}

/* --- the free pages ------------------------------------------------------------------------------------- */

static err_t take_free(struct bbolt_reader *r, const uint64_t *ids, size_t count)
{
    err_t err = OK;

    for (size_t i = 0; err == OK && i < count; i++)
        err = ids[i] < 2 || ids[i] >= r->info.pages
                  ? damaged(r, "the freelist contains page %llu", (unsigned long long)ids[i])
                  : take_pages(r, ids[i], 1);
    return err;
}

/* Marks what the list names, so that no tree may reach it. */
static err_t read_freelist(struct bbolt_reader *r)
{
    struct level *l = &r->records.levels[0]; /* nobody walks yet */
    uint64_t ids[512], count, at, end;
    struct page_header h;
    err_t err = read_page(r, r->meta.freelist, &l->head, &h);

    if (err != OK)
        return err;
    if (h.flags != PAGE_FREELIST)
        return damaged_page(r, h.id, "the freelist page has type 0x%x", h.flags);
    at = h.id * r->info.page_bytes + sizeof h;
    end = (h.id + h.overflow + 1) * r->info.page_bytes;
    count = h.count;
    if (h.count == FREELIST_COUNT_ELSEWHERE) {
        memcpy(&count, l->head.data + sizeof h, sizeof count);
        at += sizeof count;
    }
    if (count > (end - at) / sizeof *ids)
        return damaged_page(r, h.id, "%llu freelist entries do not fit in the page", (unsigned long long)count);
    while (err == OK && count > 0) {
        size_t n = count < ARRAY_LEN(ids) ? (size_t)count : ARRAY_LEN(ids);
        err = read_at(r, at, ids, n * sizeof *ids);
        if (err == OK)
            err = take_free(r, ids, n);
        at += n * sizeof *ids;
        count -= n;
    }
    return err;
}

/* --- open ----------------------------------------------------------------------------------------------- */

static bool meta_is_valid(const struct meta_page *m)
{
    return m->magic == META_MAGIC && m->version == META_VERSION && m->checksum == meta_checksum(m);
}

bool bbolt_may_begin_with(struct bytes head)
{
    struct meta_page m;

    for (size_t at = 0; at <= PAGE_BYTES_MAX; at = at == 0 ? PAGE_BYTES_MIN : 2 * at) {
        if (at + sizeof m > head.len)
            return true;
        memcpy(&m, head.data + at, sizeof m);
        if (meta_is_valid(&m))
            return true;
    }
    return false;
}

/* false: there is no valid one. */
static err_t read_meta(struct bbolt_reader *r, uint64_t at, struct meta_page *out, bool *valid)
{
    size_t got = 0;
    err_t err = r->disk->ops->read(r->disk, r->file, at, out, sizeof *out, &got);

    *valid = err == OK && got == sizeof *out && meta_is_valid(out);
    return err;
}

/* The second meta lies at the second page, wherever that is: when the first one is damaged, all
 * sizes are tried. */
static err_t find_meta(struct bbolt_reader *r)
{
    struct meta_page other;
    uint64_t bytes;
    bool found, valid;
    err_t err = read_meta(r, 0, &r->meta, &found);

    for (uint32_t at = PAGE_BYTES_MIN; err == OK && at <= PAGE_BYTES_MAX; at *= 2) {
        if (found && at != r->meta.page_bytes)
            continue;
        err = read_meta(r, at, &other, &valid);
        if (err != OK || !valid || other.page_bytes != at)
            continue;
        r->metas_share_root = found && other.names.root == r->meta.names.root;
        if (!found || other.txid > r->meta.txid)
            r->meta = other;
        found = true;
    }
    if (err != OK)
        return (void)damaged(r, "the file cannot be read: %s", err_text(err)), err;
    if (!found && r->disk->ops->size(r->disk, r->file, &bytes) == OK && bytes == 0)
        return damaged(r, "the file is empty");
    return found ? OK : damaged(r, "not a bbolt file, or both of its meta pages are corrupt");
}

static err_t check_meta(struct bbolt_reader *r)
{
    const struct meta_page *m = &r->meta;
    uint64_t file_bytes;
    err_t err = r->disk->ops->size(r->disk, r->file, &file_bytes);

    if (err != OK)
        return (void)damaged(r, "the size of the file is unknown: %s", err_text(err)), err;
    if (m->page_bytes < PAGE_BYTES_MIN || m->page_bytes > PAGE_BYTES_MAX || (m->page_bytes & (m->page_bytes - 1)) != 0)
        return damaged(r, "pages of %u bytes are not supported", m->page_bytes);
    if (m->pages > file_bytes / m->page_bytes)
        return damaged(r, "the file ends at byte %llu, but should have %llu pages of %u bytes",
                       (unsigned long long)file_bytes, (unsigned long long)m->pages, m->page_bytes);
    if (m->pages < 3)
        return damaged(r, "the meta page gives an invalid page count of %llu", (unsigned long long)m->pages);
    if (m->pages > SIZE_MAX)
        return damaged(r, "%llu pages are too many for the address space", (unsigned long long)m->pages);
    /* A defragmentation makes a new file, whose first transaction has our number too, but moves the root. */
    r->info = (struct bbolt_info){.page_bytes = m->page_bytes,
                                  .pages = m->pages,
                                  .is_as_written = m->txid == BBOLT_WRITTEN_TXID && r->metas_share_root};
    r->seen = mem_alloc((size_t)m->pages / 8 + 1);
    return OK;
}

static err_t begin_walk(struct bbolt_reader *r)
{
    err_t err = OK;

    memset(r->seen, 0, (size_t)r->info.pages / 8 + 1);
    r->seen_count = 2; /* the metas, which nobody can refer to */
    reset_tree(&r->names);
    reset_tree(&r->records);
    r->at = BETWEEN_BUCKETS;
    r->whole = true;
    if (r->meta.freelist != NO_FREELIST)
        err = read_freelist(r);
    return err == OK ? push_page(r, &r->names, r->meta.names.root) : err;
}

err_t bbolt_open(struct disk *d, const char *path, char *report, size_t report_size, struct bbolt_reader **out)
{
    struct bbolt_reader *r = mem_zalloc(sizeof *r);
    err_t err;

    r->disk = d;
    err = d->ops->open(d, path, DISK_READ_ONLY, &r->file);
    if (err != OK)
        snprintf(r->report, sizeof r->report, "it cannot be opened: %s", err_text(err));
    if (err == OK)
        err = find_meta(r);
    if (err == OK)
        err = check_meta(r);
    if (err == OK)
        err = begin_walk(r);
    if (err != OK) {
        snprintf(report, report_size, "%s: %s", path, r->report);
        bbolt_close(r);
        return err;
    }
    *out = r;
    return OK;
}

static void free_tree(struct tree *t)
{
    for (size_t i = 0; i < BBOLT_LEVELS_MAX; i++)
        buf_deinit(&t->levels[i].head);
    buf_deinit(&t->bound);
    buf_deinit(&t->large);
}

void bbolt_close(struct bbolt_reader *r)
{
    if (r == NULL)
        return;
    if (r->file != NULL)
        r->disk->ops->close(r->disk, r->file);
    free_tree(&r->names);
    free_tree(&r->records);
    buf_deinit(&r->ahead);
    mem_free(r->seen);
    mem_free(r);
}

const struct bbolt_info *bbolt_info(const struct bbolt_reader *r)
{
    return &r->info;
}

/* --- the walk ------------------------------------------------------------------------------------------- */

/* Without a list, free pages are those that nobody reached. */
static err_t end_walk(struct bbolt_reader *r)
{
    if (r->whole && r->meta.freelist != NO_FREELIST && r->seen_count != r->info.pages)
        return damaged(r, "%llu pages are neither used nor free", (unsigned long long)(r->info.pages - r->seen_count));
    return ERR_NOT_FOUND;
}

static err_t next_bucket(struct bbolt_reader *r)
{
    struct bucket_value value;
    struct record name;
    err_t err = next_record(r, &r->names, &name);

    if (err != OK)
        return err;
    if (!name.is_bucket || name.value.len < sizeof value)
        return damaged_page(r, name.page, "the root bucket contains a value instead of a bucket");
    memcpy(&value, name.value.data, sizeof value);
    reset_tree(&r->records);
    r->at = BEFORE_BUCKET;
    if (value.root != 0)
        return push_page(r, &r->records, value.root);
    return push_inline(r, &r->records, name.page, name.value_at + sizeof value,
                       bytes_of(name.value.data + sizeof value, name.value.len - sizeof value));
}

static err_t next_item(struct bbolt_reader *r, struct bbolt_item *out)
{
    struct record record = {0};
    err_t err = OK;

    if (r->at == IN_BUCKET) {
        err = next_record(r, &r->records, &record);
        if (err == OK && record.is_bucket)
            err = damaged_page(r, record.page, "nested buckets are not supported");
        if (err == ERR_NOT_FOUND)
            r->at = BETWEEN_BUCKETS;
        else if (err != OK)
            return err;
    }
    if (r->at == BETWEEN_BUCKETS) {
        err = next_bucket(r);
        if (err != OK)
            return err == ERR_NOT_FOUND ? end_walk(r) : err;
    }
    r->at = IN_BUCKET;
    /* The name is the last key that was met in its tree. */
    *out = (struct bbolt_item){
        .bucket = buf_bytes(&r->names.bound), .key = record.key, .value = record.value, .value_at = record.value_at};
    return OK;
}

err_t bbolt_next(struct bbolt_reader *r, struct bbolt_item *out)
{
    err_t err = r->failure != OK ? r->failure : next_item(r, out);

    if (err != ERR_NOT_FOUND)
        r->failure = err;
    return err;
}

err_t bbolt_seek(struct bbolt_reader *r, struct bytes bucket)
{
    err_t err;

    if (r->failure != OK)
        return r->failure;
    err = begin_walk(r);
    r->whole = bucket.len == 0;
    while (err == OK && bucket.len > 0) {
        err = next_bucket(r);
        if (err == OK && bytes_eq(bucket, buf_bytes(&r->names.bound)))
            break;
    }
    if (err != ERR_NOT_FOUND)
        r->failure = err;
    return err;
}

uint64_t bbolt_pages_seen(const struct bbolt_reader *r)
{
    return r->seen_count;
}

const char *bbolt_report(const struct bbolt_reader *r)
{
    return r->report;
}
