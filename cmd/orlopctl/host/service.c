#include "cmd/orlopctl/host/service.h"

#include <errno.h>
#include <inttypes.h>
#include <pwd.h>
#include <unistd.h>

#include "admin/managed/outbound.h"
#include "base/min.h"
#include "base/os/folders.h"
#include "base/os/host_address.h"
#include "base/os/resource_limits.h"
#include "cmd/orlopctl/host/address.h"
#include "cmd/orlopctl/host/members.h"
#include "cmd/orlopctl/host/sandbox.h"
#include "cmd/orlopctl/host/unit_file.h"

enum {
    BUDGET_PART = 16, /* of the host's memory: most of it is for k3s and its pods */
    BUDGET_MIB_MIN = 128,
    BUDGET_MIB_MAX = 2048,
    SILENCE_MS = 30000,
    REPORT_MS = 5000,
};

void service_make_directory(const struct setup *s, const char *path)
{
    const struct passwd *user = s->has_systemd ? getpwnam("orlop") : NULL;

    if (s->has_systemd && user == NULL)
        ctl_fail(CTL_ERROR, "the user orlop does not exist; install the package orlop-server again");
    if (folders_make_above(path, 0755) != OK || folders_make(path, 0700) != OK ||
        (user != NULL && lchown(path, user->pw_uid, user->pw_gid) != 0))
        ctl_fail(CTL_IO, "cannot create %s: %s", path, strerror(errno));
}

/* --- settings --- */

static uint64_t budget_mib(void)
{
    const struct memory_limit limit = memory_limit_of_process();

    return max_u64(BUDGET_MIB_MIN,
                   min_u64(BUDGET_MIB_MAX, (min_u64(limit.machine_bytes, limit.group_bytes) >> 20) / BUDGET_PART));
}

bool service_exposes_metrics(const struct setup *s)
{
    if (s->metrics == SETUP_METRICS_DEFAULT)
        return s->old == NULL && *s->m.shared.open_metrics != '\0';
    return s->metrics == SETUP_METRICS_OPEN;
}

/* Exposed metrics are where k3s's etcd has them: on the member's address, and on loopback. A name cannot be bound. */
static const char *metrics_urls(const struct setup *s)
{
    const bool binds_all = local_binds_all(s->c, s->m.address);
    const char *local = binds_all ? "127.0.0.1" : "${ORLOP_ADDRESS}", *address = s->m.address;
    const bool is_name = address_is_dns_name(address);
    const char *urls = ctl_text(s->c, "https://%s:%d,http://%s:%d", local, DASHBOARD_PORT,
                                is_name ? "0.0.0.0" : "${ORLOP_ADDRESS}", MANAGED_METRICS_PORT);

    if (!service_exposes_metrics(s))
        return ctl_text(s->c, "https://%s:%d", local, MANAGED_METRICS_PORT);
    return !binds_all || is_name || strcmp(address, local) == 0
               ? urls
               : ctl_text(s->c, "%s,http://%s:%d", urls, local, MANAGED_METRICS_PORT);
}

static void append_setting(struct buf *out, const char *name, const char *value)
{
    if (!variables_append(out, name, value))
        ctl_fail(CTL_BAD_ARGUMENTS, "%s has a line break, which member.env cannot hold; write its value on one line",
                 name);
}

/* Those of the service's own environment stay there. */
static void append_outbound(const struct setup *s, struct buf *out)
{
    const struct variables outbound = outbound_of(&s->c->arena, s->m.settings), own = local_service_variables(s->c);

    buf_append_str(out, "# HTTPS_PROXY, NO_PROXY and SSL_CERT_FILE apply to buckets, and never to members.\n");
    VARIABLES_EACH(e, &outbound, "")
        if (*variables_get(&own, e->key) == '\0')
            append_setting(out, e->key, e->value);
    buf_append_byte(out, '\n');
}

