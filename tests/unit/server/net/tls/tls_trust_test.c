/* Files with certificates and keys that cannot be used, at the start and while a server runs. Who
 * is let in by good ones is compared with etcd: tests/etcd/tls. */
#include <criterion/criterion.h>

#include <openssl/pem.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/tls/trust.h"
#include "server/net/tls/tls_private.h"
#include "tests/lib/c/temp_dir.h"
#include "tests/lib/c/test_certs.h"
#include "tests/lib/c/until.h"
#include "tests/unit/support/leak_check.h"

TestSuite(tls_trust, .fini = leak_check, .timeout = 60);

static char dir[64], ca_file[96], cert_file[96], key_file[96], other_file[96];
static char logged[1024];

static void make_files(void)
{
    struct test_ca ca = test_ca_new("test CA");

    snprintf(dir, sizeof dir, "/tmp/orlop-trust-XXXXXX");
    temp_dir_make(dir);
    snprintf(ca_file, sizeof ca_file, "%s/ca.pem", dir);
    snprintf(cert_file, sizeof cert_file, "%s/cert.pem", dir);
    snprintf(key_file, sizeof key_file, "%s/live.key", dir);
    snprintf(other_file, sizeof other_file, "%s/other", dir);
    test_ca_write(&ca, ca_file);
    test_cert_write(&ca, "server", 10, cert_file, key_file);
    test_ca_free(&ca);
}

static void remove_files(void)
{
    temp_dir_remove(dir);
}

/* A new file takes the place of `file`: so it has another number, however soon it comes. */
static void replace(const char *file, const char *text)
{
    FILE *f = fopen(other_file, "w");

    fputs(text, f);
    fclose(f);
    cr_assert_eq(rename(other_file, file), 0);
}

static void lock_key(void)
{
    EVP_PKEY *key = EVP_EC_gen("P-256");
    FILE *f = fopen(other_file, "w");

    PEM_write_PrivateKey(f, key, EVP_aes_128_cbc(), (const unsigned char *)"secret", 6, NULL, NULL);
    fclose(f);
    EVP_PKEY_free(key);
    cr_assert_eq(rename(other_file, key_file), 0);
}

/* The file's content; free() it. */
static char *content(const char *file)
{
    char *text = calloc(1, 8192);
    FILE *f = fopen(file, "r");

    (void)!fread(text, 1, 8191, f);
    fclose(f);
    return text;
}

static void write_log(struct logger *l, enum log_level level, const char *caller, const char *msg,
                      const struct log_field *fields, size_t count)
{
    (void)l, (void)level, (void)caller;
    snprintf(logged, sizeof logged, "%s: %s", msg, count > 0 && fields[0].kind == LOG_STR ? fields[0].str : "");
}

Test(tls_trust, a_ca_file_without_certificates_is_an_error_that_names_it)
{
    char report[512];
    X509_STORE *store = NULL;
    char *good;

    make_files();
    good = content(ca_file);
    for (int i = 0; i < 4; i++) {
        const char *const bad[] = {"", "hello\n", "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n",
                                   "\xef\xbb\xbf-----BEGIN CERTIFICATE-----\n"};
        replace(ca_file, bad[i]);
        cr_expect_eq(trust_open(ca_file, report, sizeof report, &store), ERR_CONFIG, "%d", i);
        cr_expect_not_null(strstr(report, ca_file), "%s", report);
    }
    cr_expect_eq(trust_open(dir, report, sizeof report, &store), ERR_CONFIG);
    cr_expect_not_null(strstr(report, "Is a directory"), "%s", report);
    replace(ca_file, good);
    cr_expect_eq(trust_open(ca_file, report, sizeof report, &store), OK);
    cr_expect_str_eq(report, "");
    X509_STORE_free(store);
    free(good);
    remove_files();
}

