/* The orlop service on this host: its programs, user, unit and settings. */
#include "client/ctl/managed/setup.h"

#include <errno.h>
#include <inttypes.h>
#include <pwd.h>
#include <unistd.h>

#include "base/min.h"
#include "base/os/folders.h"
#include "base/os/host_address.h"
#include "base/os/resource_limits.h"
#include "base/os/whole_file.h"
#include "packaged_service.h" /* PACKAGED_UNIT and PACKAGED_USER, from debian/ */

#define PROGRAM_DIR "/usr/local/bin"

enum {
    BUDGET_PART = 16, /* of the host's memory: most of it is for k3s and its pods */
    BUDGET_MIB_MIN = 128,
    BUDGET_MIB_MAX = 2048,
    SILENCE_MS = 30000,
    REPORT_MS = 5000,
};

static const char *const programs[] = {"orlop", "orlopctl", "orloputl"};

/* --- installing --- */

static void install_program(struct setup *s, const char *name)
{
    struct arena a = {0};
    const char *to = ctl_text(s->c, PROGRAM_DIR "/%s", name);
    const struct bytes content = whole_file_read(&a, subprocess_sibling(&a, name), INT32_MAX);

    if (content.data == NULL || !bytes_eq(content, whole_file_read(&a, to, INT32_MAX))) {
        if (content.data == NULL || folders_make_above(to, 0755) != OK || !whole_file_write(to, content, 0755))
            ctl_fail(CTL_IO, "cannot install %s: %s", to, strerror(errno));
        s->needs_restart = true;
    }
    arena_deinit(&a);
    host_run(WORDS(to, "--help"));
}

static void install(struct setup *s)
{
    struct buf unit = {0};

    for (size_t i = 0; i < ARRAY_LEN(programs); i++)
        install_program(s, programs[i]);
    local_write("/etc/sysusers.d/orlop.conf", PACKAGED_USER, 0644);
    host_run(WORDS("systemd-sysusers", "/etc/sysusers.d/orlop.conf"));
    for (char **line = text_split(&s->c->arena, PACKAGED_UNIT, "\n"); *line != NULL; line++)
        if (text_after(*line, "ExecStartPre=") == NULL)
            buf_printf(&unit, "%s\n",
                       text_after(*line, "ExecStart=") == NULL ? *line : "ExecStart=" PROGRAM_DIR "/orlop");
    s->needs_restart |= host_write("/etc/systemd/system/orlop.service", arena_take_text(&s->c->arena, &unit), 0644);
}

void service_plan_install(struct setup *s)
{
    for (size_t i = 0; i < ARRAY_LEN(programs); i++)
        if (*subprocess_sibling(&s->c->arena, programs[i]) != '/')
            ctl_fail(CTL_ERROR,
                     "%s is not in the directory of this program; install the package orlop-server, or unpack the "
                     "whole tarball",
                     programs[i]);
    if (s->has_systemd && !local_exists("/lib/systemd/system/orlop.service"))
        setup_plan(s, install, "Install the programs in " PROGRAM_DIR ", the user orlop and orlop.service.");
}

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
    const char *state = local_path(s->c, STATE_DIR), *own = "${ORLOP_ADDRESS}", *all = s->has_systemd ? "0.0.0.0" : own;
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
    buf_printf(&out, "ETCD_LISTEN_METRICS_URLS=https://%s:%d\n\n", s->has_systemd ? "127.0.0.1" : own,
               MANAGED_METRICS_PORT);
    buf_printf(&out, "ORLOP_STATE_DIR=%s\nETCD_DATA_DIR=%s/data\nETCD_BACKUP_LOCAL_DIR=%s/backup\n", state, state,
               state);
    buf_printf(&out, "ETCD_MEMORY_BUDGET=%" PRIu64 "MiB\n", budget_mib());
    buf_append_str(&out, "ETCD_AUTO_JOIN=true\nETCD_AUTO_COMPACTION_AT_QUOTA=true\nETCD_USAGE_PREFIX_DEPTH=2\n"
                         "ETCD_ENABLE_DASHBOARD=true\n\n# The member writes and renews these files.\n");
    for (size_t i = 0; i < ARRAY_LEN(files); i++)
        buf_printf(&out, "ETCD_%s=%s\n", files[i][0], managed_path(&s->m, files[i][1]));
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

/* A repeated command keeps what a person has changed. */
void service_configure(struct setup *s)
{
    struct ctl *c = s->c;
    const char *path = managed_path(&s->m, "member.env"), *text = whole_file_text(&c->arena, path) ?: first_settings(s);

    if (s->is_new || strcmp(s->m.address, s->old->address) != 0) {
        text = with_value(c, text, "ORLOP_ADDRESS", s->m.address);
        text = with_value(c, text, "ORLOP_INTERFACE", host_address_interface(&c->arena, s->m.address) ?: "");
    }
    s->needs_restart |= host_write(path, text, 0600);
    (void)managed_parse_variables(text, &s->m.settings);
    if (s->has_systemd)
        s->needs_restart |= host_write(ORLOP_DROP_IN,
                                       "# Written by orlopctl. The settings are in " MANAGED_DIR "/member.env.\n"
                                       "[Unit]\nRequiresMountsFor=" STATE_DIR "\n"
                                       "[Service]\nEnvironment=ETCD_MANAGED_DIR=" MANAGED_DIR "\n"
                                       "ReadWritePaths=-" MANAGED_DIR " -/mnt -/media -/srv\n",
                                       0644);
}

/* --- starting --- */

void service_start(struct setup *s)
{
    host_run(WORDS("systemctl", "daemon-reload"));
    if (s->needs_restart)
        host_stop("orlop");
    host_will_start("orlop");
    host_run(WORDS("systemctl", "start", "--no-block", "orlop"));
}

static const char *last_log_lines(void)
{
    struct subprocess p = {.words = WORDS("journalctl", "--identifier=orlop", "--lines=3", "--output=cat")};

    host_try(&p);
    return p.out;
}

void service_await(struct setup *s)
{
    const int64_t until_ms = ctl_now_ms() + line_ms(&s->c->line, "wait");
    int64_t heard_ms = ctl_now_ms(), told_ms = heard_ms;
    const char *told = "";

    for (;; host_pause()) {
        const struct member_reply r = members_ask(s->c, &s->m, setup_peer_url(s), MANAGED_MERGE_PATH);

        if (r.is_settled || (r.error == NULL && migration_is_pending(&s->m)))
            return;
        heard_ms = r.error == NULL ? ctl_now_ms() : heard_ms;
        if (ctl_now_ms() - heard_ms > SILENCE_MS || ctl_now_ms() > until_ms)
            ctl_fail(CTL_ERROR,
                     "orlop is not ready. Remove the cause, and run this command again. Its log ends with:\n%s",
                     last_log_lines());
        if (ctl_now_ms() - told_ms > REPORT_MS) {
            const char *status = host_run(WORDS("systemctl", "show", "--value", "--property=StatusText", "orlop"));

            if (*status != '\0' && strcmp(status, told) != 0)
                printf("orlop is %s\n", status);
            told = status;
            told_ms = ctl_now_ms();
        }
    }
}
