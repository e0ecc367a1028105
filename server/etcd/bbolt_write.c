/* Bulk loading: pages are filled, written and forgotten. One page per level is open; when it is
 * full, it gets the next number and its first key goes into the open page of the level above. */
#include "base/mem.h"
#include "server/etcd/bbolt_page.h"

enum {
    /* A leaf may end with this much unused space, or with this part of its length. */
    LEAF_UNUSED_BYTES_MAX = 512,
    LEAF_UNUSED_PART = 16,
};

struct open_page {
    uint16_t count;
    size_t data_len; /* keys and values */
    size_t first_key_len, last_key_len;
    /* `pos` counts from the beginning of the data until the page is complete */
    struct buf elements;
    struct buf data; /* both stay empty in the first pass */
};

struct bbolt_writer {
    struct bbolt_shape shape;                  /* from the first pass */
    struct buf *out;                           /* NULL: this is the first pass */
    uint64_t next;                             /* page number */
    struct open_page levels[BBOLT_LEVELS_MAX]; /* 0: the leaves */
    size_t level_count;
    bool in_bucket;
    uint32_t is_bucket; /* what the leaves say of their items */
    struct buf names;   /* of the buckets, each with its length before and its root behind it */
};

/* --- pages --------------------------------------------------------------------------------------------- */

static size_t page_len(const struct open_page *p)
{
    return sizeof(struct page_header) + p->count * sizeof(struct leaf_element) + p->data_len;
}

static void append_zeros(struct buf *out, size_t len)
{
    memset(buf_reserve(out, len), 0, len);
    buf_advance(out, len);
}

static void set_positions(struct open_page *p, size_t pos_at)
{
    for (uint32_t i = 0; i < p->count; i++) {
        uint8_t *field = p->elements.data + i * sizeof(struct leaf_element) + pos_at;
        uint32_t pos;

        memcpy(&pos, field, sizeof pos);
        pos += (p->count - i) * (uint32_t)sizeof(struct leaf_element);
        memcpy(field, &pos, sizeof pos);
    }
}

/* Gives the page its number, writes it, and empties it. */
static uint64_t write_page(struct bbolt_writer *w, size_t level)
{
    struct open_page *p = &w->levels[level];
    uint64_t pages = (page_len(p) + BBOLT_PAGE_BYTES - 1) / BBOLT_PAGE_BYTES;
    struct page_header header = {.id = w->next,
                                 .flags = level == 0 ? PAGE_LEAF : PAGE_BRANCH,
                                 .count = p->count,
                                 .overflow = (uint32_t)pages - 1};

    if (w->out != NULL) {
        set_positions(p, level == 0 ? offsetof(struct leaf_element, pos) : offsetof(struct branch_element, pos));
        buf_append(w->out, &header, sizeof header);
        buf_append_bytes(w->out, buf_bytes(&p->elements));
        buf_append_bytes(w->out, buf_bytes(&p->data));
        append_zeros(w->out, (size_t)(pages * BBOLT_PAGE_BYTES - page_len(p)));
    }
    w->next += pages;
    p->count = 0;
    p->data_len = 0;
    buf_clear(&p->elements);
    buf_clear(&p->data);
    return header.id;
}

static void add_item(struct bbolt_writer *w, size_t level, const void *element, struct bytes key, struct bytes value)
{
    struct open_page *p = &w->levels[level];

    if (p->count++ == 0)
        p->first_key_len = key.len;
    p->last_key_len = key.len;
    p->data_len += key.len + value.len;
    if (w->out == NULL)
        return;
    buf_append(&p->elements, element, sizeof(struct leaf_element));
    buf_append_bytes(&p->data, key);
    buf_append_bytes(&p->data, value);
}

static bool branch_takes(const struct open_page *p, size_t len)
{
    return p->count <= 2 || page_len(p) + sizeof(struct branch_element) + len <= BBOLT_PAGE_BYTES;
}

/* A leaf grows into overflow pages until little of its last one is unused, which is certain at 64 KiB. With one leaf for each
 * record, values of 4 KiB would double the file. */
static bool leaf_takes(const struct open_page *p, size_t len)
{
    const size_t unused = -page_len(p) % BBOLT_PAGE_BYTES;

    return p->count == 0 || sizeof(struct leaf_element) + len <= unused ||
           (unused > LEAF_UNUSED_BYTES_MAX && unused > page_len(p) / LEAF_UNUSED_PART);
}

/* --- levels -------------------------------------------------------------------------------------------- */

static void add_child(struct bbolt_writer *w, size_t level, struct bytes key, uint64_t child);

/* Writes the open page, and names it in the level above. */
static void close_page(struct bbolt_writer *w, size_t level)
{
    struct open_page *p = &w->levels[level];
    struct buf key = {0};
    struct bytes first = {.len = p->first_key_len};
    uint64_t id;

    if (w->out != NULL) {
        buf_append(&key, p->data.data, first.len);
        first.data = key.data;
    }
    id = write_page(w, level);
    add_child(w, level + 1, first, id);
    buf_deinit(&key);
}

struct child {
    struct buf key;
    struct branch_element element;
};

static void take_last_child(struct bbolt_writer *w, struct open_page *p, struct child *out)
{
    p->count--;
    p->data_len -= p->last_key_len;
    if (w->out == NULL)
        return;
    p->elements.len -= sizeof out->element;
    memcpy(&out->element, p->elements.data + p->elements.len, sizeof out->element);
    p->data.len = p->data_len;
    buf_append(&out->key, p->data.data + p->data.len, p->last_key_len);
}

