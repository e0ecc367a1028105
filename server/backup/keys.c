#include "server/backup/keys.h"

#include <assert.h>
#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <openssl/crypto.h>
#include <openssl/rand.h>
#include <stdio.h>

#include "base/digest.h"
#include "base/mem.h"

enum { FILE_BYTES_MAX = 64 << 10, KEY_DIGITS = 64 };

void backup_key_derive(const struct backup_key *key, const char *label, struct bytes context, uint8_t out[32])
{
    uint8_t subkey[32];

    digest_hmac_sha256(bytes_of(key->secret, sizeof key->secret), bytes_str(label), subkey);
    digest_hmac_sha256(bytes_of(subkey, sizeof subkey), context, out);
    OPENSSL_cleanse(subkey, sizeof subkey);
}

/* Never 0. */
static uint64_t derive_number(const struct backup_key *key, const char *label, uint64_t context)
{
    uint8_t in[8], out[32];

    be64_encode(in, context);
    backup_key_derive(key, label, bytes_of(in, sizeof in), out);
    return be64_decode(out) | 1;
}

static uint64_t id_of(const struct backup_key *key)
{
    return derive_number(key, "orlop backup key id", 0);
}

/* --- the file ------------------------------------------------------------------------------------------------------ */

/* The next line, without a byte-order mark, its comment and the blanks around it. */
static struct bytes take_line(struct bytes *text, struct bytes *comment)
{
    const size_t mark = bytes_start_with(*text, BYTES_LIT("\xef\xbb\xbf")) ? 3 : 0;
    const uint8_t *start = text->data + mark, *newline = memchr(start, '\n', text->len - mark);
    const size_t len = newline == NULL ? text->len - mark : (size_t)(newline - start) + 1;
    const uint8_t *hash = memchr(start, '#', len);
    struct bytes line = bytes_of(start, hash == NULL ? len : (size_t)(hash - start));

    *comment = bytes_of(start + line.len, len - line.len);
    *text = bytes_of(start + len, text->len - mark - len);
    while (line.len > 0 && isspace(line.data[0]))
        line = bytes_of(line.data + 1, line.len - 1);
    while (line.len > 0 && isspace(line.data[line.len - 1]))
        line.len--;
    return line;
}

/* A key that was appended to a file without a final newline. One that was commented out is a separate word. */
static bool has_joined_key(struct bytes comment)
{
    size_t digits = 0;

    for (size_t i = 0; i < comment.len; i++) {
        digits = isxdigit(comment.data[i]) ? digits + 1 : 0;
        if (digits >= KEY_DIGITS && (isalnum(comment.data[i - KEY_DIGITS]) || comment.data[i - KEY_DIGITS] == '.'))
            return true;
    }
    return false;
}

static bool parse_key(struct bytes line, struct backup_key *out)
{
    if (line.len != KEY_DIGITS)
        return false;
    for (size_t i = 0; i < sizeof out->secret; i++) {
        const int high = OPENSSL_hexchar2int(line.data[2 * i]), low = OPENSSL_hexchar2int(line.data[2 * i + 1]);

        if (high < 0 || low < 0)
            return false;
        out->secret[i] = (uint8_t)(high << 4 | low);
    }
    out->id = id_of(out);
    return true;
}

/* Returns what is wrong with the line, or NULL. */
static const char *add_line(struct backup_keys *keys, struct bytes line, struct bytes comment)
{
    if (bytes_start_with(line, BYTES_LIT("\xff\xfe")) || bytes_start_with(line, BYTES_LIT("\xfe\xff")))
        return "the file is in UTF-16; save it as UTF-8";
    if (has_joined_key(comment))
        return "a key is joined to the end of a comment, and would be ignored; put it on a line of its own";
    if (line.len == 0)
        return NULL;
    if (bytes_eq(line, BYTES_LIT("none"))) {
        keys->encrypts = false;
        return keys->count == 0 ? NULL : "\"none\" must come before all keys";
    }
    if (keys->count == BACKUP_KEYS_MAX)
        return "too many keys";
    if (!parse_key(line, &keys->all[keys->count]))
        return "expected a key of 64 hexadecimal digits, as written by `orloputl backup keygen`";
    keys->count += backup_keys_find(keys, keys->all[keys->count].id) == NULL;
    return NULL;
}

