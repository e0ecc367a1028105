/* Wraps a target: encrypts uploads and decrypts downloads (cipher.h). Names are unchanged. The wrapper is also used
 * without keys, to distinguish an encrypted object from a corrupt one.
 *
 * A target needs the hash of a file before its bytes, so put reads and encrypts a file twice. An object in memory is
 * encrypted once. get delivers authenticated chunks only, but finds a truncation at the end: callers must not use what
 * they got from a failed get. */
#include <inttypes.h>
#include <stdio.h>

#include "base/digest.h"
#include "base/mem.h"
#include "base/min.h"
#include "server/backup/cipher.h"
#include "server/backup/target.h"

struct target_encrypted {
    struct backup_target base;
    struct backup_target *behind;
};

static struct backup_target *behind_of(struct backup_target *t)
{
    return ((struct target_encrypted *)t)->behind;
}

static err_t pass_on(struct backup_target *t, err_t err)
{
    memcpy(t->report, behind_of(t)->report, sizeof t->report);
    t->device = behind_of(t)->device;
    t->volume = behind_of(t)->volume;
    t->listed_names = behind_of(t)->listed_names;
    t->is_connected = behind_of(t)->is_connected;
    return err;
}

/* --- put ----------------------------------------------------------------------------------------------------------- */

struct encryption {
    const struct backup_source *source;
    uint8_t header[BACKUP_HEADER_BYTES];
    struct backup_cipher *cipher;
    struct buf plain, sealed;
};

/* Fills `plain` and `sealed` with the chunks [first, end). */
static err_t encrypt_chunks(struct encryption *e, uint64_t first, uint64_t end)
{
    const uint64_t at = first * BACKUP_CHUNK_BYTES;
    const size_t len = (size_t)(min_u64(end * BACKUP_CHUNK_BYTES, e->source->bytes) - at);
    err_t err;

    buf_clear(&e->plain);
    buf_clear(&e->sealed);
    buf_reserve(&e->plain, len + 1);
    err = len == 0 ? OK : e->source->read(e->source->ctx, at, len, &e->plain);
    for (uint64_t i = first; err == OK && i < end; i++) {
        const size_t from = (size_t)(i - first) * BACKUP_CHUNK_BYTES;
        const struct bytes chunk = bytes_of(e->plain.data + from, (size_t)min_u64(len - from, BACKUP_CHUNK_BYTES));

        err = backup_cipher_encrypt(e->cipher, i, chunk, &e->sealed);
    }
    return err;
}

static err_t read_encrypted(void *ctx, uint64_t at, size_t len, struct buf *out)
{
    struct encryption *e = ctx;
    const size_t of_header = at < sizeof e->header ? (size_t)min_u64(sizeof e->header - at, len) : 0;
    err_t err;

    if (of_header > 0)
        buf_append(out, e->header + at, of_header);
    if (len == of_header)
        return OK;
    at = at + of_header - sizeof e->header;
    len -= of_header;
    err = encrypt_chunks(e, at / BACKUP_SEALED_CHUNK_BYTES, (at + len - 1) / BACKUP_SEALED_CHUNK_BYTES + 1);
    if (err == OK)
        buf_append(out, e->sealed.data + at % BACKUP_SEALED_CHUNK_BYTES, len);
    return err;
}

/* The wrapped target can only check the ciphertext, so the source's own hash is checked here. */
static err_t hash_encrypted(struct backup_target *t, const char *name, struct encryption *e, uint8_t out[32])
{
    const uint64_t chunks = e->source->bytes / BACKUP_CHUNK_BYTES + 1, step = BACKUP_PART_BYTES / BACKUP_CHUNK_BYTES;
    struct digest *plain = digest_sha256_new(), *sealed = digest_sha256_new();
    uint8_t sha256[32];
    err_t err = OK;

    digest_add(sealed, bytes_of(e->header, sizeof e->header));
    for (uint64_t i = 0; err == OK && i < chunks; i += step) {
        err = atomic_load(t->stop) ? ERR_STOPPED : encrypt_chunks(e, i, min_u64(i + step, chunks));
        digest_add(plain, buf_bytes(&e->plain));
        digest_add(sealed, buf_bytes(&e->sealed));
    }
    digest_finish(plain, sha256);
    digest_finish(sealed, out);
    if (err != OK || memcmp(sha256, e->source->sha256, sizeof sha256) == 0)
        return err;
    snprintf(t->report, sizeof t->report, "the data read for %s is corrupt", name);
    return ERR_CORRUPT;
}

