#include "cmd/orlopctl/k3s/api_servers.h"

#include "cmd/orlopctl/host/store.h"

#define API_SERVERS "/registry/masterleases/" /* each has a key there, which expires 15 seconds after its end */

enum { API_SERVER_GONE_MS = 20000 };

static _Noreturn void refuse(const char *where, const char *harm)
{
    (void)host_discard_staged();
    ctl_fail(CTL_ERROR,
             "nothing was changed: k3s still runs %s, and %s. Run `systemctl stop k3s` on every server first", where,
             harm);
}

/* A k3s that is starting, or about to restart, has no such key yet. */
static void require_none_by(struct setup *s, int64_t until_ms, const char *harm)
{
    const char *keys;

    if (s->has_systemd && host_is_active(s->c, "k3s"))
        refuse("on this host", harm);
    while (*(keys = store_require_keys(s->c, s->old, API_SERVERS)) != '\0' && ctl_now_ms() < until_ms)
        host_pause();
    if (*keys != '\0')
        refuse(ctl_text(s->c, "(the cluster has %s)", keys), harm);
}

void api_servers_await_none(struct setup *s, const char *harm)
{
    require_none_by(s, ctl_now_ms() + API_SERVER_GONE_MS, harm);
}

void api_servers_require_none(struct setup *s, const char *harm)
{
    require_none_by(s, 0, harm);
}
