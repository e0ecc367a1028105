/* A row is {key length 4, value length 4, key, value}, in memory as in the file. */
#include "storage/kv/kv_sort.h"

#include <assert.h>
#include <stdlib.h>

#include "base/mem.h"

enum {
    HEAD_BYTES = 8,
    PARTS = 256, /* rows written with one call */
    /* Of a run, while it is merged. All of them together take no more than the rows did, unless
     * there are very many. */
    WINDOW_BYTES_MIN = 64 << 10,
    WINDOW_BYTES_MAX = 128 << 10,
};

struct item {
    /* What the key has behind the bytes that all keys in memory begin with, as a number: settles
     * nearly every comparison without a look at the row. */
    uint64_t lead;
    const uint8_t *row;
};

struct run {
    uint64_t at, end;  /* of the file: what was not read yet */
    struct buf window; /* what was, from `next` on */
    size_t next;
    struct bytes key; /* of the row there, in the window */
};

struct kv_sort {
    struct disk *disk;
    const char *scratch;
    size_t memory_bytes;
    struct buf rows; /* never grows while it holds any: items point into it */
    struct item *items;
    size_t item_count, item_cap;
    size_t shared; /* bytes that all keys in memory begin with */
    struct disk_file *file;
    uint64_t file_bytes;
    struct run *runs;
    size_t run_count, run_cap;

    bool reading;
    size_t next;       /* without runs: the item */
    struct run **heap; /* with runs: the one with the next row first */
    size_t heap_count, window_bytes;
    struct buf large; /* a value that is larger than a window */
};

struct kv_sort *kv_sort_new(struct disk *disk, const char *scratch, size_t memory_bytes)
{
    struct kv_sort *s = mem_zalloc(sizeof *s);

    s->disk = disk;
    s->scratch = scratch;
    s->memory_bytes = memory_bytes;
    return s;
}

static void free_rows(struct kv_sort *s)
{
    buf_deinit(&s->rows);
    mem_free(s->items);
    s->items = NULL;
    s->item_count = s->item_cap = 0;
}

void kv_sort_free(struct kv_sort *s)
{
    if (s == NULL)
        return;
    free_rows(s);
    for (size_t i = 0; i < s->run_count; i++)
        buf_deinit(&s->runs[i].window);
    if (s->file != NULL)
        s->disk->ops->close(s->disk, s->file);
    mem_free(s->runs);
    mem_free(s->heap);
    buf_deinit(&s->large);
    mem_free(s);
}

static void row_lengths(const uint8_t *row, uint32_t *key_len, uint32_t *value_len)
{
    memcpy(key_len, row, 4);
    memcpy(value_len, row + 4, 4);
}

static struct bytes row_key(const uint8_t *row)
{
    uint32_t key_len, value_len;

    row_lengths(row, &key_len, &value_len);
    return bytes_of(row + HEAD_BYTES, key_len);
}

/* --- sorting in memory ----------------------------------------------------------------------------------- */

static uint64_t lead_of(struct bytes key, size_t shared)
{
    uint8_t lead[8] = {0};

    memcpy(lead, key.data + shared, key.len - shared < 8 ? key.len - shared : 8);
    return be64_decode(lead);
}

static int item_cmp(const void *a, const void *b)
{
    const struct item *x = a, *y = b;
    int c;

    if (x->lead != y->lead)
        return x->lead < y->lead ? -1 : 1;
    c = bytes_cmp(row_key(x->row), row_key(y->row));
    return c != 0 ? c : x->row < y->row ? 1 : -1; /* they lie in the order in which they came */
}

static void sort_items(struct kv_sort *s)
{
    for (size_t i = 0; i < s->item_count; i++)
        s->items[i].lead = lead_of(row_key(s->items[i].row), s->shared);
    if (s->item_count > 0)
        qsort(s->items, s->item_count, sizeof *s->items, item_cmp);
}

/* --- runs ------------------------------------------------------------------------------------------------ */

static err_t open_scratch(struct kv_sort *s)
{
    err_t err = s->disk->ops->open(s->disk, s->scratch, DISK_CREATE, &s->file);

    return err == OK ? s->disk->ops->unlink(s->disk, s->scratch) : err;
}

static struct run *add_run(struct kv_sort *s)
{
    if (s->run_count == s->run_cap) {
        s->run_cap = s->run_cap == 0 ? 16 : 2 * s->run_cap;
        s->runs = mem_realloc_array(s->runs, s->run_cap, sizeof *s->runs);
    }
    s->runs[s->run_count] = (struct run){.at = s->file_bytes};
    return &s->runs[s->run_count++];
}

