#include "server/main/keeper.h"

#include <ctype.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "admin/managed/managed_dir.h"
#include "base/mem.h"
#include "base/os/clock.h"
#include "base/os/file_stamp.h"
#include "base/os/host_address.h"
#include "base/os/thread.h"
#include "base/os/whole_file.h"
#include "server/config/config_private.h"

enum {
    TICK_MS = 1000,
    RETRY_MS = 30000,
    TURN_MS = 4000, /* between the restarts of two members */
};

struct keeper {
    struct arena arena;
    struct managed started; /* what the member runs with */
    const char *settings_digest;
    char program[PATH_MAX];
    char **environment; /* as the process got it */
    struct start *member;
    struct logger *logger;

    pthread_t thread;
    pthread_mutex_t lock; /* of `stopping` */
    pthread_cond_t wake;
    bool stopping;

    /* the thread's */
    struct file_stamp stamp; /* of the directory, which changes whenever a file is replaced or deleted */
    int64_t due_s;
    uint64_t retry_ms, restart_ms; /* UINT64_MAX: never */
    bool restarts;
};

/* --- the start --- */

static bool awaits_founder(const struct managed *m)
{
    return *shared_get(&m->shared, SHARED_FOUNDER) == '\0';
}

/* On the other members, `staged` has only a copy of k3s's old datastore. */
static const char *adopt_staged_data(const struct managed *m)
{
    const char *staged = managed_state_path(m, "staged/data"), *data = managed_state_path(m, "data");

    if (awaits_founder(m))
        return NULL;
    if (strcmp(shared_get(&m->shared, SHARED_FOUNDER), m->name) == 0 && !whole_file_rename(staged, data) &&
        errno != ENOENT)
        return text_printf(m->arena, "cannot move %s to %s: %s", staged, data, strerror(errno));
    return whole_file_remove_tree(managed_state_path(m, "staged"))
               ? NULL
               : text_printf(m->arena, "cannot remove %s: %s", staged, strerror(errno));
}

static bool is_given(const struct config *given, struct arena *a, const char *variable)
{
    char *flag = text_printf(a, "%s", text_after(variable, "ETCD_") ?: "");

    for (char *p = flag; *p != '\0'; p++)
        *p = *p == '_' ? '-' : (char)tolower((unsigned char)*p);
    return config_table_find(bytes_str(flag)) != NULL ? config_given(given, flag) : getenv(variable) != NULL;
}

static const char *with_address(const struct managed *m, const char *value)
{
    static const char mark[] = "${ORLOP_ADDRESS}";

    for (const char *at; (at = strstr(value, mark)) != NULL;)
        value = text_printf(m->arena, "%.*s%s%s", (int)(at - value), value, managed_host(m->arena, m->address),
                            at + strlen(mark));
    return value;
}

static void export_settings(const struct managed *m, const struct config *given)
{
    SHARED_EACH(e, &m->settings, "")
        if (!is_given(given, m->arena, e->key))
            setenv(e->key, with_address(m, e->value), 1);
    SHARED_EACH(e, &m->shared, SHARED_SETTING)
        setenv(shared_name(e), e->value, 1);
    setenv("ETCD_INITIAL_CLUSTER", managed_members_with_self(m), 1);
    setenv("ETCD_INITIAL_CLUSTER_STATE", "existing", 1);
    if (awaits_founder(m))
        setenv("ETCD_DATA_DIR", managed_state_path(m, "staged/waiting"), 1);
}

static void remember_process(struct keeper *k)
{
    size_t count = 1;

    while (environ[count - 1] != NULL)
        count++;
    k->environment = memcpy(arena_alloc(&k->arena, count * sizeof *environ), environ, count * sizeof *environ);
    (void)!readlink("/proc/self/exe", k->program, sizeof k->program - 1);
}

struct keeper *keeper_new(const struct config *given, char *report, size_t report_size)
{
    struct keeper *k = mem_zalloc(sizeof *k);
    const char *why = managed_load(&k->arena, text_printf(&k->arena, "%s", given->managed_dir), &k->started);