static err_t put_from_file(struct backup_target *t, const char *name, struct encryption *e, uint64_t sealed_bytes)
{
    struct backup_source sealed = {.bytes = sealed_bytes, .read = read_encrypted, .ctx = e};
    const err_t err = hash_encrypted(t, name, e, sealed.sha256);

    return err != OK ? err : pass_on(t, behind_of(t)->ops->put(behind_of(t), name, &sealed));
}

static err_t put_from_memory(struct backup_target *t, const char *name, struct encryption *e, uint64_t sealed_bytes)
{
    const uint64_t chunks = e->source->bytes / BACKUP_CHUNK_BYTES + 1;
    struct backup_source sealed;
    struct buf object = {0};
    struct bytes content;
    err_t err = OK;

    buf_reserve(&object, sealed_bytes);
    buf_append(&object, e->header, sizeof e->header);
    for (uint64_t i = 0; err == OK && i < chunks; i++) {
        err = encrypt_chunks(e, i, i + 1);
        buf_append_bytes(&object, buf_bytes(&e->sealed));
    }
    content = buf_bytes(&object);
    sealed = backup_source_of(&content);
    sealed.keeps_connection = e->source->keeps_connection;
    if (err == OK)
        err = pass_on(t, behind_of(t)->ops->put(behind_of(t), name, &sealed));
    buf_deinit(&object);
    return err;
}

static err_t encrypted_put(struct backup_target *t, const char *name, const struct backup_source *s)
{
    const struct backup_key *key = backup_keys_find(t->keys, backup_keys_current(t->keys));
    struct backup_target *behind = behind_of(t);
    struct encryption e = {.source = s};
    err_t err;

    if (key == NULL)
        return pass_on(t, behind->ops->put(behind, name, s));
    t->report[0] = '\0';
    err = backup_cipher_make_header(key, e.header);
    if (err != OK)
        return err;
    e.cipher = backup_cipher_new(key, e.header, name);
    err =
        (s->is_in_memory ? put_from_memory : put_from_file)(t, name, &e, backup_cipher_stored_bytes(key->id, s->bytes));
    backup_cipher_free(e.cipher);
    buf_deinit(&e.plain);
    buf_deinit(&e.sealed);
    return err;
}

/* --- get ----------------------------------------------------------------------------------------------------------- */

struct decryption {
    struct backup_target *target; /* its report is for errors of this layer */
    const char *name;
    err_t (*take)(void *ctx, struct bytes part);
    void *ctx;
    enum { AT_HEADER, IN_PLAIN, IN_CHUNKS } state;
    struct backup_cipher *cipher;
    uint64_t chunk;
    struct buf pending, plain; /* pending: of the header, or of a chunk */
};

static err_t not_authentic(const struct decryption *d)
{
    snprintf(d->target->report, sizeof d->target->report,
             "an object of the backup is corrupt or was tampered with (authentication failed): %s", d->name);
    return ERR_CORRUPT;
}

static err_t begin_plain(struct decryption *d)
{
    struct backup_target *t = d->target;

    d->state = IN_PLAIN;
    if (t->accepts_plain)
        return d->pending.len == 0 ? OK : d->take(d->ctx, buf_bytes(&d->pending));
    snprintf(t->report, sizeof t->report,
             "an object of the backup is not encrypted, so it cannot be authenticated: it was written without a key, "
             "or is corrupt or was tampered with. If it predates the key, use `orloputl backup restore "
             "--allow-unencrypted`: %s",
             d->name);
    return ERR_CONFIG;
}

static err_t take_header(struct decryption *d)
{
    struct backup_target *t = d->target;
    const err_t err = backup_cipher_read_header(buf_bytes(&d->pending), &t->key_id);
    const struct backup_key *key = backup_keys_find(t->keys, t->key_id);

    if (err == ERR_VERSION)
        snprintf(t->report, sizeof t->report,
                 "an object of the backup has an unknown format: it is corrupt, or needs a newer release: %s", d->name);
    if (err != OK)
        return err == ERR_CORRUPT ? not_authentic(d) : err;
    if (t->key_id == 0)
        return begin_plain(d);
    if (key == NULL)
        return backup_target_lacks_key(t, t->key_id);
    d->state = IN_CHUNKS;
    d->cipher = backup_cipher_new(key, d->pending.data, d->name);
    buf_clear(&d->pending);
    return OK;
}