static err_t write_items(struct kv_sort *s, const struct item *items, size_t count)
{
    struct bytes parts[PARTS];
    uint64_t at = s->file_bytes;

    for (size_t i = 0; i < count; i++) {
        uint32_t key_len, value_len;
        row_lengths(items[i].row, &key_len, &value_len);
        parts[i] = bytes_of(items[i].row, HEAD_BYTES + (size_t)key_len + value_len);
        s->file_bytes += parts[i].len;
    }
    return s->disk->ops->write(s->disk, s->file, at, parts, count);
}

/* The rows in memory become a run. */
static err_t spill(struct kv_sort *s)
{
    struct run *r;
    err_t err = s->file == NULL ? open_scratch(s) : OK;

    if (err != OK)
        return err;
    sort_items(s);
    r = add_run(s);
    for (size_t i = 0; err == OK && i < s->item_count; i += PARTS)
        err = write_items(s, s->items + i, s->item_count - i < PARTS ? s->item_count - i : PARTS);
    r->end = s->file_bytes;
    s->item_count = 0;
    buf_clear(&s->rows);
    if (s->rows.cap / 2 > s->memory_bytes)
        buf_deinit(&s->rows); /* there was a very large one */
    return err;
}

/* --- putting --------------------------------------------------------------------------------------------- */

static size_t common_bytes(struct bytes a, struct bytes b, size_t max)
{
    size_t n = 0;

    while (n < max && n < a.len && n < b.len && a.data[n] == b.data[n])
        n++;
    return n;
}

static void add_item(struct kv_sort *s, const uint8_t *row)
{
    struct bytes key = row_key(row);

    if (s->item_count == s->item_cap) {
        s->item_cap = s->item_cap == 0 ? 1024 : 2 * s->item_cap;
        s->items = mem_realloc_array(s->items, s->item_cap, sizeof *s->items);
    }
    s->shared = s->item_count == 0 ? key.len : common_bytes(key, row_key(s->items[0].row), s->shared);
    s->items[s->item_count++].row = row;
}

err_t kv_sort_put(struct kv_sort *s, struct bytes key, struct bytes value1, struct bytes value2)
{
    uint32_t lengths[2] = {(uint32_t)key.len, (uint32_t)(value1.len + value2.len)};
    size_t len = HEAD_BYTES + key.len + value1.len + value2.len, from;
    err_t err = OK;

    static_assert(sizeof lengths == HEAD_BYTES, "the head of a row");
    assert(!s->reading && key.len <= UINT32_MAX && value1.len + value2.len <= UINT32_MAX);
    if (s->item_count > 0 && s->rows.len + len > s->rows.cap)
        err = spill(s);
    if (err != OK)
        return err;
    if (s->rows.len == 0)
        buf_reserve(&s->rows, len > s->memory_bytes ? len : s->memory_bytes);
    from = s->rows.len;
    buf_append(&s->rows, lengths, sizeof lengths);
    buf_append_bytes(&s->rows, key);
    buf_append_bytes(&s->rows, value1);
    buf_append_bytes(&s->rows, value2);
    add_item(s, s->rows.data + from);
    return OK;
}

/* --- reading a run --------------------------------------------------------------------------------------- */

/* The next `bytes` bytes of it are in the window. */
static err_t fill_window(struct kv_sort *s, struct run *r, size_t bytes)
{
    size_t have = r->window.len - r->next, more, got = 0;
    err_t err;

    if (have >= bytes)
        return OK;
    if (have > 0)
        memmove(r->window.data, r->window.data + r->next, have);
    r->window.len = have;
    r->next = 0;
    more = (bytes > s->window_bytes ? bytes : s->window_bytes) - have;
    if (more > r->end - r->at)
        more = (size_t)(r->end - r->at);
    err = s->disk->ops->read(s->disk, s->file, r->at, buf_reserve(&r->window, more), more, &got);
    if (err == OK && (got < more || have + more < bytes))
        err = ERR_IO; /* it was longer when it was written */
    if (err != OK)
        return err;
    buf_advance(&r->window, more);
    r->at += more;
    return OK;
}

/* The key of the next row, and its value unless that is large. */
static err_t look(struct kv_sort *s, struct run *r)
{
    uint32_t key_len, value_len;
    size_t len;
    err_t err = fill_window(s, r, HEAD_BYTES);

    if (err != OK)
        return err;
    row_lengths(r->window.data + r->next, &key_len, &value_len);
    len = HEAD_BYTES + (size_t)key_len + value_len;
    err = fill_window(s, r, len <= s->window_bytes ? len : HEAD_BYTES + (size_t)key_len);
    r->key = row_key(r->window.data + r->next);
    return err;
}

