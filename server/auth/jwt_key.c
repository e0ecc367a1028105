#include "server/auth/jwt_key.h"

#include <errno.h>
#include <openssl/crypto.h>
#include <openssl/decoder.h>
#include <openssl/ecdsa.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <stdatomic.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/os/whole_file.h"
#include "base/tls/pem_file.h"
#include "base/tls/trust.h"

enum { KEY_FILE_BYTES_MAX = 1 << 20, EC_BYTES_MAX = 66 };

enum jwt_kind { JWT_HMAC, JWT_RSA, JWT_RSA_PSS, JWT_EC, JWT_ED25519 };

static const struct method {
    const char *name;
    enum jwt_kind kind;
    const char *digest; /* NULL: the algorithm has a built-in digest */
    const char *group;  /* JWT_EC: the curve */
    size_t ec_bytes;    /* JWT_EC: of each of the two numbers of a signature */
} methods[] = {
    {"HS256", JWT_HMAC, "SHA256", NULL, 0},       {"HS384", JWT_HMAC, "SHA384", NULL, 0},
    {"HS512", JWT_HMAC, "SHA512", NULL, 0},       {"RS256", JWT_RSA, "SHA256", NULL, 0},
    {"RS384", JWT_RSA, "SHA384", NULL, 0},        {"RS512", JWT_RSA, "SHA512", NULL, 0},
    {"PS256", JWT_RSA_PSS, "SHA256", NULL, 0},    {"PS384", JWT_RSA_PSS, "SHA384", NULL, 0},
    {"PS512", JWT_RSA_PSS, "SHA512", NULL, 0},    {"ES256", JWT_EC, "SHA256", "prime256v1", 32},
    {"ES384", JWT_EC, "SHA384", "secp384r1", 48}, {"ES512", JWT_EC, "SHA512", "secp521r1", EC_BYTES_MAX},
    {"EdDSA", JWT_ED25519, NULL, NULL, 0},
};

struct jwt_key {
    atomic_uint refs;
    const struct method *method;
    const EVP_MD *digest;
    EVP_PKEY *private_key, *public_key; /* not of JWT_HMAC */
    struct buf secret;                  /* of JWT_HMAC */
};

static const struct method *find_method(const char *name)
{
    for (size_t i = 0; i < ARRAY_LEN(methods); i++)
        if (strcmp(methods[i].name, name) == 0)
            return &methods[i];
    return NULL;
}

/* --- files ---------------------------------------------------------------------------------------------------- */

static err_t read_secret(const char *path, struct buf *out, char *report, size_t size)
{
    struct arena scratch = {0};
    const struct bytes secret = whole_file_read(&scratch, path, KEY_FILE_BYTES_MAX);

    if (secret.len == 0) {
        snprintf(report, size, "%s: %s", path, secret.data == NULL ? strerror(errno) : "the file contains no key");
    } else {
        buf_append_bytes(out, secret);
        OPENSSL_cleanse((void *)(uintptr_t)secret.data, secret.len);
    }
    arena_deinit(&scratch);
    return secret.len == 0 ? ERR_CONFIG : OK;
}

static EVP_PKEY *parse_public(struct bytes pem)
{
    const unsigned char *at = pem.data;
    size_t left = pem.len;
    EVP_PKEY *key = NULL;
    OSSL_DECODER_CTX *decoder = OSSL_DECODER_CTX_new_for_pkey(&key, "PEM", NULL, NULL, EVP_PKEY_PUBLIC_KEY, NULL, NULL);
    BIO *bio;
    X509 *certificate;

    if (decoder != NULL && OSSL_DECODER_from_data(decoder, &at, &left) != 1)
        key = NULL;
    OSSL_DECODER_CTX_free(decoder);
    if (key != NULL)
        return key;
    bio = BIO_new_mem_buf(pem.data, (int)pem.len);
    certificate = bio == NULL ? NULL : PEM_read_bio_X509(bio, NULL, trust_no_passphrase, NULL);
    if (certificate != NULL)
        key = X509_get_pubkey(certificate);
    X509_free(certificate);
    BIO_free(bio);
    return key;
}

static EVP_PKEY *parse_private(struct bytes pem)
{
    BIO *bio = BIO_new_mem_buf(pem.data, (int)pem.len);
    EVP_PKEY *key = bio == NULL ? NULL : PEM_read_bio_PrivateKey(bio, NULL, trust_no_passphrase, NULL);

    BIO_free(bio);
    return key;
}

static bool fits(const EVP_PKEY *key, const struct method *m)
{
    char group[32];

    if (m->kind == JWT_ED25519)
        return EVP_PKEY_is_a(key, "ED25519") == 1;
    if (m->kind != JWT_EC)
        return EVP_PKEY_is_a(key, "RSA") == 1;
    return EVP_PKEY_is_a(key, "EC") == 1 && EVP_PKEY_get_group_name(key, group, sizeof group, NULL) == 1 &&
           strcmp(group, m->group) == 0;
}

