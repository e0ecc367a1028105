#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/arena.h"
#include "base/buf.h"
#include "base/crc32c.h"
#include "base/digest.h"
#include "base/err.h"
#include "base/heap.h"
#include "base/mem.h"
#include "base/os/descriptors.h"
#include "base/os/folders.h"
#include "base/prng.h"
#include "base/u64_map.h"
#include "base/url.h"
#include "base/utf8.h"
#include "tests/lib/c/temp_dir.h"
#include "tests/unit/support/leak_check.h"

TestSuite(base, .fini = leak_check);

Test(base, crc32c_of_the_standard_check_string)
{
    cr_expect_eq(crc32c_update(0, "123456789", 9), 0xe3069283u);
    cr_expect_eq(crc32c_update(crc32c_update(0, "1234", 4), "56789", 5), 0xe3069283u);
    cr_expect_eq(crc32c_update(0, "", 0), 0u);
}

Test(base, crc32c_of_long_input_is_that_of_its_bytes)
{
    uint8_t data[2500];
    uint32_t bytewise = 0;

    for (size_t len = 1; len <= sizeof data; len++) {
        data[len - 1] = (uint8_t)(len * len + len / 7);
        bytewise = crc32c_update(bytewise, data + len - 1, 1);
        cr_assert_eq(crc32c_update(0, data, len), bytewise, "%zu bytes", len);
    }
}

Test(base, crc32c_of_two_parts_combines_to_that_of_the_whole)
{
    static uint8_t data[70000];

    for (size_t i = 0; i < sizeof data; i++)
        data[i] = (uint8_t)(i * i + i / 7);
    for (size_t len = 0; len <= sizeof data; len += 1 + len / 3) {
        const size_t first = sizeof data - len;
        cr_assert_eq(crc32c_combine(crc32c_update(0, data, first), crc32c_update(0, data + first, len), len),
                     crc32c_update(0, data, sizeof data), "%zu bytes", len);
    }
}

Test(base, digests_of_abc)
{
    uint8_t sha1[20], sha256[32];

    digest_sha1(BYTES_LIT("abc"), sha1);
    digest_sha256(BYTES_LIT("abc"), sha256);
    cr_expect_eq(be32_decode(sha1), 0xa9993e36u);
    cr_expect_eq(be32_decode(sha256), 0xba7816bfu);
}

Test(base, keys_order_by_unsigned_bytes_and_a_prefix_first)
{
    cr_expect_lt(bytes_cmp(BYTES_LIT("a"), BYTES_LIT("a\0")), 0);
    cr_expect_lt(bytes_cmp(BYTES_LIT("a"), BYTES_LIT("\xff")), 0);
    cr_expect_lt(bytes_cmp(BYTES_LIT(""), BYTES_LIT("\0")), 0);
    cr_expect_eq(bytes_cmp(BYTES_LIT("ab"), BYTES_LIT("ab")), 0);
}

Test(base, varints_are_protobufs)
{
    struct buf b = {0};

    buf_append_varint(&b, 300);
    cr_expect_eq(b.len, 2);
    cr_expect_eq(b.data[0], 0xac);
    cr_expect_eq(b.data[1], 0x02);
    buf_clear(&b);
    buf_append_varint(&b, UINT64_MAX);
    cr_expect_eq(b.len, 10);
    buf_deinit(&b);
}

Test(base, heap_gives_the_smallest_first_and_ties_in_order)
{
    enum { N = 500 };
    struct heap h = {0};
    struct heap_entry e[N] = {0};
    struct prng p;
    uint64_t last_key = 0, last_tie = 0;

    prng_init(&p, 7);
    for (size_t i = 0; i < N; i++) {
        e[i].tie = i;
        heap_set(&h, &e[i], prng_below(&p, 50));
    }
    for (size_t i = 0; i < N; i += 3)
        heap_set(&h, &e[i], prng_below(&p, 50));
    for (size_t i = 0; i < N; i += 5)
        heap_remove(&h, &e[i]);
    for (size_t left = N - N / 5; left > 0; left--) {
        struct heap_entry *min = heap_min(&h);
        cr_assert_not_null(min);
        cr_assert(min->key > last_key || (min->key == last_key && min->tie >= last_tie));
        last_key = min->key;
        last_tie = min->tie;
        heap_remove(&h, min);
    }
    cr_expect_null(heap_min(&h));
    heap_deinit(&h);
}

