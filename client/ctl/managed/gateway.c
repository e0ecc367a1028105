/* The gateway between k3s and the members (server/proxy/selector.h), as a unit that starts and stops with k3s. */
#include "client/ctl/managed/setup.h"

#include <assert.h>

#include "base/os/whole_file.h"
#include "client/ctl/managed/unit_file.h"
#include "packaged_service.h"

/* The limits and the sandbox are those of the member's unit. */
void gateway_configure_unit(struct setup *s)
{
    const char *sandbox = strstr(PACKAGED_UNIT, "LimitNOFILE=");

    assert(sandbox != NULL && strstr(sandbox, "\n[Install]") != NULL);
    host_write(
        &s->changes, GATEWAY_UNIT_FILE,
        ctl_text(s->c,
                 "# Written by orlopctl.\n"
                 "[Unit]\n"
                 "Description=orlop's gateway, which connects k3s to a ready member\n"
                 "Documentation=man:orlop(1)\n"
                 "PartOf=k3s.service\n"
                 "# If it cannot start, k3s starts without it, and dials all members.\n"
                 "StartLimitIntervalSec=60s\n"
                 "StartLimitBurst=30\n\n"
                 "[Service]\n"
                 "Type=notify\n"
                 "User=orlop\n"
                 "SyslogIdentifier=" GATEWAY_UNIT "\n"
                 "# This is --managed-dir. Release 0.7.0 would refuse the flag; it forwards to this host's member.\n"
                 "Environment=ETCD_MANAGED_DIR=" MANAGED_DIR "\n"
                 "ExecStart=%s/orlop gateway start\n"
                 "Restart=always\n"
                 "RestartSec=50ms\n"
                 "TimeoutStopSec=5s\n"
                 "%.*s",
                 install_dir(s->c), (int)(strstr(sandbox, "\n[Install]") - sandbox), sandbox),
        0644);
}

bool gateway_runs(struct ctl *c)
{
    return !line_given(&c->line, "root") && strcmp(unit_property(c, GATEWAY_UNIT, "ActiveState") ?: "", "active") == 0;
}

bool gateway_is_used(struct ctl *c)
{
    return strstr(whole_file_text(&c->arena, local_path(c, K3S_DROP_IN)) ?: "", GATEWAY_URL) != NULL;
}
