/* Files of etcd's format: what is written reads back, and nothing hostile gets further than a
 * report. (That etcd's own tools take them is shown by tests/server/recovery.) */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/prng.h"
#include "server/etcd/bbolt_page.h"
#include "tests/lib/fake/disk_memory.h"
#include "tests/unit/support/leak_check.h"

TestSuite(bbolt, .fini = leak_check);

/* --- contents ------------------------------------------------------------------------------------------ */

struct content { /* made up anew wherever it is needed */
    const char *name;
    uint32_t buckets, records; /* each */
    size_t key_extra, value_bytes_max;
};

static const struct content contents[] = {
    {"one empty bucket", 1, 0, 0, 0},
    {"ten empty buckets", 10, 0, 0, 0},
    {"one record", 1, 1, 0, 100},
    {"a few levels", 2, 30000, 0, 100},
    {"values of many pages", 1, 60, 0, 100000},
    {"long keys", 1, 300, 3000, 10},
    {"many buckets", 500, 3, 0, 50},
    {"records of about a page", 1, 2000, 0, 5000},
};

static struct bytes bucket_name(uint32_t i, char out[32])
{
    return bytes_of(out, (size_t)snprintf(out, 32, "bucket %06u", i));
}

static void record_at(const struct content *c, uint32_t i, struct buf *key, struct buf *value)
{
    struct prng random;

    prng_init(&random, i);
    buf_clear(key);
    buf_clear(value);
    buf_printf(key, "key %08u", i);
    for (size_t n = c->key_extra > 0 ? prng_below(&random, c->key_extra) : 0; n > 0; n--)
        buf_append_byte(key, 'x');
    for (size_t n = prng_below(&random, c->value_bytes_max + 1); n > 0; n--)
        buf_append_byte(value, (uint8_t)(i + n));
}

static struct bbolt_shape pass(const struct content *c, const struct bbolt_shape *shape, struct buf *out)
{
    struct bbolt_writer *w = bbolt_writer_new(shape, out);
    struct buf key = {0}, value = {0};
    struct bbolt_shape found;
    char name[32];

    for (uint32_t b = 0; b < c->buckets; b++) {
        bbolt_writer_bucket(w, bucket_name(b, name));
        for (uint32_t i = 0; i < c->records; i++) {
            record_at(c, i, &key, &value);
            bbolt_writer_put(w, buf_bytes(&key), buf_bytes(&value));
        }
    }
    cr_assert_eq(bbolt_writer_finish(w, &found), OK, "%s", c->name);
    bbolt_writer_free(w);
    buf_deinit(&key);
    buf_deinit(&value);
    return found;
}

static struct buf file_of(const struct content *c)
{
    struct bbolt_shape shape = pass(c, NULL, NULL);
    struct buf out = {0};

    pass(c, &shape, &out);
    cr_assert_eq(out.len, bbolt_shape_bytes(&shape), "%s", c->name);
    return out;
}

/* --- files --------------------------------------------------------------------------------------------- */

static void put_file(struct disk *d, struct bytes content)
{
    struct disk_file *f;

    cr_assert_eq(d->ops->open(d, "db", DISK_CREATE, &f), OK);
    cr_assert_eq(d->ops->truncate(d, f, 0), OK);
    cr_assert_eq(d->ops->write(d, f, 0, &content, 1), OK);
    d->ops->close(d, f);
}

/* Walks to the end. The number of items, or -1 with the report. */
static int64_t walk(struct disk *d, struct bytes content, char report[256])
{
    struct bbolt_reader *r;
    struct bbolt_item item;
    int64_t count = 0;
    err_t err;

    put_file(d, content);
    err = bbolt_open(d, "db", report, 256, &r);
    if (err != OK) {
        cr_assert_eq(err, ERR_CORRUPT);
        cr_assert_neq(report[0], '\0');
        return -1;
    }
    while ((err = bbolt_next(r, &item)) == OK) {
        cr_assert_leq(item.key.len, BBOLT_KEY_BYTES_MAX);
        count++;
    }
    snprintf(report, 256, "%s", bbolt_report(r));
    cr_assert_eq(err == ERR_NOT_FOUND, report[0] == '\0', "%s: %s", err_text(err), report);
    if (err != ERR_NOT_FOUND)
        cr_assert_eq(bbolt_next(r, &item), ERR_CORRUPT);
    bbolt_close(r);
    return err == ERR_NOT_FOUND ? count : -1;
}