Test(base, u64_map_races_a_plain_array)
{
    enum { IDS = 300 };
    static char values[IDS];
    void *twin[IDS] = {0};
    struct u64_map m = {0};
    struct prng p;
    size_t live = 0;

    prng_init(&p, 3);
    for (int step = 0; step < 20000; step++) {
        size_t i = prng_below(&p, IDS);
        uint64_t id = (i + 1) << 32 | 5; /* the low bits alone would collide */
        if (prng_below(&p, 2) == 0) {
            live += twin[i] == NULL;
            twin[i] = &values[i];
            u64_map_set(&m, id, &values[i]);
        } else {
            cr_assert_eq(u64_map_remove(&m, id), twin[i]);
            live -= twin[i] != NULL;
            twin[i] = NULL;
        }
        i = prng_below(&p, IDS);
        cr_assert_eq(u64_map_get(&m, (i + 1) << 32 | 5), twin[i]);
        cr_assert_eq(m.count, live);
    }
    u64_map_deinit(&m);
}

Test(base, arena_takes_the_text_of_a_buffer)
{
    struct arena a = {0};
    struct buf text = {0};
    const char *empty = arena_take_text(&a, &text), *word;

    buf_append_str(&text, "word");
    word = arena_take_text(&a, &text);
    cr_expect_str_eq(empty, "");
    cr_expect_str_eq(word, "word");
    arena_deinit(&a);
}

Test(base, arena_hands_out_aligned_memory_of_any_size)
{
    struct arena a = {0};

    for (int round = 0; round < 3; round++) {
        for (size_t size = 1; size < 20000; size = size * 3 + 1) {
            uint8_t *p = arena_alloc(&a, size);
            cr_assert_eq((uintptr_t)p % 16, 0);
            memset(p, 0xaa, size);
        }
        cr_expect_eq(bytes_cmp(arena_copy(&a, BYTES_LIT("xyz")), BYTES_LIT("xyz")), 0);
        arena_reset(&a);
    }
    arena_deinit(&a);
}

Test(base, utf8_is_the_shortest_form_of_a_character_that_there_can_be)
{
    static const char *const good[] = {
        "", "a\x7f", "\xc2\x80", "\xe0\xa0\x80", "\xed\x9f\xbf", "\xf0\x90\x80\x80", "\xf4\x8f\xbf\xbf"};
    static const char *const bad[] = {"\x80",
                                      "a\xfc",
                                      "\xc1\xbf",
                                      "\xc2",
                                      "\xc2z",
                                      "\xe0\x9f\xbf",
                                      "\xed\xa0\x80",
                                      "\xf0\x8f\xbf\xbf",
                                      "\xf4\x90\x80\x80"};

    for (size_t i = 0; i < ARRAY_LEN(good); i++)
        cr_expect(utf8_is_valid(bytes_str(good[i])), "good %zu", i);
    for (size_t i = 0; i < ARRAY_LEN(bad); i++)
        cr_expect_not(utf8_is_valid(bytes_str(bad[i])), "bad %zu", i);
}

