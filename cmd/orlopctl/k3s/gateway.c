/* The gateway between k3s and the members (cmd/orlop/gateway/selector.h), as a unit that starts at boot. It does not stop
 * with k3s.service, because k3s may also run outside that unit. */
#include "cmd/orlopctl/k3s/gateway.h"

#include <assert.h>

#include "base/os/folders.h"
#include "base/os/whole_file.h"
#include "cmd/orlopctl/host/install.h"
#include "cmd/orlopctl/host/sandbox.h"
#include "cmd/orlopctl/host/service.h"
#include "cmd/orlopctl/host/unit_file.h"
#include "cmd/orlopctl/k3s/k3s_survey.h"
#include "packaged_service.h"

enum { RESTART_TIMEOUT_MS = 30000 };

/* The limits, the sandbox and the [Install] section are those of the member's unit. */
void gateway_configure_unit(struct setup *s)
{
    host_write(&s->changes, GATEWAY_UNIT_FILE,
               ctl_text(s->c,
                        "# Written by orlopctl.\n"
                        "[Unit]\n"
                        "Description=orlop's gateway, which connects k3s to a ready member\n"
                        "Documentation=man:orlop(1)\n"
                        "StartLimitIntervalSec=0\n\n"
                        "[Service]\n"
                        "Type=notify\n"
                        "User=orlop\n"
                        "SyslogIdentifier=" GATEWAY_UNIT "\n"
                        "ExecStart=%s/orlop gateway start --managed-dir=" MANAGED_DIR "\n"
                        "Restart=always\n"
                        "# gRPC clients dial again after a second.\n"
                        "RestartSec=500ms\n"
                        "# It must keep working while the disk hangs.\n"
                        "LimitMEMLOCK=infinity\n"
                        "TimeoutStopSec=5s\n" SERVICE_OOM_SCORE "%s%s",
                        install_dir(s->c), PACKAGED_SANDBOX, sandbox_of_gateway(s->c)),
               0644);
    host_enable(&s->changes, GATEWAY_UNIT);
    host_will_start(&s->changes, GATEWAY_UNIT, false); /* a restart would cut a running k3s off */
}

void gateway_remove_unit(struct setup *s)
{
    assert(s->has_systemd);
    if (!local_exists(GATEWAY_UNIT_FILE))
        return;
    host_disable(&s->changes, GATEWAY_UNIT);
    host_remove(&s->changes, GATEWAY_UNIT_FILE);
}

static bool runs_installed_program(struct ctl *c)
{
    return folders_are_same(ctl_text(c, "/proc/%s/exe", unit_property(c, GATEWAY_UNIT, "MainPID") ?: "0"),
                            ctl_text(c, "%s/orlop", install_dir(c)));
}

void gateway_restart_if_outdated(struct ctl *c)
{
    struct subprocess restart = {.words = WORDS("systemctl", "restart", GATEWAY_UNIT),
                                 .timeout_ms = RESTART_TIMEOUT_MS};

    if (gateway_runs(c) && !runs_installed_program(c) && !subprocess_run(&c->arena, &restart))
        fprintf(stderr,
                "Warning: cannot restart the gateway after an upgrade: %s\nRead `journalctl -u " GATEWAY_UNIT "`.\n",
                restart.error);
}

bool gateway_runs(struct ctl *c)
{
    return !line_given(&c->line, "root") && strcmp(unit_property(c, GATEWAY_UNIT, "ActiveState") ?: "", "active") == 0;
}

bool gateway_is_used(struct ctl *c)
{
    return strstr(whole_file_text(&c->arena, local_path(c, K3S_DROP_IN)) ?: "", GATEWAY_URL) != NULL;
}