Test(bbolt, what_is_written_reads_back)
{
    struct disk *d = disk_memory_new(1);

    for (size_t n = 0; n < ARRAY_LEN(contents); n++) {
        const struct content *c = &contents[n];
        struct buf file = file_of(c), key = {0}, value = {0};
        struct bbolt_reader *r;
        struct bbolt_item item;
        char report[256], name[32];

        buf_append_str(&file, "what lies behind the last page is no part of it");
        put_file(d, buf_bytes(&file));
        cr_assert_eq(bbolt_open(d, "db", report, sizeof report, &r), OK, "%s: %s", c->name, report);
        for (uint32_t b = 0; b < c->buckets; b++) {
            cr_assert_eq(bbolt_next(r, &item), OK, "%s: %s", c->name, bbolt_report(r));
            cr_assert_eq(item.key.len, 0);
            for (uint32_t i = 0; i < c->records; i++) {
                record_at(c, i, &key, &value);
                cr_assert_eq(bbolt_next(r, &item), OK, "%s, record %u: %s", c->name, i, bbolt_report(r));
                cr_assert(bytes_eq(item.bucket, bucket_name(b, name)), "%s", c->name);
                cr_assert(bytes_eq(item.key, buf_bytes(&key)), "%s, record %u", c->name, i);
                cr_assert(bytes_eq(item.value, buf_bytes(&value)), "%s, record %u", c->name, i);
            }
        }
        cr_assert_eq(bbolt_next(r, &item), ERR_NOT_FOUND, "%s: %s", c->name, bbolt_report(r));
        cr_assert_eq(bbolt_pages_seen(r), bbolt_info(r)->pages, "%s: no page is free", c->name);
        bbolt_close(r);
        buf_deinit(&file);
        buf_deinit(&key);
        buf_deinit(&value);
    }
    disk_destroy(d);
}

Test(bbolt, records_of_any_size_leave_little_space_unused)
{
    enum { RECORDS = 1000 };

    for (size_t len = 300; len < 100000; len += len / 16) {
        struct bbolt_writer *w = bbolt_writer_new(NULL, NULL);
        struct bbolt_shape shape;
        uint8_t key[8];

        bbolt_writer_bucket(w, BYTES_LIT("key"));
        for (uint64_t i = 0; i < RECORDS; i++) {
            be64_encode(key, i);
            bbolt_writer_put(w, bytes_of(key, sizeof key), (struct bytes){.len = len});
        }
        cr_assert_eq(bbolt_writer_finish(w, &shape), OK);
        cr_expect_lt(bbolt_shape_bytes(&shape), RECORDS * (len + 64) * 8 / 7, "values of %zu bytes", len);
        bbolt_writer_free(w);
    }
}

Test(bbolt, one_bucket_can_be_looked_up)
{
    struct disk *d = disk_memory_new(1);
    struct buf file = file_of(&contents[6]);
    struct bbolt_reader *r;
    struct bbolt_item item;
    char report[256], name[32];

    put_file(d, buf_bytes(&file));
    cr_assert_eq(bbolt_open(d, "db", report, sizeof report, &r), OK);
    cr_assert_eq(bbolt_seek(r, bucket_name(77, name)), OK);
    cr_assert_eq(bbolt_next(r, &item), OK);
    cr_expect(bytes_eq(item.bucket, bucket_name(77, name)) && item.key.len == 0);
    cr_assert_eq(bbolt_next(r, &item), OK);
    cr_expect(bytes_eq(item.bucket, bucket_name(77, name)) && item.key.len > 0);
    cr_assert_eq(bbolt_seek(r, BYTES_LIT("nobody")), ERR_NOT_FOUND);
    cr_assert_eq(bbolt_seek(r, (struct bytes){0}), OK);
    cr_assert_eq(bbolt_next(r, &item), OK);
    cr_expect(bytes_eq(item.bucket, bucket_name(0, name)));
    bbolt_close(r);
    buf_deinit(&file);
    disk_destroy(d);
}