static err_t read_key(const char *path, const struct method *m, EVP_PKEY *(*parse)(struct bytes pem), char *report,
                      size_t size, EVP_PKEY **out)
{
    struct pem_file file;
    const char *why;
    char *pem = NULL;
    long len;

    if (path[0] == '\0')
        return OK;
    why = pem_file_read(path, &file);
    if (why != NULL) {
        snprintf(report, size, "%s: %s", path, why);
        return ERR_CONFIG;
    }
    len = BIO_get_mem_data(file.blocks, &pem);
    *out = len > 0 ? parse(bytes_of(pem, (size_t)len)) : NULL;
    BIO_free(file.blocks);
    ERR_clear_error();
    if (*out != NULL && fits(*out, m))
        return OK;
    snprintf(report, size, "%s: the file contains no key for %s", path, m->name);
    return ERR_CONFIG;
}

static err_t read_keys(struct jwt_key *k, const struct jwt_key_options *o, char *report, size_t size)
{
    bool hmac = k->method->kind == JWT_HMAC;
    err_t err;

    if (o->private_file[0] == '\0' && (hmac || o->public_file[0] == '\0')) {
        snprintf(report, size, "missing key data: %s",
                 hmac ? "priv-key must name the file with the secret" : "priv-key or pub-key is required");
        return ERR_CONFIG;
    }
    if (hmac)
        return read_secret(o->private_file, &k->secret, report, size);
    err = read_key(o->private_file, k->method, parse_private, report, size, &k->private_key);
    if (err == OK)
        err = read_key(o->public_file, k->method, parse_public, report, size, &k->public_key);
    if (err == OK && k->public_key == NULL) {
        if (EVP_PKEY_up_ref(k->private_key) != 1) {
            snprintf(report, size, "OpenSSL cannot use %s as the public key", o->private_file);
            return ERR_CONFIG;
        }
        k->public_key = k->private_key;
    }
    return err;
}

/* With keys that fail this test every login would fail, or would give a token that is refused. */
static err_t test_keys(const struct jwt_key *k, const struct jwt_key_options *o, char *report, size_t size)
{
    const struct bytes text = BYTES_LIT("test");
    struct buf signature = {0};
    err_t err = ERR_CONFIG;

    if (jwt_key_sign(k, text, &signature) != OK)
        snprintf(report, size, "%s: the key cannot sign with %s; it may be too short", o->private_file,
                 k->method->name);
    else if (!jwt_key_verify(k, text, buf_bytes(&signature)))
        snprintf(report, size, "public and private keys don't match: %s and %s", o->public_file, o->private_file);
    else
        err = OK;
    buf_deinit(&signature);
    return err;
}

/* --- open and close ----------------------------------------------------------------------------------------------- */

err_t jwt_key_open(const struct jwt_key_options *o, char *report, size_t size, struct jwt_key **out)
{
    const struct method *m = find_method(o->method);
    struct jwt_key *k;
    err_t err;

    if (m == NULL) {
        snprintf(report, size, "invalid auth signature method \"%s\"", o->method);
        return ERR_CONFIG;
    }
    k = mem_zalloc(sizeof *k);
    atomic_init(&k->refs, 1);
    k->method = m;
    k->digest = m->digest == NULL ? NULL : EVP_get_digestbyname(m->digest);
    err = read_keys(k, o, report, size);
    if (err == OK && jwt_key_signs(k))
        err = test_keys(k, o, report, size);
    if (err != OK) {
        jwt_key_unref(k);
        return err;
    }
    *out = k;
    return OK;
}

struct jwt_key *jwt_key_ref(struct jwt_key *k)
{
    atomic_fetch_add_explicit(&k->refs, 1, memory_order_relaxed);
    return k;
}

void jwt_key_unref(struct jwt_key *k)
{
    if (k == NULL || atomic_fetch_sub_explicit(&k->refs, 1, memory_order_acq_rel) != 1)
        return;
    EVP_PKEY_free(k->private_key);
    EVP_PKEY_free(k->public_key);
    if (k->secret.data != NULL)
        OPENSSL_cleanse(k->secret.data, k->secret.len);
    buf_deinit(&k->secret);
    mem_free(k);
}

const char *jwt_key_method(const struct jwt_key *k)
{
    return k->method->name;
}

bool jwt_key_signs(const struct jwt_key *k)
{
    return k->method->kind == JWT_HMAC || k->private_key != NULL;
}

/* --- signatures ------------------------------------------------------------------------------------------------------ */

/* 0: OpenSSL has refused. */
static size_t hmac_of(const struct jwt_key *k, struct bytes text, uint8_t out[EVP_MAX_MD_SIZE])
{
    unsigned len = 0;

    return HMAC(k->digest, k->secret.data, (int)k->secret.len, text.data, text.len, out, &len) == NULL ? 0 : len;
}

