#include "server/drivers/server_tls.h"

#include <stdio.h>
#include <string.h>

#include "admin/managed/join_token.h"
#include "base/mem.h"
#include "base/url.h"
#include "server/net/tls/tls_peer.h"

static struct tls_options client_of(const struct config *c)
{
    return (struct tls_options){
        .cert_file = c->cert_file,
        .key_file = c->key_file,
        .trusted_ca_file = c->trusted_ca_file,
        .crl_file = c->client_crl_file,
        .client_cert_auth = c->client_cert_auth,
        .allowed_cns = c->client_cert_allowed_cn.items,
        .allowed_cn_count = c->client_cert_allowed_cn.count,
        .allowed_hostnames = c->client_cert_allowed_hostname.items,
        .allowed_hostname_count = c->client_cert_allowed_hostname.count,
        .cipher_suites = c->cipher_suites.items,
        .cipher_suite_count = c->cipher_suites.count,
        .min_version = c->tls_min_version,
        .max_version = c->tls_max_version,
    };
}

static const char *or_null(const char *text)
{
    return text[0] == '\0' ? NULL : text;
}

static struct tls_options peer_of(const struct config *c)
{
    return (struct tls_options){
        .cert_file = c->peer_cert_file,
        .key_file = c->peer_key_file,
        .trusted_ca_file = c->peer_trusted_ca_file,
        .crl_file = c->peer_crl_file,
        .client_cert_auth = c->peer_client_cert_auth,
        .peer = true,
        .guest_name = *c->managed_dir != '\0' ? JOIN_SERVER_NAME : NULL,
        .client_cert_file = or_null(c->peer_client_cert_file),
        .client_key_file = or_null(c->peer_client_key_file),
        .skip_address_check = c->peer_skip_client_san_verification,
        .allowed_cns = c->peer_cert_allowed_cn.items,
        .allowed_cn_count = c->peer_cert_allowed_cn.count,
        .allowed_hostnames = c->peer_cert_allowed_hostname.items,
        .allowed_hostname_count = c->peer_cert_allowed_hostname.count,
        .cipher_suites = c->cipher_suites.items,
        .cipher_suite_count = c->cipher_suites.count,
        .min_version = c->tls_min_version,
        .max_version = c->tls_max_version,
    };
}

static bool any_tls(const struct config_list *urls)
{
    for (size_t i = 0; i < urls->count; i++)
        if (url_is_secure(urls->items[i]))
            return true;
    return false;
}

/* In <data-dir>/fixtures/<kind>, for the hosts of these URLs. */
static err_t make_pair(const struct config *c, const char *kind, const struct config_list *urls, char *report,
                       size_t size, char **cert, char **key)
{
    const char **hosts = mem_alloc((urls->count + 1) * sizeof *hosts);
    char dir[4096];
    err_t err;

    for (size_t i = 0; i < urls->count; i++)
        hosts[i] = strstr(urls->items[i], "://") + 3;
    snprintf(dir, sizeof dir, "%s/fixtures/%s", c->data_dir, kind);
    err = tls_self_signed(dir, hosts, urls->count, (uint32_t)c->self_signed_cert_validity, report, size, cert, key);
    mem_free(hosts);
    return err;
}

err_t server_tls_open(const struct config *c, char *report, size_t report_size, struct server_tls *out)
{
    struct server_tls t = {.client = client_of(c), .peer = peer_of(c)};
    err_t err = OK;

    t.client_in_use =
        any_tls(&c->listen_client_urls) || any_tls(&c->listen_client_http_urls) || any_tls(&c->listen_metrics_urls);
    t.peer_in_use = any_tls(&c->listen_peer_urls);
    if (c->auto_tls && c->cert_file[0] == '\0' && t.client_in_use) {
        err = make_pair(c, "client", &c->listen_client_urls, report, report_size, &t.paths[0], &t.paths[1]);
        t.client.cert_file = t.paths[0];
        t.client.key_file = t.paths[1];
    }
    if (err == OK && c->peer_auto_tls && c->peer_cert_file[0] == '\0' && t.peer_in_use) {
        err = make_pair(c, "peer", &c->listen_peer_urls, report, report_size, &t.paths[2], &t.paths[3]);
        t.peer.cert_file = t.paths[2];
        t.peer.key_file = t.paths[3];
        t.peer.skip_verify = true; /* the others make theirs themselves, too */
    }
    t.peer_possible =
        t.peer.cert_file == NULL ? false : t.peer.cert_file[0] != '\0' || c->peer_trusted_ca_file[0] != '\0';
    if (err != OK)
        server_tls_close(&t);
    *out = t;
    return err;
}

void server_tls_close(struct server_tls *t)
{
    for (size_t i = 0; i < ARRAY_LEN(t->paths); i++) {
        mem_free(t->paths[i]);
        t->paths[i] = NULL;
    }
}
