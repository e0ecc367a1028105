#include <criterion/criterion.h>

#include "base/prng.h"
#include "storage/kv/kv_row.h"
#include "tests/unit/support/leak_check.h"

TestSuite(kv_row, .fini = leak_check);

static void expect_bytes(struct bytes got, const char *want, size_t len)
{
    cr_expect(bytes_eq(got, bytes_of(want, len)));
}

/* docs/etcd/etcd-files.md 8 */
Test(kv_row, history_rows_are_etcds)
{
    const struct kv_version v = {.create = 200, .main = 200, .version = 1, .value_len = 4};
    const struct kv_version leased = {.create = 200, .main = 200, .version = 1, .lease = 0x3a18a1f99b00a8ce};
    const struct kv_version tombstone = {.main = 202};
    uint8_t key[KV_TOMBSTONE_REVISION_BYTES];
    struct buf record = {0};

    expect_bytes(kv_revision_encode(200, 0, false, key), "\0\0\0\0\0\0\0\xc8_\0\0\0\0\0\0\0\0", 17);
    kv_record_head(BYTES_LIT("k199"), &v, &record);
    buf_append_str(&record, "v199");
    kv_record_tail(&v, &record);
    expect_bytes(buf_bytes(&record), "\x0a\x04k199\x10\xc8\x01\x18\xc8\x01\x20\x01\x2a\x04v199", 20);
    cr_expect_eq(kv_record_bytes(4, &v), 37);

    buf_clear(&record);
    kv_record_tail(&leased, &record);
    expect_bytes(buf_bytes(&record), "\x30\xce\xd1\x82\xd8\x99\xbf\xa8\x8c\x3a", 10);

    expect_bytes(kv_revision_encode(202, 0, true, key), "\0\0\0\0\0\0\0\xca_\0\0\0\0\0\0\0\0t", 18);
    buf_clear(&record);
    kv_record_head(BYTES_LIT("k5"), &tombstone, &record);
    kv_record_tail(&tombstone, &record);
    expect_bytes(buf_bytes(&record), "\x0a\x02k5", 4);
    cr_expect_eq(kv_record_bytes(2, &tombstone), 22);
    buf_deinit(&record);
}

static int64_t random_number(struct prng *p)
{
    return (int64_t)(prng_next(p) >> prng_below(p, 64));
}

Test(kv_row, rows_come_back_as_they_were)
{
    struct prng p;
    struct buf record = {0};

    prng_init(&p, 4);
    for (int i = 0; i < 5000; i++) {
        struct kv_version v = {.create = random_number(&p) & INT64_MAX,
                               .main = random_number(&p) & INT64_MAX,
                               .version = 1 + (random_number(&p) & 0xffffffff),
                               .lease = random_number(&p),
                               .sub = (uint32_t)random_number(&p),
                               .value_len = (uint32_t)prng_below(&p, 300)};
        uint8_t latest[KV_LATEST_HEADER_BYTES + 300] = {0}, row[KV_VERSION_ROW_BYTES], text[300];
        uint8_t revision[KV_TOMBSTONE_REVISION_BYTES];
        struct kv_version got;
        struct bytes key = bytes_of(text, 1 + prng_below(&p, 200)), value = bytes_of(text, v.value_len), got_key,
                     got_value;
        bool tombstone;
        for (size_t b = 0; b < sizeof text; b++)
            text[b] = (uint8_t)prng_below(&p, 4);

        kv_latest_encode(&v, latest);
        cr_assert_eq(kv_latest_decode(bytes_of(latest, KV_LATEST_HEADER_BYTES + v.value_len), &got, &got_value), OK);
        cr_assert_eq(memcmp(&got, &v, sizeof v), 0);
        cr_assert_eq(got_value.len, v.value_len);

        got = (struct kv_version){.main = v.main, .sub = v.sub};
        cr_assert_eq(kv_version_row_decode(kv_version_row_encode(&v, row), &got), OK);
        cr_assert_eq(memcmp(&got, &v, sizeof v), 0);

        cr_assert_eq(kv_revision_decode(kv_revision_encode(v.main, v.sub, i % 2 == 0, revision), &got.main, &got.sub,
                                        &tombstone),
                     OK);
        cr_assert(got.main == v.main && got.sub == v.sub && tombstone == (i % 2 == 0));

        buf_clear(&record);
        kv_record_head(key, &v, &record);
        buf_append_bytes(&record, value);
        kv_record_tail(&v, &record);
        cr_assert_eq((int64_t)record.len + KV_REVISION_BYTES, kv_record_bytes(key.len, &v));
        cr_assert_eq(kv_record_decode(buf_bytes(&record), &got_key, &got, &got_value), OK);
        got.sub = v.sub;
        cr_assert_eq(memcmp(&got, &v, sizeof v), 0);
        cr_assert(bytes_eq(got_key, key) && bytes_eq(got_value, value));
    }
    buf_deinit(&record);
}

