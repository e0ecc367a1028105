#include "storage/rocksdb/record_reader.h"

#include <pthread.h>
#include <stdatomic.h>

#include "base/list.h"
#include "base/mem.h"
#include "storage/kv/kv_memory_only.h"

enum {
    ADMIT_ONE_IN = 8, /* of the blocks that are read again while the cache is full */
    BLOCK_SHARE = 16, /* one block may take at most 1/16 of the cache */
};

struct record_block {
    atomic_uint refs;
    size_t len;
    struct record_position after, last; /* its keys lie between them */
    /* While it is cached, under the lock: */
    struct list link;
    struct record_block **slot;
    bool used;
    uint8_t data[];
};

struct file {
    unsigned refs; /* under the lock, like all that changes here */
    char *path;
    struct record_position first, last;
    enum { FILE_CLOSED, FILE_OPENING, FILE_OPEN, FILE_UNUSABLE } state;
    struct record_file index;
    uint8_t *read_before; /* for each block */
    struct file *next_obsolete;
};

struct record_reader {
    pthread_mutex_t lock;
    size_t bytes_max, index_bytes, block_bytes;
    size_t open_count, open_max;
    struct file **files;
    size_t file_count;
    struct file *_Atomic obsolete; /* still open */
    struct list blocks;            /* the clock's hand is at the first one */
    unsigned refused;              /* blocks since the full cache admitted one */
};

struct record_reader *record_reader_new(size_t bytes_max, size_t open_files_max)
{
    struct record_reader *r = mem_alloc(sizeof *r);

    *r = (struct record_reader){.bytes_max = bytes_max, .open_max = open_files_max};
    pthread_mutex_init(&r->lock, NULL);
    list_init(&r->blocks);
    return r;
}

void record_reader_free(struct record_reader *r)
{
    record_reader_set_files(r, NULL, 0);
    record_reader_close_obsolete(r);
    mem_free(r->files);
    pthread_mutex_destroy(&r->lock);
    mem_free(r);
}

/* --- the cache, under the lock ----------------------------------------------------------------------------- */

void record_block_unref(struct record_block *b)
{
    if (b != NULL && atomic_fetch_sub_explicit(&b->refs, 1, memory_order_acq_rel) == 1)
        mem_free(b);
}

static struct record_block *block_ref(struct record_block *b)
{
    atomic_fetch_add_explicit(&b->refs, 1, memory_order_relaxed);
    return b;
}

static void evict(struct record_reader *r, struct record_block *b)
{
    r->block_bytes -= sizeof *b + b->len;
    list_remove(&b->link);
    *b->slot = NULL;
    record_block_unref(b);
}

static bool has_room(const struct record_reader *r, size_t bytes)
{
    return r->index_bytes + r->block_bytes + bytes <= r->bytes_max;
}

static void make_room(struct record_reader *r, size_t bytes)
{
    while (!has_room(r, bytes) && !list_empty(&r->blocks)) {
        struct record_block *b = LIST_ENTRY(r->blocks.next, struct record_block, link);

        if (!b->used) {
            evict(r, b);
            continue;
        }
        b->used = false;
        list_remove(&b->link);
        list_add_tail(&r->blocks, &b->link);
    }
}

static void offer(struct record_reader *r, struct file *f, size_t number, struct record_block *b)
{
    const size_t bytes = sizeof *b + b->len;
    const bool again = f->read_before[number] != 0;

    f->read_before[number] = 1;
    if (!again || f->index.blocks[number].kept != NULL || bytes > r->bytes_max / BLOCK_SHARE ||
        (!has_room(r, bytes) && ++r->refused % ADMIT_ONE_IN != 0))
        return;
    make_room(r, bytes);
    b->slot = &f->index.blocks[number].kept;
    *b->slot = block_ref(b);
    list_add_tail(&r->blocks, &b->link);
    r->block_bytes += bytes;
}

void record_reader_age(struct record_reader *r)
{
    pthread_mutex_lock(&r->lock);
    LIST_EACH_SAFE(it, next, &r->blocks) {
        struct record_block *b = LIST_ENTRY(it, struct record_block, link);

        if (b->used)
            b->used = false;
        else
            evict(r, b);
    }
    pthread_mutex_unlock(&r->lock);
}

/* --- files, under the lock --------------------------------------------------------------------------------- */

static size_t index_bytes(const struct record_file *f)
{
    return f->block_count * (sizeof *f->blocks + 1);
}

static void file_unref(struct record_reader *r, struct file *f)
{
    if (--f->refs > 0)
        return;
    mem_free(f->read_before);
    mem_free(f->path);
    if (f->state != FILE_OPEN) {
        mem_free(f);
        return;
    }
    for (size_t i = 0; i < f->index.block_count; i++)
        if (f->index.blocks[i].kept != NULL)
            evict(r, f->index.blocks[i].kept);
    r->index_bytes -= index_bytes(&f->index);
    mem_free(f->index.blocks);
    f->index.blocks = NULL;
    f->next_obsolete = r->obsolete;
    r->obsolete = f;
}

bool record_reader_has_obsolete(const struct record_reader *r)
{
    return r->obsolete != NULL;
}

