/* What only a host of a managed cluster knows. */
#include "cmd/orlopctl/doctor/rules/rules.h"

#include <inttypes.h>

#include "base/encoding/text.h"

enum { K3S_START_S = 60 }; /* a start that takes longer is a problem */

static void check_k3s(const struct survey_k3s *k3s, const char *name, struct verdict *v)
{
    if (k3s->agent_reads != NULL)
        VERDICT_ADD(v, NULL, CONDITION_K3S_AGENT, .name = name, .path = k3s->agent_reads, .other = k3s->server_unit);
    if (k3s->is_elsewhere)
        VERDICT_ADD(v, NULL, CONDITION_K3S_ELSEWHERE, .name = name);
    else if (k3s->has_other_token)
        VERDICT_ADD(v, NULL, CONDITION_K3S_TOKEN_ROTATED, .name = name, .path = k3s->token_file);
    else if (k3s->ignores_token)
        VERDICT_ADD(v, NULL, CONDITION_K3S_TOKEN_IGNORED, .name = name);
    if (k3s->key_fault.id != CONDITION_NONE)
        VERDICT_ADD(v, NULL, k3s->key_fault.id, .name = name, .path = k3s->key_fault.facts.path);
    if (k3s->bypass != NULL)
        VERDICT_ADD(v, NULL, CONDITION_K3S_BYPASSES, .name = name, .reason = k3s->bypass);
    else if (k3s->refusal != NULL && k3s->agent_reads == NULL)
        VERDICT_ADD(v, NULL, CONDITION_K3S_UNCHECKED, .name = name, .reason = k3s->refusal);
    if (k3s->hook_has_failed)
        VERDICT_ADD(v, NULL, CONDITION_K3S_HOOK_FAILED, .name = name);
    if (k3s->has_exited)
        VERDICT_ADD(v, NULL, CONDITION_K3S_EXITED, .name = name);
    else if (k3s->is_starting)
        verdict_add(
            v, NULL,
            (struct condition){CONDITION_K3S_NOT_READY,
                               {.name = name, .duration = text_printf(v->arena, "%" PRIu64 " s", k3s->starting_s)},
                               .level = k3s->starting_s < K3S_START_S ? LEVEL_UNKNOWN : LEVEL_USUAL});
}

static void check_gateway(const struct survey_host *host, struct verdict *v)
{
    if (host->k3s.skips_gateway)
        verdict_add(
            v, NULL,
            (struct condition){host->k3s.has_gateway_unit ? CONDITION_GATEWAY_UNUSED : CONDITION_GATEWAY_MISSING,
                               {.name = host->name},
                               .level = host->has_other_servers ? LEVEL_USUAL : LEVEL_NOTE});
    else if (host->k3s.gateway_error != NULL)
        VERDICT_ADD(v, NULL, CONDITION_GATEWAY_FAILS, .name = host->name, .reason = host->k3s.gateway_error);
}

static void check_recovery_file(const struct survey_host *host, struct verdict *v)
{
    if (host->recovery_file_needs != NULL)
        VERDICT_ADD(v, NULL, CONDITION_RECOVERY_FILE_STALE, .what = host->recovery_file_needs);
    else if (host->stale_recovery_file != NULL)
        VERDICT_ADD(v, NULL, CONDITION_RECOVERY_FILE_HERE_STALE, .name = host->name, .path = host->stale_recovery_file,
                    .what = host->stale_recovery_file_needs);
    else if (host->recovery_file_lacks != NULL)
        VERDICT_ADD(v, NULL, CONDITION_RECOVERY_FILE_OLDER, .what = host->recovery_file_lacks);
}

/* A member that waits, or that has published why it does not serve, has findings of its own. */
static bool finds_no_member(const struct survey *s)
{
    for (const struct survey_endpoint *e = s->endpoints; e < s->endpoints + s->endpoint_count; e++)
        if (e->error == NULL || rules_access_problem(e->error) != CONDITION_NONE || e->wait.reason != NULL ||
            e->wait.is_silent || e->wait.local.data_dir != NULL)
            return false;
    return s->cluster.member_count == 0 && s->cluster.installation.kind == INSTALLED_BY_HAND;
}

static bool lacks_authentication(const struct verdict_input *cluster)
{
    for (const struct verdict_member *m = cluster->members; m < cluster->members + cluster->member_count; m++)
        if (m->report != NULL && m->report->auth_enabled == 0)
            return true;
    return false;
}

void rules_check_host(const struct survey *s, struct verdict *v)
{
    const struct survey_host *host = &s->host;

    if (host->lost_settings != NULL && s->cluster.member_count == 0)
        VERDICT_ADD(v, NULL, CONDITION_HOST_LOST_SETTINGS, .path = host->lost_settings);
    if (host->lacks_cluster && finds_no_member(s))
        VERDICT_ADD(v, NULL, CONDITION_HOST_NOT_SET_UP);
    if (host->migration_awaits != NULL)
        VERDICT_ADD(v, NULL, CONDITION_MIGRATION_WAITS, .other = host->migration_awaits);
    if (host->commented != NULL)
        VERDICT_ADD(v, NULL, CONDITION_COMMENT_IN_VALUE, .name = host->name, .flag = host->commented);
    if (host->confined != NULL && lacks_authentication(&s->cluster))
        VERDICT_ADD(v, NULL, CONDITION_CERTIFICATES_UNCONFINED, .what = host->confined);
    check_recovery_file(host, v);
    for (const struct survey_difference *d = host->k3s_differences; d != NULL && d->server != NULL; d++)
        VERDICT_ADD(v, NULL, CONDITION_K3S_SETTINGS_DIFFER, .name = d->server, .what = d->settings);
    if (host->has_other_servers && host->k3s_slow_server != NULL)
        VERDICT_ADD(v, NULL, CONDITION_K3S_SLOW_FAILOVER, .other = host->k3s_slow_server);
    check_k3s(&host->k3s, host->name, v);
    check_gateway(host, v);
    verdict_add_kept(v, &(struct verdict_member){.name = host->name}, &host->kept);
    if (host->has_unfinished_command)
        VERDICT_ADD(v, NULL, CONDITION_COMMAND_UNFINISHED);
}