Test(bbolt, a_second_pass_that_differs_is_refused)
{
    struct bbolt_shape shape = pass(&contents[3], NULL, NULL), found;
    struct buf out = {0};
    struct bbolt_writer *w = bbolt_writer_new(&shape, &out);

    bbolt_writer_bucket(w, BYTES_LIT("b"));
    cr_expect_eq(bbolt_writer_finish(w, &found), ERR_CORRUPT);
    bbolt_writer_free(w);
    buf_deinit(&out);
}

/* --- damage -------------------------------------------------------------------------------------------- */

static const struct content small = {"small", 3, 200, 0, 60};

Test(bbolt, a_file_that_ends_too_early_is_refused)
{
    struct disk *d = disk_memory_new(1);
    struct buf file = file_of(&small);
    char report[256];

    for (size_t len = 0; len < file.len; len += 509)
        cr_expect_eq(walk(d, bytes_of(file.data, len), report), -1, "%zu of %zu bytes", len, file.len);
    cr_expect_eq(walk(d, buf_bytes(&file), report), 3 * 201, "%s", report);
    buf_deinit(&file);
    disk_destroy(d);
}

/* There are no checksums but in the metas: what counts is that nothing worse than a wrong value
 * comes of it. */
Test(bbolt, flipped_bits_are_found_or_harmless)
{
    struct disk *d = disk_memory_new(1);
    struct buf file = file_of(&small);
    size_t found = 0, count = 0;
    char report[256];

    for (size_t bit = 0; bit < 8 * file.len; bit += 1 + bit / 8 % 97, count++) {
        file.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
        found += walk(d, buf_bytes(&file), report) != 3 * 201;
        file.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
    cr_expect_gt(found, count / 100);
    buf_deinit(&file);
    disk_destroy(d);
}

Test(bbolt, one_torn_meta_is_survived_and_two_are_not)
{
    struct disk *d = disk_memory_new(1);
    struct buf file = file_of(&small);
    char report[256];

    file.data[20] ^= 1;
    cr_expect_eq(walk(d, buf_bytes(&file), report), 3 * 201, "%s", report);
    file.data[BBOLT_PAGE_BYTES + 20] ^= 1;
    cr_expect_eq(walk(d, buf_bytes(&file), report), -1);
    file.data[20] ^= 1;
    cr_expect_eq(walk(d, buf_bytes(&file), report), 3 * 201, "%s", report);
    buf_deinit(&file);
    disk_destroy(d);
}

static bool is_as_written(struct disk *d, struct bytes file)
{
    struct bbolt_reader *r;
    char report[256];
    bool is;

    cr_assert_gt(walk(d, file, report), 0, "%s", report);
    cr_assert_eq(bbolt_open(d, "db", report, sizeof report, &r), OK, "%s", report);
    is = bbolt_info(r)->is_as_written;
    bbolt_close(r);
    return is;
}

Test(bbolt, a_file_that_etcd_has_changed_is_told_from_ours)
{
    static const struct {
        const char *name;
        uint64_t txid, root_change; /* of the second meta */
        bool is_as_written;
    } rows[] = {{"ours", 1, 0, true}, {"opened", 3, 0, false}, {"defragmented", 1, 1, false}};
    struct disk *d = disk_memory_new(1);

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct buf file = file_of(&small);
        struct meta_page m;

        memcpy(&m, file.data + BBOLT_PAGE_BYTES, sizeof m);
        m.txid = rows[i].txid;
        m.names.root -= rows[i].root_change;
        m.checksum = meta_checksum(&m);
        memcpy(file.data + BBOLT_PAGE_BYTES, &m, sizeof m);
        cr_expect_eq(is_as_written(d, buf_bytes(&file)), rows[i].is_as_written, "%s", rows[i].name);
        buf_deinit(&file);
    }
    disk_destroy(d);
}