/* The number of CAs in a file that has `form`, where %s is the base64 of `inner`, and then `last`. */
static int count_of_bundle(const char *last, const char *inner, const char *form, char report[512])
{
    const char *body = strchr(inner, '\n') + 1, *mark = strstr(form, "%s");
    struct buf text = {0};
    X509_STORE *store;
    STACK_OF(X509) * all;
    int count;

    buf_printf(&text, "%.*s%.*s%s%s%c", (int)(mark - form), form, (int)(strstr(body, "\n-----END") - body), body,
               mark + 2, last, 0);
    replace(ca_file, (const char *)text.data);
    buf_deinit(&text);
    cr_assert_eq(trust_open(ca_file, report, 512, &store), OK, "%s", report);
    all = X509_STORE_get1_all_certs(store);
    count = sk_X509_num(all);
    sk_X509_pop_free(all, X509_free);
    X509_STORE_free(store);
    return count;
}

#define BEGIN "-----BEGIN CERTIFICATE-----"
#define END   "-----END CERTIFICATE-----"

Test(tls_trust, no_ca_of_a_bundle_is_dropped_in_silence)
{
    static const struct {
        const char *form;
        int count;
        const char *warning;
    } rows[] = {
        {BEGIN "\n%s\n\n" END "\n", 2, ""},
        {BEGIN "\r\n\r\n%s\r\n" END "\r\n", 2, ""},
        {"text\n\xef\xbb\xbf" BEGIN "\n%s\n" END "\n", 2, ""},
        {"  " BEGIN " %s " END, 2, ""},
        {"# " BEGIN "\n%s\n" END "\n", 1, ""},
        {"ca: " BEGIN "\n%s\n" END "\n", 1, "line 1 has other text"},
        {"\n" BEGIN "\n%s\n", 1, "line 2 has no matching END"},
        {BEGIN "\n*%s\n" END "\n", 1, "block 1 is corrupt"},
        {BEGIN "\n" END "\n%s\n", 1, "block 1 is corrupt"},
    };
    char report[512], *ca, *other;
    X509_STORE *store;

    make_files();
    ca = content(ca_file);
    other = content(cert_file);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const bool warns = *rows[i].warning != '\0';

        cr_expect_eq(count_of_bundle(ca, other, rows[i].form, report), rows[i].count, "row %zu", i);
        cr_expect(warns ? strstr(report, rows[i].warning) != NULL : *report == '\0', "row %zu: %s", i, report);
        if (warns)
            cr_expect_eq(trust_open_whole(ca_file, report, sizeof report, &store), ERR_CONFIG, "row %zu", i);
    }
    free(ca);
    free(other);
    remove_files();
}

static int trusted_by_dial(bool skip_verify)
{
    struct tls_options o = {.cert_file = cert_file, .key_file = key_file, .skip_verify = skip_verify};
    char report[256] = "";
    SSL_CTX *ssl;
    STACK_OF(X509) * all;
    int count;

    cr_assert_eq(tls_load_dial(&o, report, sizeof report, &ssl), OK, "%s", report);
    all = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(ssl));
    count = sk_X509_num(all);
    sk_X509_pop_free(all, X509_free);
    SSL_CTX_free(ssl);
    return count;
}

/* It takes as long as all the rest of a start. */
Test(tls_trust, who_dials_anybody_does_not_read_the_cas_of_the_system)
{
    make_files();
    setenv("SSL_CERT_FILE", ca_file, 1);
    cr_expect_eq(trusted_by_dial(false), 1);
    cr_expect_eq(trusted_by_dial(true), 0);
    remove_files();
}

Test(tls_trust, a_key_with_a_passphrase_is_an_error_at_the_start)
{
    struct tls_options o = {.cert_file = cert_file, .key_file = key_file};
    struct tls_context *t = NULL;
    char report[512];

    make_files();
    lock_key();
    cr_expect_eq(tls_context_new(&o, NULL, report, sizeof report, &t), ERR_CONFIG);
    cr_expect(strstr(report, "live.key") != NULL && strstr(report, "passphrase") != NULL, "%s", report);
    remove_files();
}

static const X509 *shown(const struct tls_context *t)
{
    return SSL_CTX_get0_certificate(t->loaded->ssl);
}

