#include "cmd/orlopctl/changes/saved_dashboard.h"

#include "base/url.h"
#include "cmd/orlopctl/probe.h"

static bool is_local(struct bytes host)
{
    return bytes_start_with(host, BYTES_LIT("127.")) || bytes_eq(host, BYTES_LIT("localhost")) ||
           bytes_eq(host, BYTES_LIT("::1"));
}

static bool split(const char *text, struct bytes *host, struct bytes *port)
{
    struct url url;

    return url_parse(text, &url) && !url.is_unix && url_split(bytes_of(url.rest, strcspn(url.rest, "/")), host, port);
}

/* The URL at which this host reaches a listener of the endpoint's member. NULL: it cannot. */
static const char *reachable_url(struct ctl *c, const char *endpoint, const char *listener)
{
    struct bytes host, port, endpoint_host, endpoint_port;

    if (!split(listener, &host, &port) || !split(endpoint, &endpoint_host, &endpoint_port) ||
        (is_local(host) && !is_local(endpoint_host)))
        return NULL;
    if (host.len > 0 && !bytes_eq(host, BYTES_LIT("0.0.0.0")) && !bytes_eq(host, BYTES_LIT("::")))
        return listener;
    return ctl_text(c, "%s://%.*s%.*s", url_is_secure(listener) ? "https" : "http",
                    (int)((const char *)endpoint_port.data - strstr(endpoint, "://") - strlen("://")),
                    strstr(endpoint, "://") + strlen("://"), (int)port.len, (const char *)port.data);
}

struct saved_dashboard saved_dashboard_find(struct ctl *c)
{
    const char *why = "";

    for (const char **given = ctl_endpoints(c); *given != NULL; given++) {
        const char *endpoint = ctl_with_scheme(c, *given, ctl_uses_tls(&c->line)), *url;
        struct probe p = {.endpoint = endpoint};

        probe_status(c, &p, 1);
        if (p.status != NULL)
            probe_report(c, &p);
        url = p.report == NULL ? NULL : reachable_url(c, endpoint, p.report->dashboard_url);
        if (url != NULL)
            return (struct saved_dashboard){url, url_is_secure(url) || !url_is_secure(endpoint)};
        why = p.status == NULL ? ctl_text(c, " (%s: %s)", endpoint, p.why) : why;
    }
    ctl_fail(CTL_ERROR,
             "no member of cluster %s has a dashboard that this host can reach%s. Start one with --enable-dashboard, "
             "and with an address other than loopback in --listen-metrics-urls",
             c->saved.name, why);
}
