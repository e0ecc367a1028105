/* What only a host of a managed cluster knows. */
#include <stdlib.h>
#include <sys/param.h>

#include "admin/kept/kept.h"
#include "admin/managed/issued.h"
#include "base/os/clock.h"
#include "cmd/orlopctl/doctor/doctor.h"
#include "cmd/orlopctl/host/members.h"
#include "cmd/orlopctl/host/unit_file.h"
#include "cmd/orlopctl/k3s/gateway.h"
#include "cmd/orlopctl/k3s/k3s_common.h"
#include "cmd/orlopctl/k3s/k3s_elections.h"
#include "cmd/orlopctl/k3s/k3s_keys.h"
#include "cmd/orlopctl/k3s/k3s_token.h"
#include "cmd/orlopctl/k3s/migration.h"
#include "cmd/orlopctl/restore/recovery_file.h"

/* Why a read with k3s's endpoint fails, or NULL. Without a quorum it is not the gateway's fault, so the read needs none. */
static const char *why_gateway_fails(struct ctl *c, const struct managed *m)
{
    struct orlop_request *read = orlop_get(members_client(c, m, GATEWAY_URL), orlop_str("health"));
    const char *why;

    return ctl_try(c, orlop_with(read, ORLOP_SERIALIZABLE, 1), &etcdserverpb__range_response__descriptor, &why) != NULL
               ? NULL
               : why;
}

static void survey_gateway(const struct doctor *d, const struct managed *m, struct survey_k3s *out)
{
    if (strcmp(unit_property(d->c, "k3s", "MainPID") ?: "0", "0") == 0)
        return;
    out->skips_gateway = !gateway_is_used(d->c);
    out->has_gateway_unit = local_exists(GATEWAY_UNIT_FILE);
    if (!out->skips_gateway)
        out->gateway_error = !gateway_runs(d->c) ? "it does not run" : d->count > 0 ? why_gateway_fails(d->c, m) : NULL;
}

static uint64_t number_of_k3s_unit(struct ctl *c, const char *property)
{
    return strtoull(unit_property(c, "k3s", property) ?: "", NULL, 10);
}

/* k3s's unit has no start timeout, so a start that hangs never fails. */
static void survey_start(struct ctl *c, struct survey_k3s *out)
{
    uint64_t began_ms;

    if (strcmp(unit_property(c, "k3s", "ActiveState") ?: "", "activating") != 0)
        return;
    began_ms = number_of_k3s_unit(c, "InactiveExitTimestampMonotonic") / 1000;
    out->is_starting = true;
    out->starting_s = (MAX(clock_monotonic_ms(), began_ms) - began_ms) / 1000;
    out->has_exited = number_of_k3s_unit(c, "NRestarts") > 0;
}

static struct survey_k3s survey_k3s(const struct doctor *d, const struct managed *m, const struct k3s *k3s)
{
    const bool has_drop_in = local_exists(local_path(d->c, K3S_DROP_IN)); /* the hook writes a missing one again */
    struct survey_k3s out = {
        .is_elsewhere = k3s->db != NULL || (k3s->program != NULL && !has_drop_in),
        .has_other_token = *k3s->used_token != '\0' && !k3s_same_password(k3s->used_token, m->shared.k3s_token),
        .ignores_token = k3s->has_run && k3s_token_is_overridden(k3s, m->shared.k3s_token),
        .hook_has_failed = local_exists(local_path(d->c, K3S_HOOK_FAILED_FILE)),
        .token_file = ctl_text(d->c, "%s/token", k3s->server_dir),
        .bypass = has_drop_in ? k3s_why_bypassing(d->c) : NULL,
        .refusal = k3s->refusal,
        .agent_reads = has_drop_in && k3s->agent_unit != NULL ? local_path(d->c, K3S_DROP_IN) : NULL,
        .server_unit = k3s->server_unit,
    };

    if (d->survey.site.serving > 0)
        out.key_fault = k3s_keys_fault(d->c, m, k3s);
    if (!line_given(&d->c->line, "root")) {
        survey_start(d->c, &out);
        out.is_starting &= !migration_is_pending(m); /* the hook holds k3s back until then */
        survey_gateway(d, m, &out);
    }
    return out;
}

