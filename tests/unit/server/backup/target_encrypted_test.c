/* Encryption in front of a target in memory, whose objects the tests change. */
#include <criterion/criterion.h>

#include "server/backup/cipher.h"
#include "tests/unit/support/backup_target_memory.h"
#include "tests/unit/support/leak_check.h"

TestSuite(target_encrypted, .fini = leak_check);

#define KEY_A "00112233445566778899aabbccddeeff00112233445566778899AABBCCDDEEFF"
#define KEY_B "ff112233445566778899aabbccddeeff00112233445566778899aabbccddeeff"

struct fixture {
    struct memory_target *memory;
    struct backup_keys *keys;
    struct backup_target *target;
    struct buf content, got;
};

static struct backup_keys *keys_of(const char *text)
{
    struct backup_keys *keys = NULL;
    char report[256];

    cr_assert_eq(backup_keys_parse(bytes_str(text), report, sizeof report, &keys), OK, "%s", report);
    return keys;
}

/* With the object "a" of this size. */
static struct fixture fixture_new(size_t bytes)
{
    struct fixture f = {.memory = memory_target_new(), .keys = keys_of(KEY_A)};

    f.target = target_encrypted_new(&f.memory->base, f.keys);
    for (size_t i = 0; i < bytes; i++)
        buf_append_byte(&f.content, (uint8_t)("secret value"[i % 12]));
    cr_assert_eq(backup_target_put_bytes(f.target, "a", buf_bytes(&f.content)), OK);
    return f;
}

static void fixture_free(struct fixture *f)
{
    backup_target_close(f->target);
    backup_keys_free(f->keys);
    buf_deinit(&f->content);
    buf_deinit(&f->got);
}

static err_t get(struct fixture *f, const char *name)
{
    return backup_target_get_bytes(f->target, name, SIZE_MAX, &f->got);
}

static void use_keys(struct fixture *f, const char *text)
{
    struct backup_keys *other = keys_of(text);

    *f->keys = *other;
    backup_keys_free(other);
}

Test(target_encrypted, every_size_comes_back)
{
    const size_t sizes[] = {0,
                            1,
                            51,
                            52,
                            BACKUP_CHUNK_BYTES - 1,
                            BACKUP_CHUNK_BYTES,
                            BACKUP_CHUNK_BYTES + 1,
                            BACKUP_PART_BYTES,
                            BACKUP_PART_BYTES + 7};

    for (size_t i = 0; i < ARRAY_LEN(sizes); i++) {
        struct fixture f = fixture_new(sizes[i]);
        const struct buf *stored = &f.memory->objects[0].content;

        cr_expect_eq(stored->len, backup_cipher_stored_bytes(f.keys->all[0].id, sizes[i]));
        cr_expect_null(memmem(stored->data, stored->len, "secret", 6));
        cr_expect(get(&f, "a") == OK && bytes_eq(buf_bytes(&f.got), buf_bytes(&f.content)), "%zu bytes", sizes[i]);
        fixture_free(&f);
    }
}

Test(target_encrypted, every_changed_byte_and_every_truncation_is_detected)
{
    struct fixture f = fixture_new(100);
    struct buf *stored = &f.memory->objects[0].content;
    const size_t len = stored->len;

    for (size_t i = 0; i < len; i++) {
        stored->data[i] ^= 2;
        cr_expect(get(&f, "a") != OK && f.got.len == 0 && f.target->report[0] != '\0', "byte %zu changed", i);
        stored->data[i] ^= 2;
        stored->len = i;
        cr_expect(get(&f, "a") != OK && f.got.len == 0, "cut to %zu bytes", i);
        stored->len = len;
    }
    cr_expect_eq(get(&f, "a"), OK);
    buf_append_byte(stored, 0);
    cr_expect_eq(get(&f, "a"), ERR_CORRUPT);
    fixture_free(&f);
}

