#include "cmd/orlop/managed_start.h"

#include <ctype.h>
#include <stdlib.h>
#include <unistd.h>

#include "admin/conditions/condition.h"
#include "admin/managed/outbound.h"
#include "base/os/clock.h"
#include "server/config/config_private.h"
#include "server/drivers/managed/managed_data.h"

static bool is_given(const struct config *given, struct arena *a, const char *variable)
{
    char *flag = text_printf(a, "%s", text_after(variable, "ETCD_") ?: "");

    for (char *p = flag; *p != '\0'; p++)
        *p = *p == '_' ? '-' : (char)tolower((unsigned char)*p);
    return config_table_find(bytes_str(flag)) != NULL ? config_given(given, flag) : getenv(variable) != NULL;
}

static const char *load(const struct managed_start *s, struct arena *a, struct managed *out)
{
    const struct variables overrides = variables_of_process(a);

    return managed_load(a, s->given->managed_dir, &overrides, out);
}

/* Heartbeats are most of an idle member's wakeups and traffic. This is the longest interval that the default election
 * timeout allows. */
static void set_default_heartbeat(struct variables *all, const struct config *given)
{
    static const char *const names[] = {"ETCD_HEARTBEAT_INTERVAL", "ETCD_ELECTION_TIMEOUT"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (*variables_get(all, names[i]) != '\0' || is_given(given, all->arena, names[i]))
            return;
    variables_set(all, names[0], "200");
}

/* The process's environment, with the directory's settings. */
static char **variables_of(const struct managed *m, const struct config *given)
{
    const struct shared_state effective = settings_effective(m->arena, &m->shared, m->name);
    struct variables all = variables_of_process(m->arena);

    VARIABLES_EACH(e, &m->settings, "ETCD_")
        if (!is_given(given, m->arena, e->key))
            variables_set(&all, e->key, managed_expand(m->arena, e->value, m->address));
    SHARED_EACH(e, &effective, SHARED_SETTING)
        if (settings_need_restart(e))
            variables_set(&all, shared_name(e), e->value);
    set_default_heartbeat(&all, given);
    variables_set(&all, "ETCD_INITIAL_CLUSTER", managed_members_with_self(m));
    variables_set(&all, "ETCD_INITIAL_CLUSTER_STATE", "existing");
    if (!config_given(given, "data-dir") || getenv("ETCD_DATA_DIR") != NULL)
        variables_set(&all, "ETCD_DATA_DIR", m->data_dir);
    if (managed_awaits_founder(m)) {
        variables_set(&all, "ETCD_DATA_DIR", managed_state_path(m, "staged/waiting"));
        variables_set(&all, "ETCD_WAL_DIR", "");
    }
    return variables_as_environment(&all);
}

const char *managed_start_refusal(const struct config_exit *exit)
{
    return exit->log_value ?: exit->err ?: "invalid flags";
}

static const char *comment_message(const struct managed *m, const char *variable)
{
    return condition_message(m->arena, &(struct condition){CONDITION_COMMENT_IN_VALUE, .facts.flag = variable},
                             &installation_by_init);
}

/* The member would create the misnamed directory, and miss its data. One that exists is in use, and only causes a warning. */
static const char *check_comment(const struct managed *m)
{
    if (m->commented == NULL)
        return NULL;
    VARIABLES_EACH(e, &m->settings, "")
        if (strcmp(strrchr(e->key, '_') ?: "", "_DIR") == 0 && strchr(e->value, '#') != NULL &&
            access(e->value, F_OK) != 0)
            return comment_message(m, e->key);
    return NULL;
}

static struct managed_inspection inspect(const struct managed_host *h, struct arena *a)
{
    const struct managed_start *s = LIST_ENTRY(h, struct managed_start, host);
    struct managed now;
    struct managed_inspection found = {.start_problem = load(s, a, &now) ?: check_comment(&now)};
    struct config_exit exit;
    struct config *config;

    if (found.start_problem != NULL)
        return found;
    if (config_load(s->argc, s->argv, variables_of(&now, s->given), &config, &exit) == CONFIG_OK) {
        found.data_problem = managed_data_check(&now, config);
        found.kept = managed_data_kept(&now, config);
    } else {
        found.start_problem = text_printf(a, "%s", managed_start_refusal(&exit));
    }
    config_free(config);
    return found;
}

static void restart(struct managed_host *h, bool failed)
{
    struct managed_start *s = LIST_ENTRY(h, struct managed_start, host);

    s->next = failed ? MANAGED_FAILS : MANAGED_RESTARTS;
    start_stop(s->member);
}

static const char *prepare(struct managed_start *s)
{
    struct managed *m = &s->host.started;
    int64_t due_s;

    s->load_problem = load(s, &s->arena, m);
    if (s->load_problem != NULL)
        return text_printf(m->arena, "%s. " MANAGED_UNREADABLE_ADVICE, s->load_problem);
    if (*s->given->config_file != '\0')
        return "it does not work with --config-file";
    if (check_comment(m) != NULL)
        return check_comment(m);
    if (managed_is_dismissed(m))
        return condition_message(m->arena, &(struct condition){.id = CONDITION_HOST_DISMISSED}, &installation_by_init);
    if (managed_is_refused_sole_copy(m))
        return condition_message(m->arena, &(struct condition){.id = CONDITION_HOST_IS_SOLE_COPY},
                                 &installation_by_init);
    /* The old files may still do. The running member tries again, and logs the error. */
    (void)managed_files_refresh(m, clock_unix_s(), &due_s);
    VARIABLES_EACH(e, &m->settings, "")
        if (text_after(e->key, "ETCD_") == NULL) /* for libraries */
            setenv(e->key, managed_expand(m->arena, e->value, m->address), outbound_is_variable(e->key));
    return NULL;
}

bool managed_start_load(struct managed_start *s, struct config **out, struct config_exit *exit)
{
    const bool ok = config_load(s->argc, s->argv, environ, out, exit) == CONFIG_OK;
    const char *why;

    if (*(*out)->managed_dir == '\0' || (!ok && exit->log_msg == NULL))
        return ok;
    s->given = *out;
    *out = NULL;
    s->host = (struct managed_host){.inspect = inspect, .restart = restart};
    why = prepare(s);
    if (why == NULL)
        return config_load(s->argc, s->argv, variables_of(&s->host.started, s->given), out, exit) == CONFIG_OK;
    *exit = (struct config_exit){.status = 1,
                                 .log_msg = "cannot start",
                                 .log_level = LOG_FATAL,
                                 .log_key = "error",
                                 .log_value = text_printf(&s->arena, "--managed-dir: %s", why)};
    return false;
}

bool managed_start_install(const struct managed_start *s, const struct config *c, struct logger *logger)
{
    const char *why = s->given == NULL ? NULL : managed_data_install(&s->host.started, c, logger);
    const char *configured = variables_get(&s->host.started.settings, "ORLOP_ADDRESS");

    if (s->given != NULL && strcmp(configured, s->host.started.address) != 0)
        log_warn(logger, "the host lacks the member's address; using another of its interface until that is back",
                 F_STR("configured", configured), F_STR("address", s->host.started.address));
    if (s->given != NULL && s->host.started.commented != NULL)
        log_warn(logger, "a setting may be misread",
                 F_STR("error", comment_message(&s->host.started, s->host.started.commented)));
    if (why != NULL)
        log_fatal(logger, "cannot put the member's new data in place", F_STR("error", why));
    return why == NULL;
}

void managed_start_deinit(struct managed_start *s)
{
    config_free(s->given);
    arena_deinit(&s->arena);
}