Test(tls_trust, what_cannot_be_used_later_changes_nothing_and_is_named)
{
    struct tls_options o = {.cert_file = cert_file, .key_file = key_file, .trusted_ca_file = ca_file};
    struct logger logger = {.level = LOG_DEBUG, .write = write_log};
    struct tls_context *t;
    const X509 *first;
    char report[512], *ca, *key, half[200];

    make_files();
    ca = content(ca_file);
    key = content(key_file);
    cr_assert_eq(tls_context_new(&o, &logger, report, sizeof report, &t), OK, "%s", report);
    first = shown(t);
    lock_key();
    tls_reload_if_changed(t);
    cr_expect(shown(t) == first && strstr(logged, "live.key") != NULL, "%s", logged);
    snprintf(half, sizeof half, "%s", key);
    replace(key_file, half);
    tls_reload_if_changed(t);
    cr_expect(shown(t) == first && strstr(logged, "live.key") != NULL, "%s", logged);
    replace(key_file, key);
    tls_reload_if_changed(t);
    cr_expect_neq(shown(t), first, "it is whole again");

    first = shown(t);
    until_next_file_time();
    cr_assert_eq(chmod(key_file, 0640), 0);
    tls_reload_if_changed(t);
    cr_expect_neq(shown(t), first, "perhaps it may be read from now on");

    first = shown(t);
    snprintf(half, sizeof half, "%s", ca);
    strcat(ca, half); /* the second CA is on its way */
    replace(ca_file, ca);
    tls_reload_if_changed(t);
    cr_expect(shown(t) == first && strstr(logged, "ca.pem") != NULL, "%s", logged);
    tls_context_free(t);
    free(ca);
    free(key);
    remove_files();
}

static bool is_server_for(const char *name)
{
    char report[512];
    X509_STORE *store;
    X509_STORE_CTX *ctx = X509_STORE_CTX_new();
    FILE *f = fopen(cert_file, "r");
    X509 *certificate = PEM_read_X509(f, NULL, NULL, NULL);
    bool good;

    cr_assert_eq(trust_open(ca_file, report, sizeof report, &store), OK, "%s", report);
    cr_assert_eq(X509_STORE_CTX_init(ctx, store, certificate, NULL), 1);
    good = trust_verify_server(ctx, name) == 1;
    cr_expect_eq(X509_STORE_CTX_get_error(ctx), good ? X509_V_OK : X509_V_ERR_HOSTNAME_MISMATCH);
    X509_STORE_CTX_free(ctx);
    X509_STORE_free(store);
    X509_free(certificate);
    fclose(f);
    return good;
}

Test(tls_trust, a_server_is_refused_without_its_name_in_any_form)
{
    static const char *const own[] = {"localhost", "localhost.", "127.0.0.1", "[::ffff:127.0.0.1]"};
    static const char *const others[] = {NULL, "", ".", "a", "other.example.", "::1", "[::1]", "127.0.0.2", "a b"};

    make_files();
    for (size_t i = 0; i < ARRAY_LEN(own); i++)
        cr_expect(is_server_for(own[i]), "%s", own[i]);
    for (size_t i = 0; i < ARRAY_LEN(others); i++)
        cr_expect_not(is_server_for(others[i]), "%s", others[i] ?: "NULL");
    remove_files();
}

Test(tls_trust, a_crl_file_is_refused_if_a_later_list_is_corrupt)
{
    struct test_files made;
    const struct tls_options o = {.cert_file = made.cert_pem, .key_file = made.key_pem, .crl_file = made.crl_pem};
    char report[512];
    FILE *f;

    test_files_make(&made);
    f = fopen(made.crl_pem, "a");
    fputs("# a comment\n", f);
    fflush(f);
    cr_expect_eq(tls_files_try(&o, report, sizeof report), OK, "%s", report);
    fputs("-----BEGIN X509 CRL-----\nAAAA\n-----END X509 CRL-----\n", f);
    fclose(f);
    cr_expect_eq(tls_files_try(&o, report, sizeof report), ERR_CONFIG);
    cr_expect_not_null(strstr(report, made.crl_pem), "%s", report);
    test_files_remove(&made);
}
