#include "cmd/orlopctl/k3s/k3s_encryption.h"

#include <openssl/evp.h>

#include "base/base64.h"
#include "base/json/read.h"
#include "cmd/orlopctl/host/store.h"
#include "cmd/orlopctl/k3s/k3s_common.h"
#include "cmd/orlopctl/k3s/k3s_token.h"
#include "cmd/orlopctl/pieces.h"

enum { KEY_BYTES = 32, KEY_ROUNDS = 4096, NONCE_BYTES = 12, TAG_BYTES = 16 };

enum stored_key { KEY_UNKNOWN, KEY_STORED, KEY_MISSING };

/* --- the value below /bootstrap --- */

/* In place. Empty: the key is wrong, or `sealed` is damaged. */
static struct bytes decrypt(const uint8_t key[KEY_BYTES], uint8_t *sealed, size_t sealed_len)
{
    EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
    const int len = (int)sealed_len - NONCE_BYTES - TAG_BYTES;
    uint8_t *text = sealed + NONCE_BYTES;
    int written;
    const bool is_open = cipher != NULL && EVP_DecryptInit_ex(cipher, EVP_aes_256_gcm(), NULL, key, sealed) == 1 &&
                         EVP_DecryptUpdate(cipher, text, &written, text, len) == 1 &&
                         EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_SET_TAG, TAG_BYTES, text + len) == 1 &&
                         EVP_DecryptFinal_ex(cipher, text + len, &written) == 1;

    EVP_CIPHER_CTX_free(cipher);
    return is_open ? bytes_of(text, (size_t)len) : (struct bytes){0};
}

/* Empty: `password` does not open it. */
static struct bytes open_value(struct arena *a, struct bytes value, const char *password)
{
    const uint8_t *colon = value.len == 0 ? NULL : memchr(value.data, ':', value.len);
    const size_t salt_len = colon == NULL ? 0 : (size_t)(colon - value.data);
    uint8_t key[KEY_BYTES], *sealed = arena_alloc(a, value.len + 1);
    size_t len = 0;

    if (colon == NULL || !base64_decode(bytes_of(colon + 1, value.len - salt_len - 1), sealed, &len) ||
        len <= NONCE_BYTES + TAG_BYTES ||
        PKCS5_PBKDF2_HMAC_SHA1(password, -1, value.data, (int)salt_len, KEY_ROUNDS, KEY_BYTES, key) != 1)
        return (struct bytes){0};
    return decrypt(key, sealed, len);
}

static enum stored_key key_in_value(struct arena *a, struct bytes value, const char *token)
{
    const struct bytes text = open_value(a, value, k3s_token_password(token));
    struct json_object *files = text.len == 0 ? NULL : json_read(text);
    const struct bytes content = json_as_bytes(json_get(json_get(files, "EncryptionConfig"), "Content"));
    const enum stored_key found = !json_is_object(files) ? KEY_UNKNOWN : content.len > 0 ? KEY_STORED : KEY_MISSING;

    json_read_free(files);
    return found;
}

static const char *key_file(struct arena *a, const struct k3s *k)
{
    return text_printf(a, "%s/cred/encryption-config.json", k->server_dir);
}

/* --- the running cluster --- */

static enum stored_key key_in_cluster(struct ctl *c, const struct managed *m, const char *token)
{
    struct orlop_request *get = orlop_get(store_connect(c, m), orlop_str(k3s_token_key(&c->arena, token)));
    const char *why;
    const Etcdserverpb__RangeResponse *found = ctl_try(c, get, &etcdserverpb__range_response__descriptor, &why);

    return found == NULL || found->n_kvs == 0 ? KEY_UNKNOWN
                                              : key_in_value(&c->arena, pb_bytes(found->kvs[0]->value), token);
}

static bool has_encrypted_secrets(struct ctl *c, const struct managed *m)
{
    const struct orlop_kv *kv;
    struct pieces secrets;
    bool found = false;

    pieces_open(&secrets, orlop_with(orlop_get(store_connect(c, m), orlop_str("/registry/secrets/")), ORLOP_PREFIX, 1));
    while (!found && (kv = pieces_next(&secrets)) != NULL)
        found = bytes_start_with(ctl_from(kv->value), BYTES_LIT("k8s:enc:"));
    pieces_close(&secrets);
    return found;
}

struct condition k3s_encryption_fault(struct ctl *c, const struct managed *m, const struct k3s *k, const char *token,
                                      bool is_restored)
{
    const char *path = key_file(&c->arena, k);

    if (!k3s_is_on(k, K3S_ENCRYPTION) || key_in_cluster(c, m, token) != KEY_MISSING)
        return (struct condition){0};
    if (is_restored && !has_encrypted_secrets(c, m))
        return (struct condition){.id = CONDITION_K3S_KEY_UNDONE};
    return (struct condition){is_restored && !local_exists(path) ? CONDITION_K3S_KEY_NEEDED : CONDITION_K3S_KEY_UNSAVED,
                              .facts.path = path};
}

/* --- data at rest --- */

static enum stored_key key_in_data(struct arena *a, const Orloputl__Facts *data, const char *token)
{
    enum stored_key found = KEY_UNKNOWN;

    for (size_t i = 0; i < data->n_bootstrap_values && found == KEY_UNKNOWN; i++)
        found = key_in_value(a, pb_bytes(data->bootstrap_values[i]), token);
    return found;
}

const char *k3s_encryption_plan(struct managed *m, const struct k3s *k, const Orloputl__Facts *data, const char *token)
{
    const bool is_on = k3s_is_on(k, K3S_ENCRYPTION) || k3s_common_has(m, K3S_ENCRYPTION);
    const enum stored_key key = key_in_data(m->arena, data, token);

    if (key == KEY_STORED && data->has_encrypted_secrets && !is_on)
        return "That data has encrypted Secrets. Set " K3S_ENCRYPTION " on every server before you start k3s.";
    if (key != KEY_MISSING || !is_on)
        return NULL;
    if (data->has_encrypted_secrets)
        return text_printf(m->arena,
                           "That data lacks the key of its encrypted Secrets. Keep the setting " K3S_ENCRYPTION
                           ", and make sure that every server has that key in %s.",
                           key_file(m->arena, k));
    k3s_common_drop(m, K3S_ENCRYPTION);
    return "That data has no key for " K3S_ENCRYPTION ". Remove that setting from k3s on every server, or k3s will not "
           "start. See docs/operate/k3s-encryption.md#go-back-to-before-secrets-encryption.";
}

void k3s_encryption_warn_of_rollback(struct ctl *c, const struct k3s *k, const Orloputl__Facts *data, const char *token)
{
    if (k3s_is_on(k, K3S_ENCRYPTION) && key_in_data(&c->arena, data, token) == KEY_MISSING)
        fprintf(stderr,
                "Warning: the old datastore has no key for " K3S_ENCRYPTION ", so k3s will use one that only %s has. "
                "Keep a copy of that file off this host.\n",
                key_file(&c->arena, k));
}