static struct survey_difference *k3s_differences(const struct managed *m)
{
    struct survey_difference *all;
    size_t count = 0;

    MEMBERS_EACH(one, m)
        count++;
    all = arena_zalloc(m->arena, (count + 1) * sizeof *all);
    count = 0;
    MEMBERS_EACH(one, m) {
        const char *settings = k3s_common_differences(m, one->name);

        if (*settings != '\0')
            all[count++] = (struct survey_difference){one->name, settings + strspn(settings, " ")};
    }
    return all;
}

static void survey_kept(const struct doctor *d, const struct managed *m, struct report_kept *out)
{
    const char *usual_data_dir = managed_state_path(m, "data");

    if (!doctor_has_kept_of(d, m->name))
        kept_find_of_member(out, m->data_dir, m->wal_dir, clock_unix_ms());
    if (strcmp(usual_data_dir, m->data_dir) != 0)
        kept_find_beside(out, usual_data_dir);
    kept_find_beside(out, m->backup_dir);
    kept_find_beside(out, m->dir);
    kept_find_beside(out, local_path(d->c, RECOVERY_FILE));
}

static void survey_recovery_file(struct ctl *c, const struct managed *m, struct survey_host *out)
{
    const struct recovery_changes newest = recovery_file_changes(c, m);

    out->recovery_file_needs = newest.vital;
    out->recovery_file_lacks = newest.other;
    out->stale_recovery_file_needs = recovery_file_changes_here(c, m).vital;
    if (out->stale_recovery_file_needs != NULL)
        out->stale_recovery_file = local_path(c, RECOVERY_FILE);
}

static const char *confined_holders(struct ctl *c, const struct managed *m)
{
    const struct issued_list records = issued_list(&m->shared);
    struct variables names = {.arena = &c->arena};
    struct buf list = {0};

    ISSUED_EACH(i, records)
        if (i->access == ISSUED_CONFINED && issued_is_valid(i, clock_unix_s()))
            variables_set(&names, i->name, "confined");
    VARIABLES_EACH(e, &names, "")
        buf_printf(&list, "%s%s", list.len > 0 ? ", " : "", e->key);
    return list.len > 0 ? arena_take_text(&c->arena, &list) : NULL;
}

static void survey_server(struct doctor *d, const struct managed *m, struct survey_host *out)
{
    out->name = m->name;
    out->has_other_servers = strchr(managed_members_with_self(m), ',') != NULL;
    if (migration_is_pending(m))
        out->migration_awaits = migration_awaited(m);
    else
        doctor_survey_servers(d);
    out->confined = confined_holders(d->c, m);
    out->commented = m->commented;
    survey_recovery_file(d->c, m, out);
    out->k3s_differences = k3s_differences(m);
    out->k3s_slow_server = k3s_elections_slow_server(m);
    survey_kept(d, m, &out->kept);
    if (local_exists(local_path(d->c, K3S_UNIT_DROP_IN))) {
        const struct k3s k3s = k3s_survey(d->c);

        out->k3s = survey_k3s(d, m, &k3s);
        kept_find_path(&out->kept, REPORT_KEPT_MIGRATED, ctl_text(d->c, "%s/" K3S_DB_KEPT, k3s.server_dir));
        for (const char *const *name = WORDS("cred", "tls", "token"); *name != NULL; name++)
            kept_find_beside(&out->kept, ctl_text(d->c, "%s/%s", k3s.server_dir, *name));
    }
}

void doctor_survey_host(struct doctor *d)
{
    struct survey_host *host = &d->survey.host;

    host->has_unfinished_command = local_exists(local_path(d->c, HOST_SCRIPT));
    if (d->c->managed != NULL)
        survey_server(d, d->c->managed, host);
    else if (local_exists(local_path(d->c, STATE_DIR "/backup")) && !local_exists(local_path(d->c, MANAGED_DIR)))
        host->lost_settings = MANAGED_DIR;
    else
        host->lacks_cluster = local_lacks_cluster(d->c);
}