/* --- by hand: what our writer never makes ---------------------------------------------------------------- */

struct file { /* of eight pages */
    uint8_t bytes[8 * BBOLT_PAGE_BYTES];
};

static void put_meta(struct file *f, uint64_t root, uint64_t freelist)
{
    for (uint64_t id = 0; id < 2; id++) {
        struct meta_page m = {.header = {.id = id, .flags = PAGE_META},
                              .magic = META_MAGIC,
                              .version = META_VERSION,
                              .page_bytes = BBOLT_PAGE_BYTES,
                              .names.root = root,
                              .freelist = freelist,
                              .pages = 8,
                              .txid = 7 - id};
        m.checksum = meta_checksum(&m);
        memcpy(f->bytes + id * BBOLT_PAGE_BYTES, &m, sizeof m);
    }
}

static uint8_t *put_header(struct file *f, uint64_t id, uint16_t flags, uint16_t count)
{
    struct page_header h = {.id = id, .flags = flags, .count = count};

    memcpy(f->bytes + id * BBOLT_PAGE_BYTES, &h, sizeof h);
    return f->bytes + id * BBOLT_PAGE_BYTES + sizeof h;
}

/* A leaf with one item. */
static void put_leaf(struct file *f, uint64_t id, uint32_t is_bucket, const char *key, struct bytes value)
{
    struct leaf_element e = {is_bucket, sizeof e, (uint32_t)strlen(key), (uint32_t)value.len};
    uint8_t *at = put_header(f, id, PAGE_LEAF, 1);

    memcpy(at, &e, sizeof e);
    memcpy(at + sizeof e, key, e.key_len);
    memcpy(at + sizeof e + e.key_len, value.data, value.len);
}

/* A branch with children whose keys have one byte. */
static void put_branch(struct file *f, uint64_t id, const char *keys, const uint64_t *children)
{
    uint16_t count = (uint16_t)strlen(keys);
    uint8_t *at = put_header(f, id, PAGE_BRANCH, count);

    for (uint32_t i = 0; i < count; i++) {
        struct branch_element e = {(count - i) * (uint32_t)sizeof e + i, 1, children[i]};
        memcpy(at + i * sizeof e, &e, sizeof e);
        at[count * sizeof e + i] = (uint8_t)keys[i];
    }
}

static void put_bucket(struct file *f, uint64_t id, uint64_t root)
{
    struct bucket_value value = {root, 0};
    put_leaf(f, id, 1, "bucket", bytes_of(&value, sizeof value));
}

static void expect(const struct file *f, int64_t items, const char *words)
{
    struct disk *d = disk_memory_new(1);
    char report[256];

    cr_expect_eq(walk(d, bytes_of(f->bytes, sizeof f->bytes), report), items, "%s instead of '%s'", report, words);
    cr_expect(strstr(report, words) != NULL, "%s instead of '%s'", report, words);
    disk_destroy(d);
}

Test(bbolt, free_pages_are_used_by_nobody)
{
    struct file *f = mem_zalloc(sizeof *f);
    uint64_t *ids = (uint64_t *)(void *)put_header(f, 2, PAGE_FREELIST, 3);

    put_bucket(f, 3, 4);
    put_leaf(f, 4, 0, "key", BYTES_LIT("value"));
    ids[0] = 5, ids[1] = 6, ids[2] = 7;
    put_meta(f, 3, 2);
    expect(f, 2, "");
    ids[2] = 4;
    expect(f, -1, "page 4 at byte 16384: it is referenced twice, or is both free and in use");
    ids[2] = 6;
    expect(f, -1, "page 6 at byte 24576: it is referenced twice");
    ids[2] = 8;
    expect(f, -1, "the freelist contains page 8");
    put_header(f, 2, PAGE_FREELIST, 2);
    expect(f, -1, "1 pages are neither used nor free");
    put_header(f, 2, PAGE_FREELIST, 0xffff); /* the first one is the number */
    ids[0] = 3, ids[1] = 5, ids[2] = 6, ids[3] = 7;
    expect(f, 2, "");
    ids[0] = 1 << 20;
    expect(f, -1, "1048576 freelist entries do not fit in the page");
    mem_free(f);
}

