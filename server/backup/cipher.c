#include "server/backup/cipher.h"

#include <assert.h>
#include <openssl/evp.h>
#include <openssl/rand.h>

#include "base/mem.h"

enum { MAGIC_BYTES = 8, FORMAT_AT = 8, KEY_ID_AT = 12, SALT_AT = 20, NONCE_BYTES = 12 };
static const uint8_t magic[MAGIC_BYTES] = {'o', 'r', 'l', 'o', 'p', 'e', 'n', 'c'};

struct backup_cipher {
    EVP_CIPHER_CTX *evp;
    uint8_t key[32];
};

uint64_t backup_cipher_stored_bytes(uint64_t key_id, uint64_t bytes)
{
    return key_id == 0 ? bytes : BACKUP_HEADER_BYTES + bytes + (bytes / BACKUP_CHUNK_BYTES + 1) * BACKUP_TAG_BYTES;
}

err_t backup_cipher_make_header(const struct backup_key *key, uint8_t out[BACKUP_HEADER_BYTES])
{
    memcpy(out, magic, MAGIC_BYTES);
    be32_encode(out + FORMAT_AT, BACKUP_CIPHER_FORMAT);
    be64_encode(out + KEY_ID_AT, key->id);
    return RAND_bytes(out + SALT_AT, BACKUP_HEADER_BYTES - SALT_AT) == 1 ? OK : ERR_IO;
}

err_t backup_cipher_read_header(struct bytes start, uint64_t *key_id)
{
    if (start.len < MAGIC_BYTES || memcmp(start.data, magic, MAGIC_BYTES) != 0) {
        *key_id = 0;
        return OK;
    }
    if (start.len < BACKUP_HEADER_BYTES || be64_decode(start.data + KEY_ID_AT) == 0)
        return ERR_CORRUPT;
    if (be32_decode(start.data + FORMAT_AT) != BACKUP_CIPHER_FORMAT)
        return ERR_VERSION;
    *key_id = be64_decode(start.data + KEY_ID_AT);
    return OK;
}

struct backup_cipher *backup_cipher_new(const struct backup_key *key, const uint8_t header[BACKUP_HEADER_BYTES],
                                        const char *name)
{
    struct backup_cipher *c = mem_zalloc(sizeof *c);
    struct buf context = {0};

    buf_append(&context, header, BACKUP_HEADER_BYTES);
    buf_append_str(&context, name);
    backup_key_derive(key, "orlop backup object", buf_bytes(&context), c->key);
    buf_deinit(&context);
    c->evp = EVP_CIPHER_CTX_new();
    assert(c->evp != NULL);
    return c;
}

void backup_cipher_free(struct backup_cipher *c)
{
    if (c == NULL)
        return;
    EVP_CIPHER_CTX_free(c->evp);
    OPENSSL_cleanse(c->key, sizeof c->key);
    mem_free(c);
}

static bool transform(struct backup_cipher *c, bool encrypts, uint64_t number, struct bytes in, uint8_t *out)
{
    uint8_t nonce[NONCE_BYTES];
    int len;

    assert(in.len <= BACKUP_CHUNK_BYTES);
    be64_encode(nonce, number);
    be32_encode(nonce + 8, in.len < BACKUP_CHUNK_BYTES);
    return EVP_CipherInit_ex(c->evp, EVP_aes_256_gcm(), NULL, c->key, nonce, encrypts) == 1 &&
           (in.len == 0 || EVP_CipherUpdate(c->evp, out, &len, in.data, (int)in.len) == 1);
}

err_t backup_cipher_encrypt(struct backup_cipher *c, uint64_t number, struct bytes chunk, struct buf *out)
{
    uint8_t *sealed = buf_reserve(out, chunk.len + BACKUP_TAG_BYTES), *tag = sealed + chunk.len;
    int len;

    if (!transform(c, true, number, chunk, sealed) || EVP_CipherFinal_ex(c->evp, tag, &len) != 1 ||
        EVP_CIPHER_CTX_ctrl(c->evp, EVP_CTRL_AEAD_GET_TAG, BACKUP_TAG_BYTES, tag) != 1)
        return ERR_IO;
    buf_advance(out, chunk.len + BACKUP_TAG_BYTES);
    return OK;
}

err_t backup_cipher_decrypt(struct backup_cipher *c, uint64_t number, struct bytes sealed, struct buf *out)
{
    uint8_t tag[BACKUP_TAG_BYTES], *chunk;
    int len;

    if (sealed.len < sizeof tag)
        return ERR_CORRUPT;
    chunk = buf_reserve(out, sealed.len);
    sealed.len -= sizeof tag;
    memcpy(tag, sealed.data + sealed.len, sizeof tag);
    if (!transform(c, false, number, sealed, chunk) ||
        EVP_CIPHER_CTX_ctrl(c->evp, EVP_CTRL_AEAD_SET_TAG, sizeof tag, tag) != 1)
        return ERR_IO;
    if (EVP_CipherFinal_ex(c->evp, chunk + sealed.len, &len) != 1)
        return ERR_CORRUPT;
    buf_advance(out, sealed.len);
    return OK;
}