err_t backup_keys_parse(struct bytes text, char *report, size_t report_size, struct backup_keys **out)
{
    struct backup_keys *keys = mem_zalloc(sizeof *keys);
    const char *wrong = NULL;
    size_t number = 0;

    keys->encrypts = true;
    for (; text.len > 0 && wrong == NULL; number++) {
        struct bytes comment;
        const struct bytes line = take_line(&text, &comment);

        wrong = add_line(keys, line, comment);
    }
    if (wrong == NULL && keys->count > 0) {
        *out = keys;
        return OK;
    }
    if (wrong != NULL)
        snprintf(report, report_size, "line %zu: %s", number, wrong);
    else
        snprintf(report, report_size, "it contains no key; create one with `orloputl backup keygen`");
    backup_keys_free(keys);
    return ERR_CONFIG;
}

/* Returns the cause of a failure, or NULL. */
static const char *read_file(const char *path, uint8_t text[FILE_BYTES_MAX], size_t *len)
{
    FILE *f = fopen(path, "re");
    const char *why;

    if (f == NULL)
        return strerror(errno);
    setbuf(f, NULL); /* no copy of the keys stays in a buffer */
    *len = fread(text, 1, FILE_BYTES_MAX, f);
    why = ferror(f) ? strerror(errno) : *len == FILE_BYTES_MAX ? "it is too large for a key file" : NULL;
    fclose(f);
    return why;
}

err_t backup_keys_load(const char *path, char *report, size_t report_size, struct backup_keys **out)
{
    char malformed[160];
    const char *why;
    uint8_t *text;
    size_t len = 0;

    *out = NULL;
    if (path[0] == '\0')
        return OK;
    text = mem_alloc(FILE_BYTES_MAX);
    why = read_file(path, text, &len);
    if (why == NULL && backup_keys_parse(bytes_of(text, len), malformed, sizeof malformed, out) != OK)
        why = malformed;
    OPENSSL_cleanse(text, len);
    mem_free(text);
    if (why == NULL)
        return OK;
    snprintf(report, report_size, "cannot use --backup-key-file %s: %s", path, why);
    return ERR_CONFIG;
}

void backup_keys_free(struct backup_keys *keys)
{
    if (keys != NULL)
        OPENSSL_cleanse(keys, sizeof *keys);
    mem_free(keys);
}

err_t backup_key_generate(struct buf *line, uint64_t *id)
{
    struct backup_key key;

    if (RAND_priv_bytes(key.secret, sizeof key.secret) != 1)
        return ERR_IO;
    *id = id_of(&key);
    for (size_t i = 0; i < sizeof key.secret; i++)
        buf_printf(line, "%02x", key.secret[i]);
    buf_printf(line, " # ID %016" PRIx64 "\n", *id);
    OPENSSL_cleanse(&key, sizeof key);
    return OK;
}

/* --- key lookup ---------------------------------------------------------------------------------------------------- */

const struct backup_key *backup_keys_find(const struct backup_keys *keys, uint64_t id)
{
    for (size_t i = 0; keys != NULL && i < keys->count; i++)
        if (keys->all[i].id == id)
            return &keys->all[i];
    return NULL;
}

uint64_t backup_keys_current(const struct backup_keys *keys)
{
    return keys != NULL && keys->encrypts ? keys->all[0].id : 0;
}

void backup_keys_hide_file(const struct backup_keys *keys, uint64_t id, const uint8_t sha256[32], uint8_t out[32])
{
    const struct backup_key *key = backup_keys_find(keys, id);

    assert(key != NULL || id == 0);
    if (key == NULL)
        memcpy(out, sha256, 32);
    else
        backup_key_derive(key, "orlop backup file name", bytes_of(sha256, 32), out);
}

uint64_t backup_keys_hide_anchor(const struct backup_keys *keys, uint64_t id, uint64_t hash)
{
    const struct backup_key *key = backup_keys_find(keys, id);

    assert(key != NULL || id == 0);
    return key == NULL ? hash : derive_number(key, "orlop backup anchor", hash);
}

bool backup_keys_is_anchor(const struct backup_keys *keys, uint64_t hash, uint64_t named)
{
    for (size_t i = 0; keys != NULL && i < keys->count; i++)
        if (backup_keys_hide_anchor(keys, keys->all[i].id, hash) == named)
            return true;
    return hash == named;
}