/* Every branch has two children or more, also the last one of its level: so a full page leaves one
 * to the next. */
static void close_branch(struct bbolt_writer *w, size_t level)
{
    struct open_page *p = &w->levels[level];
    struct bytes key = {.len = p->last_key_len};
    struct child last = {0};

    take_last_child(w, p, &last);
    close_page(w, level);
    key.data = last.key.data;
    last.element.pos = 0;
    add_item(w, level, &last.element, key, (struct bytes){0});
    buf_deinit(&last.key);
}

static void add_child(struct bbolt_writer *w, size_t level, struct bytes key, uint64_t child)
{
    struct open_page *p = &w->levels[level];
    struct branch_element element = {.key_len = (uint32_t)key.len, .child = child};

    assert(level < BBOLT_LEVELS_MAX);
    if (level == w->level_count)
        w->level_count++;
    if (!branch_takes(p, key.len))
        close_branch(w, level);
    element.pos = (uint32_t)p->data_len;
    add_item(w, level, &element, key, (struct bytes){0});
}

static void add_record(struct bbolt_writer *w, struct bytes key, struct bytes value)
{
    struct open_page *p = &w->levels[0];
    struct leaf_element element = {
        .is_bucket = w->is_bucket, .key_len = (uint32_t)key.len, .value_len = (uint32_t)value.len};

    if (!leaf_takes(p, key.len + value.len))
        close_page(w, 0);
    element.pos = (uint32_t)p->data_len;
    add_item(w, 0, &element, key, value);
}

/* Closes what is open, from the leaves up. The last page is the root. */
static uint64_t end_tree(struct bbolt_writer *w)
{
    size_t level = 0;
    uint64_t root;

    while (level + 1 < w->level_count)
        close_page(w, level++);
    root = write_page(w, level);
    w->level_count = 1;
    return root;
}

/* --- the file ------------------------------------------------------------------------------------------ */

static void write_meta(struct bbolt_writer *w, uint64_t id, uint64_t txid)
{
    struct meta_page m = {.header = {.id = id, .flags = PAGE_META},
                          .magic = META_MAGIC,
                          .version = META_VERSION,
                          .page_bytes = BBOLT_PAGE_BYTES,
                          .names.root = w->shape.root,
                          .freelist = NO_FREELIST,
                          .pages = w->shape.pages,
                          .txid = txid};

    m.checksum = meta_checksum(&m);
    buf_append(w->out, &m, sizeof m);
    append_zeros(w->out, BBOLT_PAGE_BYTES - sizeof m);
}

struct bbolt_writer *bbolt_writer_new(const struct bbolt_shape *shape, struct buf *out)
{
    struct bbolt_writer *w = mem_zalloc(sizeof *w);

    w->level_count = 1;
    w->next = 2;
    if (shape == NULL)
        return w;
    w->shape = *shape;
    w->out = out;
    /* The next transaction, 3, will overwrite the older one. */
    write_meta(w, 0, BBOLT_WRITTEN_TXID);
    write_meta(w, 1, BBOLT_WRITTEN_TXID - 1);
    return w;
}

void bbolt_writer_free(struct bbolt_writer *w)
{
    if (w == NULL)
        return;
    for (size_t i = 0; i < BBOLT_LEVELS_MAX; i++) {
        buf_deinit(&w->levels[i].elements);
        buf_deinit(&w->levels[i].data);
    }
    buf_deinit(&w->names);
    mem_free(w);
}

static void end_bucket(struct bbolt_writer *w)
{
    uint64_t root;

    if (!w->in_bucket)
        return;
    root = end_tree(w);
    buf_append(&w->names, &root, sizeof root);
    w->in_bucket = false;
}

void bbolt_writer_bucket(struct bbolt_writer *w, struct bytes name)
{
    uint32_t len = (uint32_t)name.len;

    assert(name.len > 0 && name.len <= BBOLT_KEY_BYTES_MAX);
    end_bucket(w);
    buf_append(&w->names, &len, sizeof len);
    buf_append_bytes(&w->names, name);
    w->in_bucket = true;
}

void bbolt_writer_put(struct bbolt_writer *w, struct bytes key, struct bytes value)
{
    assert(w->in_bucket);
    assert(key.len > 0 && key.len <= BBOLT_KEY_BYTES_MAX && value.len <= BBOLT_VALUE_BYTES_MAX);
    add_record(w, key, value);
}

/* The tree of the buckets: like one of them, with their roots as values. */
static uint64_t write_names(struct bbolt_writer *w)
{
    w->is_bucket = 1;
    for (size_t at = 0; at < w->names.len;) {
        struct bucket_value value = {0};
        struct bytes name;
        uint32_t len;

        memcpy(&len, w->names.data + at, sizeof len);
        name = bytes_of(w->names.data + at + sizeof len, len);
        at += sizeof len + len;
        memcpy(&value.root, w->names.data + at, sizeof value.root);
        at += sizeof value.root;
        add_record(w, name, bytes_of(&value, sizeof value));
    }
    return end_tree(w);
}

err_t bbolt_writer_finish(struct bbolt_writer *w, struct bbolt_shape *shape)
{
    struct bbolt_shape found;

    end_bucket(w);
    found.root = write_names(w);
    found.pages = w->next;
    if (w->out != NULL && (found.root != w->shape.root || found.pages != w->shape.pages))
        return ERR_CORRUPT;
    *shape = found;
    return OK;
}