static struct bytes random_key(struct prng *p, uint8_t out[6])
{
    static const uint8_t interesting[] = {0, 1, 2, 'a', 0xfe, 0xff};
    size_t len = 1 + prng_below(p, 6);

    for (size_t i = 0; i < len; i++)
        out[i] = interesting[prng_below(p, sizeof interesting)];
    return bytes_of(out, len);
}

Test(kv_row, version_keys_sort_by_key_and_the_newest_first)
{
    struct prng p;

    prng_init(&p, 8);
    for (int i = 0; i < 20000; i++) {
        uint8_t space[2][6];
        struct bytes keys[2] = {random_key(&p, space[0]), random_key(&p, space[1])}, escaped;
        int64_t mains[2] = {(int64_t)prng_below(&p, 3), (int64_t)prng_below(&p, 3)}, main;
        uint32_t subs[2] = {(uint32_t)prng_below(&p, 3), (uint32_t)prng_below(&p, 3)}, sub;
        struct buf rows[2] = {0}, back = {0};
        int want = bytes_cmp(keys[0], keys[1]), got;
        if (want == 0)
            want = mains[0] != mains[1] ? (mains[0] < mains[1]) - (mains[0] > mains[1])
                                        : (subs[0] < subs[1]) - (subs[0] > subs[1]);
        for (int k = 0; k < 2; k++) {
            kv_key_escape(keys[k], &rows[k]);
            kv_version_key_append(mains[k], subs[k], &rows[k]);
        }
        got = bytes_cmp(buf_bytes(&rows[0]), buf_bytes(&rows[1]));
        cr_assert_eq((got > 0) - (got < 0), (want > 0) - (want < 0));
        cr_assert_eq(kv_version_key_decode(buf_bytes(&rows[0]), &escaped, &main, &sub), OK);
        cr_assert(main == mains[0] && sub == subs[0]);
        cr_assert_eq(kv_key_unescape(escaped, &back), OK);
        cr_assert(bytes_eq(buf_bytes(&back), keys[0]));
        buf_deinit(&rows[0]);
        buf_deinit(&rows[1]);
        buf_deinit(&back);
    }
}

static const struct {
    const char *name, *record;
    size_t len;
} bad_records[] = {
    {"nothing", "", 0},
    {"no key", "\x10\x02", 2},
    {"a key that is cut off", "\x0a\x05key", 5},
    {"a length that is cut off", "\x0a\x80", 2},
    {"a number of eleven bytes", "\x0a\x01k\x10\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01", 15},
    {"an unknown field", "\x0a\x01k\x38\x01", 5},
    {"a value longer than the record", "\x0a\x01k\x2a\xff\xff\xff\xff\xff\xff\xff\xff\x7f", 13},
};

Test(kv_row, records_that_are_none_are_damage)
{
    for (size_t i = 0; i < ARRAY_LEN(bad_records); i++) {
        struct kv_version v;
        struct bytes key, value;
        cr_expect_eq(kv_record_decode(bytes_of(bad_records[i].record, bad_records[i].len), &key, &v, &value),
                     ERR_CORRUPT, "%s", bad_records[i].name);
    }
}