static err_t value_of(struct kv_sort *s, const struct run *r, struct bytes *out)
{
    size_t have = r->window.len - r->next, head = HEAD_BYTES + r->key.len, got = 0;
    uint32_t key_len, value_len;
    err_t err;

    row_lengths(r->window.data + r->next, &key_len, &value_len);
    *out = bytes_of(r->key.data + r->key.len, value_len);
    if (have >= head + value_len)
        return OK;
    buf_clear(&s->large);
    err = s->disk->ops->read(s->disk, s->file, r->at - have + head, buf_reserve(&s->large, value_len), value_len, &got);
    if (err == OK && got < value_len)
        err = ERR_IO;
    *out = bytes_of(s->large.data, value_len);
    return err;
}

/* Behind the row it stands on. */
static void pass(struct run *r)
{
    size_t have = r->window.len - r->next, len;
    uint32_t key_len, value_len;

    row_lengths(r->window.data + r->next, &key_len, &value_len);
    len = HEAD_BYTES + (size_t)key_len + value_len;
    r->next += len < have ? len : have;
    r->at += len > have ? len - have : 0;
}

static bool at_end(const struct run *r)
{
    return r->next == r->window.len && r->at == r->end;
}

/* --- merging --------------------------------------------------------------------------------------------- */

static bool before(const struct run *a, const struct run *b)
{
    int c = bytes_cmp(a->key, b->key);

    return c != 0 ? c < 0 : a > b; /* the later run has what was put later */
}

/* The run at `i` may come too early there. */
static void sink(struct kv_sort *s, size_t i)
{
    struct run *r = s->heap[i];

    for (size_t child; (child = 2 * i + 1) < s->heap_count; i = child) {
        if (child + 1 < s->heap_count && before(s->heap[child + 1], s->heap[child]))
            child++;
        if (!before(s->heap[child], r))
            break;
        s->heap[i] = s->heap[child];
    }
    s->heap[i] = r;
}

static err_t begin_merge(struct kv_sort *s)
{
    err_t err = spill(s);

    free_rows(s);
    s->window_bytes = s->memory_bytes / s->run_count;
    if (s->window_bytes < WINDOW_BYTES_MIN)
        s->window_bytes = WINDOW_BYTES_MIN;
    if (s->window_bytes > WINDOW_BYTES_MAX)
        s->window_bytes = WINDOW_BYTES_MAX;
    s->heap = mem_alloc(s->run_count * sizeof *s->heap);
    for (size_t i = 0; err == OK && i < s->run_count; i++) {
        err = look(s, &s->runs[i]);
        s->heap[s->heap_count++] = &s->runs[i];
    }
    for (size_t i = s->heap_count / 2; err == OK && i-- > 0;)
        sink(s, i);
    return err;
}

static err_t next_of_runs(struct kv_sort *s)
{
    struct run *r = s->heap[0];
    err_t err = OK;

    pass(r);
    if (at_end(r)) {
        buf_deinit(&r->window);
        s->heap[0] = s->heap[--s->heap_count];
    } else {
        err = look(s, r);
    }
    if (err == OK && s->heap_count > 0)
        sink(s, 0);
    return err;
}

/* --- reading --------------------------------------------------------------------------------------------- */

static err_t step(struct kv_sort *s)
{
    if (s->reading && s->run_count > 0)
        return s->heap_count > 0 ? next_of_runs(s) : OK;
    if (s->reading) {
        s->next++;
        return OK;
    }
    s->reading = true;
    if (s->run_count > 0)
        return begin_merge(s);
    sort_items(s);
    return OK;
}

err_t kv_sort_next(struct kv_sort *s, struct bytes *key, struct bytes *value)
{
    uint32_t key_len, value_len;
    err_t err = step(s);

    if (err != OK)
        return err;
    if (s->run_count > 0) {
        if (s->heap_count == 0)
            return ERR_NOT_FOUND;
        *key = s->heap[0]->key;
        return value_of(s, s->heap[0], value);
    }
    if (s->next >= s->item_count)
        return ERR_NOT_FOUND;
    row_lengths(s->items[s->next].row, &key_len, &value_len);
    *key = row_key(s->items[s->next].row);
    *value = bytes_of(key->data + key_len, value_len);
    return OK;
}