static const char *first_settings(const struct setup *s)
{
    static const char *const files[][2] = {{"CERT_FILE", "server.crt"},
                                           {"KEY_FILE", "server.key"},
                                           {"TRUSTED_CA_FILE", "client-ca.crt"},
                                           {"CLIENT_CRL_FILE", "clients.crl"},
                                           {"PEER_CERT_FILE", "peer.crt"},
                                           {"PEER_KEY_FILE", "peer.key"},
                                           {"PEER_TRUSTED_CA_FILE", "peer-ca.crt"},
                                           {"BACKUP_KEY_FILE", "backup.key"}};
    const char *own = "${ORLOP_ADDRESS}";
    const char *all = local_binds_all(s->c, s->m.address) ? "0.0.0.0" : own;
    struct buf out = {0};

    buf_printf(&out,
               "# This member's settings: each ETCD_ variable is a flag of orlop. Restart orlop after a change.\n"
               "# /etc/default/orlop overrides them. `orlopctl settings show` lists those that all members share.\n"
               "ETCD_NAME=%s\n\n"
               "# If the host loses this address, the member takes the one that the interface has instead.\n"
               "ORLOP_ADDRESS=\nORLOP_INTERFACE=\n",
               s->m.name);
    buf_printf(&out, "ETCD_ADVERTISE_CLIENT_URLS=https://%s:%d\n", own, MANAGED_CLIENT_PORT);
    buf_printf(&out, "ETCD_INITIAL_ADVERTISE_PEER_URLS=https://%s:%d\n", own, MANAGED_PEER_PORT);
    buf_printf(&out, "ETCD_LISTEN_CLIENT_URLS=https://%s:%d\n", all, MANAGED_CLIENT_PORT);
    buf_printf(&out, "ETCD_LISTEN_PEER_URLS=https://%s:%d\n", all, MANAGED_PEER_PORT);
    buf_printf(&out, "ETCD_LISTEN_METRICS_URLS=%s\n\n", metrics_urls(s));
    append_outbound(s, &out);
    append_setting(&out, "ORLOP_STATE_DIR", s->m.state_dir);
    append_setting(&out, "ETCD_DATA_DIR", managed_state_path(&s->m, "data"));
    append_setting(&out, "ETCD_BACKUP_LOCAL_DIR", managed_state_path(&s->m, "backup"));
    buf_printf(&out, "ETCD_MEMORY_BUDGET=%" PRIu64 "MiB\n", budget_mib());
    SHARED_EACH(e, &s->m.shared, SHARED_DEFAULT)
        append_setting(&out, shared_name(e), e->value);
    buf_append_str(&out, "ETCD_AUTO_JOIN=true\nETCD_AUTO_COMPACTION_AT_QUOTA=true\nETCD_USAGE_PREFIX_DEPTH=2\n"
                         "ETCD_ENABLE_DASHBOARD=true\n\n# The member writes and renews these files.\n");
    for (size_t i = 0; i < ARRAY_LEN(files); i++)
        append_setting(&out, ctl_text(s->c, "ETCD_%s", files[i][0]), managed_path(&s->m, files[i][1]));
    buf_append_str(&out, "ETCD_CLIENT_CERT_AUTH=true\nETCD_PEER_CLIENT_CERT_AUTH=true\n"
                         "# The peer CA signs only members, and they may connect from any of their addresses.\n"
                         "ETCD_PEER_SKIP_CLIENT_SAN_VERIFICATION=true\n");
    return arena_take_text(&s->c->arena, &out);
}

static const char *with_value(struct ctl *c, const char *text, const char *name, const char *value)
{
    const char *line = strstr(text, ctl_text(c, "\n%s=", name)) ?: text + strlen(text);

    return ctl_text(c, "%.*s\n%s=%s%s", (int)(line - text), text, name, value,
                    *line == '\0' ? "\n" : strchrnul(line + 1, '\n'));
}

/* A server keeps what a person has changed, also through a recovery or a new join. */
const char *service_settings(const struct setup *s)
{
    struct ctl *c = s->c;
    const char *text = s->member_env ?: first_settings(s);

    if (s->old != NULL && strcmp(s->m.name, s->old->name) != 0)
        text = with_value(c, text, "ETCD_NAME", s->m.name);
    if (s->is_new ||
        (s->has_given_address && strcmp(s->m.address, variables_get(&s->old->settings, "ORLOP_ADDRESS")) != 0)) {
        text = with_value(c, text, "ORLOP_ADDRESS", s->m.address);
        text = with_value(c, text, "ORLOP_INTERFACE", host_address_interface(&c->arena, s->m.address) ?: "");
    }
    if (s->metrics != SETUP_METRICS_DEFAULT)
        text = with_value(c, text, "ETCD_LISTEN_METRICS_URLS", metrics_urls(s));
    /* As in k3s's etcd and kine: without them, the API server's quiet watches fall behind its compactions. */
    if (strstr(text, "WATCH_PROGRESS_NOTIFY_INTERVAL") == NULL)
        text = with_value(c, text, "ETCD_WATCH_PROGRESS_NOTIFY_INTERVAL", "5s");
    return text;
}

