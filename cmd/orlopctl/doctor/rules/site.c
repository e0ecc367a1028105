/* The servers of a managed cluster, and whether this host is one that serves. */
#include "cmd/orlopctl/doctor/rules/rules.h"

static void check_server(const struct survey_server *server, struct verdict *v)
{
    if (server->serves_second_cluster)
        VERDICT_ADD(v, NULL, CONDITION_SERVER_OF_SECOND_CLUSTER, .name = server->peer_url);
    if (server->store_problem != NULL)
        VERDICT_ADD(v, NULL, CONDITION_SERVER_CANNOT_STORE, .name = server->name, .reason = server->store_problem);
    else if (server->restart_problem != NULL)
        VERDICT_ADD(v, NULL, CONDITION_SERVER_CANNOT_RESTART, .name = server->name, .reason = server->restart_problem);
    else if (server->awaits_restart)
        VERDICT_ADD(v, NULL, CONDITION_SERVER_AWAITS_RESTART, .name = server->name);
    if (server->has_own_settings)
        VERDICT_ADD(v, NULL, CONDITION_SERVER_HAS_OWN_SETTINGS, .name = server->name);
}

static struct condition outage(const struct survey_site *site, const char *name, struct verdict *v)
{
    const struct survey_own_member *own = &site->own;

    /* A first server that was put back to a snapshot has forgotten the others. */
    if (site->count == 1 && site->with_data == 0 && !own->has_data)
        return (struct condition){own->has_set_data_aside ? CONDITION_HOST_GAVE_WAY : CONDITION_HOST_WITHOUT_DATA,
                                  .facts = {.name = name, .path = own->data_dir, .url = own->backup_place}};
    if (own->has_moved && site->count > 1)
        return (struct condition){CONDITION_SITE_MOVED, .facts = {.name = name, .what = own->address}};
    return (struct condition){CONDITION_SITE_DOWN, .facts = {.count = verdict_number(v, (int64_t)site->with_data),
                                                             .total = verdict_number(v, (int64_t)site->count)}};
}

/* CONDITION_NONE: nothing is wrong with this host itself, as far as is known. */
static enum condition_id own_fault(const struct survey_site *site)
{
    const struct survey_own_member *own = &site->own;
    const bool is_alone = site->count == 1;

    if (own->is_restored)
        return CONDITION_HOST_JUST_RESTORED;
    if (own->refusal != NULL)
        return CONDITION_HOST_REFUSED;
    if (own->is_dismissed)
        return CONDITION_HOST_DISMISSED;
    if (own->is_sole_copy)
        return CONDITION_HOST_IS_SOLE_COPY;
    if (own->is_copy)
        return CONDITION_HOST_IS_COPY;
    if (own->activity == CONDITION_HOST_HEALING)
        return CONDITION_HOST_HEALING;
    /* With a wrong clock, a member that runs does not respond either. One that fails at every start often starts. */
    if (!own->responds && site->clock_owner == NULL && own->failure != NULL)
        return !is_alone ? CONDITION_HOST_FAILED : own->damage ?: CONDITION_HOST_FAILED_ALONE;
    if (!own->responds && own->activity == CONDITION_HOST_STARTING)
        return is_alone ? CONDITION_HOST_STARTING_ALONE : CONDITION_HOST_STARTING;
    if (own->runs_without_address)
        return CONDITION_HOST_LOST_ADDRESS;
    if (own->is_unreachable && own->listens_for_clients)
        return CONDITION_HOST_PEER_PORT_CLOSED;
    if (own->is_unreachable)
        return is_alone ? CONDITION_HOST_STOPPED_ALONE : CONDITION_HOST_STOPPED;
    return CONDITION_NONE;
}

static void check_own_member(const struct survey_site *site, const char *name, struct verdict *v)
{
    const struct survey_own_member *own = &site->own;
    const enum condition_id fault = own_fault(site);

    if (fault != CONDITION_NONE)
        VERDICT_ADD(v, NULL, fault, .name = name, .reason = own->refusal ?: own->failure, .what = own->address,
                    .percent = own->percent, .other = own->waits_for, .path = own->has_data ? NULL : own->data_dir);
    else if (site->clock_owner != NULL)
        VERDICT_ADD(v, NULL, CONDITION_HOST_CLOCK_WRONG, .time = site->own_time, .other = site->clock_owner,
                    .what = site->its_time);
    else if (site->serving == 0 && !own->serves)
        verdict_add(v, NULL, outage(site, name, v));
    else if (!own->serves)
        VERDICT_ADD(v, NULL, CONDITION_HOST_NOT_SERVING, .name = name);
}

void rules_check_site(const struct survey *s, struct verdict *v)
{
    const struct survey_site *site = &s->site;

    if (site->count == 0)
        return;
    for (size_t i = 0; i < site->count; i++)
        check_server(&site->servers[i], v);
    for (const char **name = site->absent; name != NULL && *name != NULL; name++)
        VERDICT_ADD(v, NULL, CONDITION_SERVER_ABSENT, .name = *name);
    check_own_member(site, s->host.name, v);
    for (const char **url = site->former_urls; url != NULL && *url != NULL; url++)
        VERDICT_ADD(v, NULL, CONDITION_FORMER_SERVER_SERVES, .name = *url);
}
