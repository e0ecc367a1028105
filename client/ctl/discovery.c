#include "client/ctl/discovery.h"

#include <stdio.h>

#include "base/os/srv.h"

static void look_up(struct ctl *c, struct buf *out, const char *scheme, const char *record, const char *domain,
                    const char *service)
{
    const struct srv_record *found;
    char name[300], report[400];
    size_t count;

    snprintf(name, sizeof name, "%s%s%s", record, *service == '\0' ? "" : "-", service);
    if (srv_look_up(&c->arena, name, domain, report, sizeof report, &found, &count) != OK)
        ctl_fail(CTL_ERROR, "%s", report);
    for (size_t i = 0; i < count; i++)
        buf_printf(out, "%s%s%s:%u", out->len > 0 ? "," : "", scheme, found[i].host, found[i].port);
}

const char *discovery_endpoints(struct ctl *c, const char *domain, const char *service)
{
    struct buf out = {0};
    struct bytes copy;

    look_up(c, &out, "https://", "etcd-client-ssl", domain, service);
    if (line_has(&c->line, "insecure-discovery"))
        look_up(c, &out, "http://", "etcd-client", domain, service);
    if (out.len == 0)
        ctl_fail(CTL_ERROR, "no etcd client SRV records found for %s; check --discovery-srv and --discovery-srv-name",
                 domain);
    buf_append_byte(&out, 0);
    copy = arena_copy(&c->arena, buf_bytes(&out));
    buf_deinit(&out);
    return (const char *)copy.data;
}