void service_note_network(struct setup *s)
{
    const char *path = managed_path(&s->m, "member.env");

    if (s->old == NULL && local_binds_all(s->c, s->m.address))
        setup_note(s, "The ports 2379 and 2380 open on all addresses of this host, but a client needs one of the "
                      "cluster's certificates.");
    if (s->old == NULL && outbound_has_proxy(s->m.settings))
        setup_note(s, ctl_text(s->c, "orlop will reach buckets through this host's web proxy; see %s.", path));
    if (service_exposes_metrics(s))
        setup_note(s, ctl_text(s->c, "Anyone who reaches http://%s:%d can read the metrics, but no keys.",
                               managed_host(&s->c->arena, s->m.address), MANAGED_METRICS_PORT));
}

static const char *drop_in(struct ctl *c)
{
    return ctl_text(c,
                    "# Written by orlopctl. The settings are in " MANAGED_DIR "/member.env.\n"
                    "[Unit]\nRequiresMountsFor=" STATE_DIR "\n"
                    "[Service]\nEnvironment=ETCD_MANAGED_DIR=" MANAGED_DIR "\n%s" SERVICE_OOM_SCORE,
                    sandbox_of_member(c));
}

void service_configure(struct setup *s)
{
    struct ctl *c = s->c;
    const char *path = managed_path(&s->m, "member.env"), *text = service_settings(s);

    if (s->has_systemd && strcmp(s->m.state_dir, STATE_DIR) != 0)
        host_write(&s->changes, DATA_DROP_IN,
                   ctl_text(c,
                            "# Written by orlopctl.\n[Unit]\nRequiresMountsFor=%s\n[Service]\nReadWritePaths=%s\n"
                            "Environment=ETCD_DATA_DIR=%s/data\n",
                            s->m.state_dir, s->m.state_dir, s->m.state_dir),
                   0644);
    if (s->is_new)
        local_write(setup_staged_path(s, "member.env"), text, 0600);
    else
        s->needs_restart |= host_write(&s->changes, path, text, 0600);
    if (s->has_systemd)
        s->needs_restart |= host_write(&s->changes, ORLOP_DROP_IN, drop_in(c), 0644);
}

/* --- starting --- */

static const char *main_process(const struct setup *s)
{
    return unit_property(s->c, "orlop", "MainPID") ?: "0";
}

/* A restart is one job, which systemd completes without this command. */
void service_start(struct setup *s)
{
    const char *old = s->needs_restart ? main_process(s) : "0";

    host_run(WORDS("systemctl", s->needs_restart ? "restart" : "start", "--no-block", "orlop"));
    while (strcmp(old, "0") != 0 && strcmp(old, main_process(s)) == 0)
        host_pause();
}

static const char *why_not_ready(struct setup *s)
{
    struct subprocess log = {.words = WORDS("journalctl", "--identifier=orlop", "--lines=3", "--output=cat")};

    host_try(&log);
    return ctl_text(s->c, "orlop is not ready. Remove the cause, and run this command again. Its log ends with:\n%s",
                    log.out);
}

const char *service_await(struct setup *s)
{
    const int64_t until_ms = ctl_now_ms() + line_ms(&s->c->line, "wait");
    int64_t heard_ms = ctl_now_ms(), told_ms = heard_ms;
    const char *told = "";

    for (;; host_pause()) {
        const struct member_reply r = members_ask(s->c, &s->m, setup_peer_url(s), MANAGED_MERGE_PATH);

        if (r.is_settled || (r.error == NULL && managed_awaits_founder(&s->m)))
            return NULL;
        heard_ms = r.error == NULL ? ctl_now_ms() : heard_ms;
        if (ctl_now_ms() - heard_ms > SILENCE_MS || ctl_now_ms() > until_ms)
            return why_not_ready(s);
        if (ctl_now_ms() - told_ms > REPORT_MS) {
            const char *status = host_run(WORDS("systemctl", "show", "--value", "--property=StatusText", "orlop"));

            if (*status != '\0' && strcmp(status, told) != 0)
                printf("orlop is %s\n", status);
            told = status;
            told_ms = ctl_now_ms();
        }
    }
}