    if (why != NULL)
        why = text_printf(&k->arena, "%s. Correct the file, or set this server up again with `orlopctl join`", why);
    else
        why = *given->config_file != '\0' ? "it does not work with --config-file" : adopt_staged_data(&k->started);
    if (why != NULL) {
        snprintf(report, report_size, "--managed-dir: %s", why);
        keeper_free(k);
        return NULL;
    }
    /* The old files may still do. The thread tries again, and logs the error. */
    (void)managed_files_refresh(&k->started, clock_unix_s(), &k->due_s);
    k->settings_digest = shared_settings_digest(&k->started.shared);
    k->restart_ms = UINT64_MAX;
    remember_process(k);
    export_settings(&k->started, given);
    return k;
}

/* --- the thread --- */

static uint64_t turn_ms(const struct keeper *k, const struct managed *now)
{
    const struct managed_member *members = managed_members(now->arena, shared_get(&now->shared, SHARED_MEMBERS));
    uint64_t position = 0;

    while (members[position].name != NULL && strcmp(members[position].name, now->name) != 0)
        position++;
    return awaits_founder(&k->started) ? 0 : position * TURN_MS;
}

static void refresh(struct keeper *k, struct arena *a)
{
    struct managed now = k->started;
    const int64_t was_due_s = k->due_s;
    const char *why;

    now.arena = a;
    why = managed_read_state(a, managed_path(&now, "cluster"), &now.shared)
              ?: managed_files_refresh(&now, clock_unix_s(), &k->due_s);
    k->retry_ms = why == NULL ? UINT64_MAX : clock_monotonic_ms() + RETRY_MS;
    if (why != NULL) {
        log_error(k->logger, "cannot renew the certificates, or apply the cluster's settings", F_STR("error", why));
        k->stamp = file_stamp(now.dir);
        k->due_s = INT64_MAX;
        return;
    }
    if (k->due_s > was_due_s)
        log_info(k->logger, "renewed the certificates", F_STR("directory", now.dir));
    if (k->restart_ms == UINT64_MAX && strcmp(shared_settings_digest(&now.shared), k->settings_digest) != 0)
        k->restart_ms = clock_monotonic_ms() + turn_ms(k, &now);
}

static void tick(struct keeper *k)
{
    const struct file_stamp stamp = file_stamp(k->started.dir);
    struct arena a = {0};
    const char *address =
        host_address_follow(&a, k->started.address, shared_get(&k->started.settings, "ORLOP_INTERFACE"));
    const bool moved = strcmp(address, k->started.address) != 0;

    if (!file_stamps_eq(&stamp, &k->stamp, 1) || clock_unix_s() >= k->due_s || clock_monotonic_ms() >= k->retry_ms) {
        k->stamp = stamp;
        refresh(k, &a);
    }
    k->restarts = moved || clock_monotonic_ms() >= k->restart_ms;
    if (k->restarts) {
        log_info(k->logger,
                 moved ? "restarting at the host's new address" : "restarting with the cluster's new settings",
                 F_STR("address", address));
        start_stop(k->member);
    }
    arena_deinit(&a);
}

static void *run(void *ctx)
{
    struct keeper *k = ctx;

    pthread_mutex_lock(&k->lock);
    while (!k->stopping && !k->restarts) {
        const struct timespec next = clock_deadline(TICK_MS);

        tick(k);
        pthread_cond_timedwait(&k->wake, &k->lock, &next);
    }
    pthread_mutex_unlock(&k->lock);
    return NULL;
}

err_t keeper_start(struct keeper *k, struct start *member, struct logger *logger)
{
    if (k == NULL)
        return OK;
    k->member = member;
    k->logger = logger;
    pthread_mutex_init(&k->lock, NULL);
    thread_cond_init(&k->wake);
    return thread_start(&k->thread, run, k);
}

void keeper_stop(struct keeper *k)
{
    if (k == NULL)
        return;
    pthread_mutex_lock(&k->lock);
    k->stopping = true;
    pthread_cond_signal(&k->wake);
    pthread_mutex_unlock(&k->lock);
    pthread_join(k->thread, NULL);
    pthread_cond_destroy(&k->wake);
    pthread_mutex_destroy(&k->lock);
}

bool keeper_restart(struct keeper *k, char **argv)
{
    if (k == NULL || !k->restarts)
        return true;
    execve(k->program, argv, k->environment);
    fprintf(stderr, "cannot restart %s: %s\n", k->program, strerror(errno));
    return false;
}

void keeper_free(struct keeper *k)
{
    if (k != NULL)
        arena_deinit(&k->arena);
    mem_free(k);
}