Test(bbolt, a_bucket_may_lie_inside_of_its_value)
{
    struct file *f = mem_zalloc(sizeof *f);
    struct {
        struct bucket_value value;
        struct page_header header;
        struct leaf_element element;
        char record[8];
    } image = {.header = {.flags = PAGE_LEAF, .count = 1},
               .element = {0, 16, 3, 5},
               .record = {'k', 'e', 'y', 'v', 'a', 'l', 'u', 'e'}};

    put_leaf(f, 2, 1, "bucket", bytes_of(&image, sizeof image));
    put_meta(f, 2, NO_FREELIST);
    expect(f, 2, "");
    image.element.value_len = 6;
    put_leaf(f, 2, 1, "bucket", bytes_of(&image, sizeof image));
    expect(f, -1, "is outside the page");
    image.header.flags = PAGE_BRANCH;
    put_leaf(f, 2, 1, "bucket", bytes_of(&image, sizeof image));
    expect(f, -1, "its inline bucket is not a leaf");
    mem_free(f);
}

Test(bbolt, trees_that_are_none_are_refused)
{
    struct file *f = mem_zalloc(sizeof *f);
    uint64_t children[] = {4, 5, 6};

    put_meta(f, 2, NO_FREELIST);
    put_bucket(f, 2, 3);
    put_branch(f, 3, "bdf", children);
    put_leaf(f, 4, 0, "c", BYTES_LIT("1"));
    put_leaf(f, 5, 0, "d", BYTES_LIT("2"));
    put_leaf(f, 6, 0, "g", BYTES_LIT("3"));
    expect(f, 4, "");

    put_leaf(f, 4, 0, "a", BYTES_LIT("1")); /* below the branch's key */
    expect(f, -1, "page 4 at byte 16384: the key of element 0 is out of order");
    put_leaf(f, 4, 0, "e", BYTES_LIT("1")); /* above the next one */
    expect(f, -1, "page 3 at byte 12288: the key of element 1 is out of order");
    put_leaf(f, 4, 0, "d", BYTES_LIT("1")); /* twice */
    expect(f, -1, "is out of order");
    put_leaf(f, 4, 0, "c", BYTES_LIT("1"));

    children[1] = 4;
    put_branch(f, 3, "bdf", children);
    expect(f, -1, "page 4 at byte 16384: it is referenced twice");
    children[1] = 3;
    put_branch(f, 3, "bdf", children);
    expect(f, -1, "page 3 at byte 12288: it is referenced twice");
    children[1] = 9;
    put_branch(f, 3, "bdf", children);
    expect(f, -1, "page 9 is referred to, but the file has only 8");
    children[1] = 0;
    put_branch(f, 3, "bdf", children);
    expect(f, -1, "page 0 is referred to");
    children[1] = 7; /* zeroes */
    put_branch(f, 3, "bdf", children);
    expect(f, -1, "its header has page number 0");
    put_header(f, 7, PAGE_META, 0);
    expect(f, -1, "a page of type 0x4 is part of a tree");

    children[1] = 5;
    put_branch(f, 3, "bdf", children);
    put_leaf(f, 5, 1, "d", BYTES_LIT("2"));
    expect(f, -1, "nested buckets");
    put_leaf(f, 2, 0, "bucket", BYTES_LIT("0123456789abcdef"));
    expect(f, -1, "a value instead of a bucket");
    mem_free(f);
}