static err_t take_chunk(struct decryption *d)
{
    err_t err;

    buf_clear(&d->plain);
    err = backup_cipher_decrypt(d->cipher, d->chunk++, buf_bytes(&d->pending), &d->plain);
    buf_clear(&d->pending);
    if (err != OK)
        return err == ERR_CORRUPT ? not_authentic(d) : err;
    return d->plain.len == 0 ? OK : d->take(d->ctx, buf_bytes(&d->plain));
}

static err_t take_part(void *ctx, struct bytes part)
{
    struct decryption *d = ctx;
    err_t err = OK;

    while (err == OK && part.len > 0 && d->state != IN_PLAIN) {
        const size_t full = d->state == AT_HEADER ? BACKUP_HEADER_BYTES : BACKUP_SEALED_CHUNK_BYTES;
        const size_t len = (size_t)min_u64(full - d->pending.len, part.len);

        buf_append(&d->pending, part.data, len);
        part = bytes_of(part.data + len, part.len - len);
        if (d->pending.len == full)
            err = d->state == AT_HEADER ? take_header(d) : take_chunk(d);
    }
    return err == OK && part.len > 0 ? d->take(d->ctx, part) : err;
}

static err_t encrypted_get(struct backup_target *t, const char *name, err_t (*take)(void *ctx, struct bytes part),
                           void *ctx)
{
    struct backup_target *behind = behind_of(t);
    struct decryption d = {.target = t, .name = name, .take = take, .ctx = ctx};
    err_t err;

    t->report[0] = '\0';
    t->key_id = 0;
    behind->versions_unix_ms = t->versions_unix_ms;
    err = behind->ops->get(behind, name, take_part, &d);
    if (err == OK && d.state != IN_PLAIN)
        err = d.state == AT_HEADER ? take_header(&d) : take_chunk(&d);
    backup_cipher_free(d.cipher);
    buf_deinit(&d.pending);
    buf_deinit(&d.plain);
    return t->report[0] != '\0' ? err : pass_on(t, err);
}

/* --- the rest ------------------------------------------------------------------------------------------------------ */

struct listing {
    struct backup_target *target;
    void (*each)(void *ctx, const char *name);
    void *ctx;
};

static void give_name(void *ctx, const char *name)
{
    const struct listing *l = ctx;

    l->target->listed_bytes = behind_of(l->target)->listed_bytes;
    l->target->listed_unix_ms = behind_of(l->target)->listed_unix_ms;
    l->each(l->ctx, name);
}

static err_t encrypted_list(struct backup_target *t, const char *prefix, void (*each)(void *ctx, const char *name),
                            void *ctx)
{
    struct backup_target *behind = behind_of(t);

    behind->listed_bytes = t->listed_bytes;
    strcpy(behind->lists_after, t->lists_after);
    behind->versions_unix_ms = t->versions_unix_ms;
    return pass_on(t, behind->ops->list(behind, prefix, give_name, &(struct listing){t, each, ctx}));
}

static err_t encrypted_remove(struct backup_target *t, const char *name)
{
    return pass_on(t, behind_of(t)->ops->remove(behind_of(t), name));
}

static void encrypted_close(struct backup_target *t)
{
    backup_target_close(behind_of(t));
    mem_free(t);
}

err_t backup_target_lacks_key(struct backup_target *t, uint64_t key_id)
{
    const char *advice = t->keys == NULL ? ", but no key was given: pass --backup-key-file"
                                         : ", which is not in --backup-key-file: add that key to the file. If no such "
                                           "key ever existed, an object's header is corrupt";

    snprintf(t->report, sizeof t->report, "the backup is encrypted with key %016" PRIx64 "%s", key_id,
             t->hides_key_file ? "" : advice);
    return ERR_CONFIG;
}

struct backup_target *target_encrypted_new(struct backup_target *behind, const struct backup_keys *keys)
{
    static const struct backup_target_ops ops = {encrypted_put, encrypted_get, encrypted_list, encrypted_remove,
                                                 encrypted_close};
    struct target_encrypted *e = mem_zalloc(sizeof *e);

    e->base = (struct backup_target){
        .ops = &ops, .stop = behind->stop, .keys = keys, .accepts_plain = backup_keys_current(keys) == 0};
    e->behind = behind;
    return &e->base;
}