Test(base, urls_are_taken_apart)
{
    static const struct {
        const char *url;
        bool known, secure, is_unix, has_port;
        const char *host, *port;
    } rows[] = {
        {"http://a:1", true, false, false, true, "a", "1"},
        {"https://[::1]:http", true, true, false, true, "::1", "http"},
        {"http://:", true, false, false, true, "", ""},
        {"http://a", true, false, false, false, NULL, NULL},
        {"http://::1:2", true, false, false, false, NULL, NULL},
        {"http://[a:2", true, false, false, false, NULL, NULL},
        {"http://[a]b:2", true, false, false, false, NULL, NULL},
        {"unix:///a/b", true, false, true, false, NULL, NULL},
        {"unixs://b:1", true, true, true, true, "b", "1"},
        {"https://", false, false, false, false, NULL, NULL},
        {"https:", false, false, false, false, NULL, NULL},
        {"HTTP://a:1", false, false, false, false, NULL, NULL},
        {"", false, false, false, false, NULL, NULL},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct url url = {0};
        struct bytes host, port;
        cr_expect_eq(url_parse(rows[i].url, &url), rows[i].known, "%s", rows[i].url);
        cr_expect_eq(url_is_secure(rows[i].url), rows[i].secure, "%s", rows[i].url);
        cr_expect_eq(url_is_unix(rows[i].url), rows[i].is_unix, "%s", rows[i].url);
        if (!rows[i].known)
            continue;
        cr_expect_eq(url_split(bytes_str(url.rest), &host, &port), rows[i].has_port, "%s", rows[i].url);
        if (rows[i].has_port) {
            cr_expect(bytes_eq(host, bytes_str(rows[i].host)), "%s", rows[i].url);
            cr_expect(bytes_eq(port, bytes_str(rows[i].port)), "%s", rows[i].url);
        }
    }
    cr_expect_str_eq(url_scheme(BYTES_LIT("HttpS")), "https");
    cr_expect_null(url_scheme(BYTES_LIT("ftp")));
    cr_expect_null(url_scheme(BYTES_LIT("")));
}

Test(base, connections_leave_room_for_files)
{
    static const struct {
        size_t limit, tables, connections_min, connections_max;
    } rows[] = {
        {0, 100, 0, 0},
        {150, 100, 0, 0},
        {151, 100, 1, 1},
        {256, 100, 50, 106},
        {1024, 200, 500, 774},
        {65536, 512, 60000, 64974},
        {SIZE_MAX, 512, 1 << 30, SIZE_MAX - 512 - 50},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct descriptors d = descriptors_share(rows[i].limit);
        cr_expect_geq(d.tables, rows[i].tables, "%zu: %zu", rows[i].limit, d.tables);
        cr_expect_leq(d.tables, 512, "%zu: %zu", rows[i].limit, d.tables);
        cr_expect_geq(d.connections, rows[i].connections_min, "%zu: %zu", rows[i].limit, d.connections);
        cr_expect_leq(d.connections, rows[i].connections_max, "%zu: %zu", rows[i].limit, d.connections);
        cr_expect(d.connections == 0 || d.connections + d.tables + 50 <= rows[i].limit, "%zu", rows[i].limit);
    }
}

Test(base, folders_are_made_with_all_above_them)
{
    char top[] = "/tmp/folders-XXXXXX", path[64], none[64];
    static const char *const made[] = {"/a/b/c", "/a/b", "/a", "/d", ""};

    temp_dir_make(top);
    snprintf(path, sizeof path, "%s/a//b/", top);
    cr_expect_eq(folders_make(path, 0700), OK);
    cr_expect_eq(folders_make(path, 0700), OK);
    snprintf(path, sizeof path, "%s/a/b/c/file", top);
    cr_expect_eq(folders_make_above(path, 0700), OK);
    cr_expect(access(path, F_OK) != 0);
    snprintf(path, sizeof path, "%s/d/file", top);
    cr_expect_eq(folders_make_between(top, path, 0700), OK);
    snprintf(none, sizeof none, "%s/none", top);
    snprintf(path, sizeof path, "%s/none/e/file", top);
    cr_expect_eq(folders_make_between(none, path, 0700), ERR_NOT_FOUND);
    cr_expect_eq(errno, ENOENT);
    for (size_t i = 0; i < ARRAY_LEN(made); i++) {
        snprintf(path, sizeof path, "%s%s", top, made[i]);
        cr_expect_eq(rmdir(path), 0, "%s", path);
    }
}