static bool set_padding(const struct jwt_key *k, EVP_PKEY_CTX *ctx, int salt)
{
    return k->method->kind != JWT_RSA_PSS || (EVP_PKEY_CTX_set_rsa_padding(ctx, RSA_PKCS1_PSS_PADDING) == 1 &&
                                              EVP_PKEY_CTX_set_rsa_pss_saltlen(ctx, salt) == 1);
}

static bool sign_raw(const struct jwt_key *k, struct bytes text, struct buf *out)
{
    EVP_MD_CTX *md = EVP_MD_CTX_new();
    EVP_PKEY_CTX *ctx = NULL;
    size_t len = (size_t)EVP_PKEY_get_size(k->private_key);
    bool signed_ = md != NULL && EVP_DigestSignInit(md, &ctx, k->digest, NULL, k->private_key) == 1 &&
                   set_padding(k, ctx, RSA_PSS_SALTLEN_DIGEST) &&
                   EVP_DigestSign(md, buf_reserve(out, len), &len, text.data, text.len) == 1;

    if (signed_)
        buf_advance(out, len);
    EVP_MD_CTX_free(md);
    return signed_;
}

/* OpenSSL uses ASN.1 DER, and JWT uses the two numbers concatenated. */
static bool ec_numbers(struct bytes der, size_t bytes, struct buf *out)
{
    const unsigned char *at = der.data;
    ECDSA_SIG *sig = d2i_ECDSA_SIG(NULL, &at, (long)der.len);
    uint8_t *to = buf_reserve(out, 2 * bytes);
    bool done = sig != NULL && BN_bn2binpad(ECDSA_SIG_get0_r(sig), to, (int)bytes) == (int)bytes &&
                BN_bn2binpad(ECDSA_SIG_get0_s(sig), to + bytes, (int)bytes) == (int)bytes;

    if (done)
        buf_advance(out, 2 * bytes);
    ECDSA_SIG_free(sig);
    return done;
}

static size_t ec_der(struct bytes numbers, size_t bytes, uint8_t out[2 * EC_BYTES_MAX + 16])
{
    ECDSA_SIG *sig = numbers.len == 2 * bytes ? ECDSA_SIG_new() : NULL;
    BIGNUM *r = sig == NULL ? NULL : BN_bin2bn(numbers.data, (int)bytes, NULL);
    BIGNUM *s = sig == NULL ? NULL : BN_bin2bn(numbers.data + bytes, (int)bytes, NULL);
    int len = 0;

    if (r != NULL && s != NULL && ECDSA_SIG_set0(sig, r, s) == 1) {
        len = i2d_ECDSA_SIG(sig, &out);
    } else {
        BN_free(r);
        BN_free(s);
    }
    ECDSA_SIG_free(sig);
    return len > 0 ? (size_t)len : 0;
}

err_t jwt_key_sign(const struct jwt_key *k, struct bytes text, struct buf *signature)
{
    struct buf der = {0};
    bool done;

    if (k->method->kind == JWT_HMAC) {
        const size_t len = hmac_of(k, text, buf_reserve(signature, EVP_MAX_MD_SIZE));

        buf_advance(signature, len);
        done = len > 0;
    } else if (k->method->kind == JWT_EC) {
        done = sign_raw(k, text, &der) && ec_numbers(buf_bytes(&der), k->method->ec_bytes, signature);
        buf_deinit(&der);
    } else {
        done = sign_raw(k, text, signature);
    }
    ERR_clear_error();
    return done ? OK : ERR_IO;
}

static bool verify_raw(const struct jwt_key *k, struct bytes text, struct bytes signature)
{
    EVP_MD_CTX *md = EVP_MD_CTX_new();
    EVP_PKEY_CTX *ctx = NULL;
    bool good = md != NULL && EVP_DigestVerifyInit(md, &ctx, k->digest, NULL, k->public_key) == 1 &&
                set_padding(k, ctx, RSA_PSS_SALTLEN_AUTO) &&
                EVP_DigestVerify(md, signature.data, signature.len, text.data, text.len) == 1;

    EVP_MD_CTX_free(md);
    ERR_clear_error();
    return good;
}

bool jwt_key_verify(const struct jwt_key *k, struct bytes text, struct bytes signature)
{
    uint8_t own[EVP_MAX_MD_SIZE], der[2 * EC_BYTES_MAX + 16];

    if (k->method->kind == JWT_HMAC)
        return signature.len > 0 && hmac_of(k, text, own) == signature.len &&
               CRYPTO_memcmp(own, signature.data, signature.len) == 0;
    if (k->method->kind == JWT_EC)
        signature = bytes_of(der, ec_der(signature, k->method->ec_bytes, der));
    return signature.len > 0 && verify_raw(k, text, signature);
}