Test(target_encrypted, chunks_keep_their_place_and_objects_their_name)
{
    struct fixture f = fixture_new((size_t)3 * BACKUP_CHUNK_BYTES);
    struct buf *stored = &f.memory->objects[0].content;
    uint8_t *first = stored->data + BACKUP_HEADER_BYTES, *second = first + BACKUP_SEALED_CHUNK_BYTES;
    const size_t len = stored->len;

    strcpy(f.memory->objects[0].name, "b");
    cr_expect_eq(get(&f, "b"), ERR_CORRUPT);
    strcpy(f.memory->objects[0].name, "a");
    for (size_t chunks = 0; chunks <= 3; chunks++) {
        stored->len = BACKUP_HEADER_BYTES + chunks * BACKUP_SEALED_CHUNK_BYTES;
        cr_expect_eq(get(&f, "a"), ERR_CORRUPT, "cut after %zu chunks", chunks);
    }
    stored->len = len;
    cr_expect_eq(get(&f, "a"), OK);
    for (size_t i = 0; i < BACKUP_SEALED_CHUNK_BYTES; i++) {
        const uint8_t byte = first[i];

        first[i] = second[i];
        second[i] = byte;
    }
    cr_expect(get(&f, "a") == ERR_CORRUPT && f.got.len == 0);
    fixture_free(&f);
}

Test(target_encrypted, a_plain_object_needs_permission)
{
    struct fixture f = fixture_new(0);

    cr_assert_eq(backup_target_put_bytes(&f.memory->base, "a", BYTES_LIT("plain")), OK);
    cr_expect(get(&f, "a") == ERR_CONFIG && f.got.len == 0 && strstr(f.target->report, "not encrypted") != NULL);
    f.target->accepts_plain = true;
    cr_expect(get(&f, "a") == OK && bytes_eq(buf_bytes(&f.got), BYTES_LIT("plain")));
    fixture_free(&f);
}

Test(target_encrypted, any_key_of_the_file_decrypts)
{
    struct fixture f = fixture_new(10);

    use_keys(&f, KEY_B);
    cr_expect(get(&f, "a") == ERR_CONFIG && strstr(f.target->report, "not in --backup-key-file") != NULL);
    use_keys(&f, "# rotated\r\n" KEY_B " # new\r\n\n " KEY_A);
    cr_expect(get(&f, "a") == OK && f.target->key_id == f.keys->all[1].id);
    use_keys(&f, "none\n" KEY_A "\n");
    cr_expect(get(&f, "a") == OK && backup_keys_current(f.keys) == 0);
    fixture_free(&f);
}

static err_t read_zeros(void *ctx, uint64_t at, size_t len, struct buf *out)
{
    (void)ctx, (void)at;
    memset(buf_reserve(out, len), 0, len);
    buf_advance(out, len);
    return OK;
}

Test(target_encrypted, a_source_that_does_not_match_its_hash_is_not_stored)
{
    struct fixture f = fixture_new(0);

    cr_expect_eq(f.target->ops->put(f.target, "b", &(struct backup_source){.bytes = 9, .read = read_zeros}),
                 ERR_CORRUPT);
    cr_expect_eq(f.memory->count, 1);
    fixture_free(&f);
}

Test(target_encrypted, a_malformed_key_file_is_refused_and_not_quoted)
{
    static const char *const texts[] = {"",
                                        "# nothing\n",
                                        "none\n",
                                        KEY_A "0",
                                        KEY_A "\nnone",
                                        KEY_A "," KEY_B,
                                        KEY_A " # ID 0123456789abcdef" KEY_B " # ID 1\n",
                                        KEY_A "\n# the old key" KEY_B,
                                        "g0112233445566778899aabbccddeeff00112233445566778899aabbccddeeff"};

    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        struct backup_keys *keys = NULL;
        char report[256];

        cr_expect_eq(backup_keys_parse(bytes_str(texts[i]), report, sizeof report, &keys), ERR_CONFIG, "row %zu", i);
        cr_expect_null(strstr(report, "112233"));
    }
}

Test(target_encrypted, byte_order_marks_and_keys_that_are_commented_out_are_skipped)
{
    char report[256];
    struct backup_keys *keys;

    cr_assert_eq(backup_keys_parse(BYTES_LIT("\xef\xbb\xbf#" KEY_B "\r\n\xef\xbb\xbf" KEY_A " # was " KEY_B), report,
                                   sizeof report, &keys),
                 OK, "%s", report);
    cr_expect_eq(keys->count, 1);
    backup_keys_free(keys);
    cr_expect_eq(backup_keys_parse(BYTES_LIT("\xff\xfe#\0"), report, sizeof report, &keys), ERR_CONFIG);
    cr_expect_not_null(strstr(report, "UTF-16"));
}
