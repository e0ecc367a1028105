/* discovery_srv -- each SRV record of _etcd-server-ssl and _etcd-server is a member. This member is the record that
 * resolves to one of its advertised peer URLs. The others get numbers as names. Those differ between members, which is
 * harmless, because member IDs are derived from URLs. */
#include <stdio.h>

#include "base/os/srv.h"
#include "server/discovery/discovery.h"

enum { URL_BYTES_MAX = 1100 };

struct search {
    const struct config *config;
    struct arena *arena;
    struct discovered *found;
    unsigned strangers;
    bool own_found;
    char *report;
    size_t report_size;
};

static const char *behind_scheme(const char *url)
{
    return strstr(url, "://") + 3;
}

/* Whether the record matches a URL that this member advertises. ERR_CONFIG: it matches except for TLS. */
static err_t look_for_own(const struct search *s, const char *url, const char *place, bool *own)
{
    const struct config_list *advertised = &s->config->initial_advertise_peer_urls;
    char ours[URL_BYTES_MAX];

    *own = false;
    for (size_t i = 0; i < advertised->count && !*own; i++) {
        if (!config_url_resolve(advertised->items[i], ours, sizeof ours) ||
            strcmp(behind_scheme(ours), behind_scheme(place)) != 0)
            continue;
        *own = strcmp(ours, place) == 0;
        if (!*own) {
            snprintf(s->report, s->report_size, "the SRV records have %s, --initial-advertise-peer-urls has %s", url,
                     advertised->items[i]);
            return ERR_CONFIG;
        }
    }
    return OK;
}

/* A host that does not resolve is an error. If it were skipped, a part of the cluster could start as a separate
 * cluster. */
static err_t add_member(struct search *s, const char *scheme, const struct srv_record *r)
{
    char url[URL_BYTES_MAX], place[URL_BYTES_MAX];
    err_t err;
    bool own;

    snprintf(url, sizeof url, "%s://%s:%u", scheme, r->host, r->port);
    if (!config_url_resolve(url, place, sizeof place)) {
        snprintf(s->report, s->report_size, "cannot resolve %s, listed in the SRV records of %s", r->host,
                 s->config->discovery_srv);
        return ERR_CONFIG;
    }
    err = look_for_own(s, url, place, &own);
    if (err != OK)
        return err;
    if (s->found->cluster.len > 0)
        buf_append_byte(&s->found->cluster, ',');
    if (own)
        buf_printf(&s->found->cluster, "%s=%s", s->config->name, url);
    else
        buf_printf(&s->found->cluster, "%u=%s", s->strangers++, url);
    s->own_found = s->own_found || own;
    return OK;
}

static err_t add_service(struct search *s, const char *scheme, const char *service)
{
    const char *suffix = s->config->discovery_srv_name;
    const struct srv_record *records;
    char name[300];
    size_t count = 0;
    err_t err;

    snprintf(name, sizeof name, "%s%s%s", service, *suffix == '\0' ? "" : "-", suffix);
    err = srv_look_up(s->arena, name, s->config->discovery_srv, s->report, s->report_size, &records, &count);
    for (size_t i = 0; i < count && err == OK; i++)
        err = add_member(s, scheme, &records[i]);
    return err;
}

err_t discovery_srv(const struct config *c, struct logger *logger, char *report, size_t report_size,
                    struct discovered *out)
{
    struct arena arena = {0};
    struct search s = {c, &arena, out, 0, false, report, report_size};
    err_t err;

    log_info(logger, "looking up members in DNS SRV records", F_STR("discovery-srv", c->discovery_srv));
    err = add_service(&s, "https", "etcd-server-ssl");
    if (err == OK)
        err = add_service(&s, "http", "etcd-server");
    if (err == OK && out->cluster.len == 0) {
        snprintf(report, report_size, "%s has no SRV records for etcd members", c->discovery_srv);
        err = ERR_CONFIG;
    }
    out->member_count = s.strangers + s.own_found;
    arena_deinit(&arena);
    return err;
}