void record_reader_close_obsolete(struct record_reader *r)
{
    pthread_mutex_lock(&r->lock);
    for (struct file *f; (f = r->obsolete) != NULL; r->open_count--) {
        r->obsolete = f->next_obsolete;
        pthread_mutex_unlock(&r->lock);
        record_file_close(&f->index);
        mem_free(f);
        pthread_mutex_lock(&r->lock);
    }
    pthread_mutex_unlock(&r->lock);
}

static struct file *known_or_new(struct record_reader *r, const struct record_reader_file *listed)
{
    struct file *f;

    for (size_t i = 0; i < r->file_count; i++) {
        f = r->files[i];
        if (record_position_cmp(f->last, listed->last) == 0 && strcmp(f->path, listed->path) == 0) {
            f->refs++;
            return f;
        }
    }
    f = mem_alloc(sizeof *f);
    *f = (struct file){.refs = 1, .path = mem_strdup(listed->path), .first = listed->first, .last = listed->last};
    return f;
}

void record_reader_set_files(struct record_reader *r, const struct record_reader_file *files, size_t count)
{
    struct file **now = mem_realloc_array(NULL, count, sizeof(struct file *));

    pthread_mutex_lock(&r->lock);
    for (size_t i = 0; i < count; i++)
        now[i] = known_or_new(r, &files[i]);
    for (size_t i = 0; i < r->file_count; i++)
        file_unref(r, r->files[i]);
    mem_free(r->files);
    r->files = now;
    r->file_count = count;
    pthread_mutex_unlock(&r->lock);
}

/* Deletions make the ranges of newer files overlap those of older ones. The record is in the oldest. */
static struct file *file_of(const struct record_reader *r, struct record_position at)
{
    for (size_t i = 0; i < r->file_count; i++)
        if (record_position_cmp(at, r->files[i]->last) <= 0 && record_position_cmp(at, r->files[i]->first) >= 0)
            return r->files[i];
    return NULL;
}

/* Releases the lock meanwhile; other threads then ask RocksDB. */
static void open_file(struct record_reader *r, struct file *f)
{
    const size_t room = r->bytes_max / 2 > r->index_bytes ? r->bytes_max / 2 - r->index_bytes : 0;
    bool opened;

    if (r->open_count >= r->open_max || room == 0)
        return;
    f->state = FILE_OPENING;
    r->open_count++;
    pthread_mutex_unlock(&r->lock);
    opened = record_file_open(f->path, room, &f->index);
    pthread_mutex_lock(&r->lock);
    f->state = opened ? FILE_OPEN : FILE_UNUSABLE;
    if (!opened) {
        r->open_count--;
        return;
    }
    f->read_before = mem_zalloc(f->index.block_count);
    r->index_bytes += index_bytes(&f->index);
    make_room(r, 0);
}

/* --- lookups ----------------------------------------------------------------------------------------------- */

static struct record_position last_of(const struct record_file *f, size_t number)
{
    return (struct record_position){f->blocks[number].main, f->blocks[number].sub};
}

static struct record_block *read_block(const struct record_file *f, size_t number, uint64_t *read_bytes)
{
    size_t len, stored;
    struct record_block *b = record_file_read(f, number, offsetof(struct record_block, data), &len, &stored);

    *read_bytes += stored;
    if (b == NULL)
        return NULL;
    atomic_init(&b->refs, 1);
    b->len = len;
    b->after = number == 0 ? (struct record_position){0} : last_of(f, number - 1);
    b->last = last_of(f, number);
    b->used = false;
    return b;
}

/* Under the lock, which it releases while it reads. */
static struct record_block *block_in(struct record_reader *r, struct file *f, struct record_position at,
                                     uint64_t *read_bytes)
{
    const size_t number = record_file_find(&f->index, at);
    struct record_block *b;

    if (number == f->index.block_count)
        return NULL;
    b = f->index.blocks[number].kept;
    if (b != NULL) {
        b->used = true;
        return block_ref(b);
    }
    if (kv_memory_only_is_on())
        return NULL;
    pthread_mutex_unlock(&r->lock);
    b = read_block(&f->index, number, read_bytes);
    pthread_mutex_lock(&r->lock);
    if (b != NULL)
        offer(r, f, number, b);
    return b;
}

static struct record_block *block_of(struct record_reader *r, struct record_position at, uint64_t *read_bytes)
{
    struct record_block *b = NULL;
    struct file *f;

    pthread_mutex_lock(&r->lock);
    f = file_of(r, at);
    if (f != NULL) {
        f->refs++;
        if (f->state == FILE_CLOSED && !kv_memory_only_is_on())
            open_file(r, f);
        if (f->state == FILE_OPEN)
            b = block_in(r, f, at, read_bytes);
        file_unref(r, f);
    }
    pthread_mutex_unlock(&r->lock);
    return b;
}

static bool block_has(const struct record_block *b, struct record_position at, struct bytes key, struct bytes *record)
{
    return b != NULL && record_position_cmp(at, b->after) > 0 && record_position_cmp(at, b->last) <= 0 &&
           record_block_find(bytes_of(b->data, b->len), key, record);
}

bool record_reader_get(struct record_reader *r, struct bytes key, struct record_block **held, struct bytes *record,
                       uint64_t *read_bytes)
{
    const struct record_position at = record_position_of(key);

    if (block_has(*held, at, key, record))
        return true;
    record_block_unref(*held); /* first, so that the next block reuses its memory */
    *held = block_of(r, at, read_bytes);
    return block_has(*held, at, key, record);
}
