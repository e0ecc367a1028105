/* server -- a member inside the host's process.
 *
 *   STARTING ──it serves, or waits for others──► UP ──orlop_server_shutdown()──► stopped; freed with its last client
 *      └──► ENDED: the start failed              └──► ENDED: the host was told; calls are refused until it stops the server
 *
 * One thread runs the member's loop, and starts it again after a snapshot was received. Signals are
 * blocked on it and so on every thread it starts, which also keeps SIGPIPE away when the log's
 * reader is gone; its locale is "C", whatever the host's is. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/min.h"
#include "base/os/clock.h"
#include "base/os/close_on_fork.h"
#include "base/os/descriptors.h"
#include "base/os/thread.h"
#include "base/os/whole_file.h"
#include "base/version.h"
#include "client/embedded/endpoint.h"
#include "client/embedded/member_process.h"
#include "client/embedded/paths.h"
#include "client/embedded/sharing.h"
#include "client/orlop_private.h"
#include "proto/reason.h"
#include "server/config/config.h"

enum { HAND_OVER_MS = 4000 };                             /* of a shortage; most bursts are over by then */
enum { SHARED_POLL_MS = 10 };                             /* other processes cannot signal `changed` */
static const uint64_t FOR_EVER_MS = UINT64_C(1000) << 30; /* 34 years, which fit a 32-bit time_t */

struct attachment {
    struct list link;
    struct orlop_server *server;
    struct orlop_client *client;
};

/* --- configuration ---------------------------------------------------------------------------- */

static bool refuse_option(struct orlop_server *s, const char *what, const char *text)
{
    snprintf(s->why, sizeof s->why, TEXT_INVALID_OPTION "%s%s%.*s", what, *what == '\0' ? "" : ": ",
             (int)strcspn(text, "\n"), text);
    return false;
}

static bool load_config(struct orlop_server *s, const char *const *flags)
{
    char *no_environment[] = {NULL}, why[WHY_BYTES];
    struct config_exit exit;
    size_t count = 0;
    char **argv;
    enum config_outcome outcome;

    while (flags != NULL && flags[count] != NULL)
        count++;
    argv = mem_zalloc((count + 2) * sizeof *argv);
    argv[0] = (char *)(uintptr_t)"orlop";
    for (size_t i = 0; i < count; i++)
        argv[i + 1] = (char *)(uintptr_t)flags[i];
    outcome = config_load((int)count + 1, argv, no_environment, &s->config, &exit);
    mem_free(argv);
    if (outcome != CONFIG_OK)
        return refuse_option(s, "",
                             exit.err != NULL ? exit.err
                             : exit.log_value != NULL
                                 ? exit.log_value
                                 : "a flag that only prints and exits, such as --help, has no use here: remove it");
    if (*s->config->managed_dir != '\0')
        return refuse_option(s, "--managed-dir",
                             "an embedded server cannot restart its host program; run the program orlop");
    if (s->config->memory_mlock)
        return refuse_option(
            s, "--memory-mlock",
            "an embedded server cannot lock the memory of its host program; call mlockall() in the program");
    if (!config_given(s->config, "auto-compaction-at-quota"))
        s->config->auto_compaction_at_quota = true;
    if (!config_gate_given(s->config, GATE_RESPONSE_HEADERS_V38)) /* orlop.h promises ORLOP_LEADER_ID */
        s->config->gates[GATE_RESPONSE_HEADERS_V38] = true;
    if (config_close_listeners(s->config, why, sizeof why) != OK)
        return refuse_option(s, "", why);
    endpoint_drop_placeholders(s->config);
    s->settings = config_settings(s->config);
    /* Clients on the network expect etcd's grace period, because they cannot renew their leases during a restart. */
    s->keeps_ttls = s->o.shared || s->config->listen_client_urls.count == 0;
    s->head.is_private = !s->o.shared && s->keeps_ttls && s->config->listen_peer_urls.count == 0;
    return true;
}

/* --- the directory ---------------------------------------------------------------------------- */

/* NULL: none. A configuration file overrides the flags, but its silence must not make a store temporary. */
static const char *configured_directory(const struct config *c)
{
    if (config_given(c, "data-dir"))
        return c->data_dir;
    return c->ignored_data_dir != NULL && *c->ignored_data_dir == '\0' ? c->data_dir : c->ignored_data_dir;
}

static char *copy_text(struct orlop_server *s, const char *text)
{
    return memcpy(arena_alloc(&s->config->arena, strlen(text) + 1), text, strlen(text) + 1);
}

/* If the working directory was deleted, relative paths fail anyway. */
static void use_directory(struct orlop_server *s, const char *data_dir)
{
    char here[PATH_MAX];

    s->config->data_dir = copy_text(s, data_dir);
    s->working_dir = getcwd(here, sizeof here) == NULL ? "" : copy_text(s, here);
    if (*s->working_dir != '\0')
        paths_make_absolute(s->config, s->working_dir);
    s->data_dir = s->config->data_dir;
}

/* etcd's limit protects a server from its clients. A temporary store keeps it, because it stands in for etcd in tests. */
static void lift_txn_limit(struct config *c)
{
    if (!config_given(c, "max-txn-ops") && c->listen_client_urls.count == 0 && c->listen_peer_urls.count == 0)
        c->max_txn_ops = UINT32_MAX;
}

/* As from an unset variable. The configuration has taken it for etcd's default, which depends on the working directory. */
static bool has_empty_directory_flag(const char *const *flags)
{
    for (; flags != NULL && *flags != NULL; flags++) {
        const char *name = *flags + strspn(*flags, "-");

        if (strcmp(name, "data-dir=") == 0 || (strcmp(name, "data-dir") == 0 && flags[1] != NULL && *flags[1] == '\0'))
            return true;
    }
    return false;
}

static bool choose_directory(struct orlop_server *s, const char *data_dir, const char *const *flags)
{
    const bool is_option = data_dir != NULL && *data_dir != '\0';
    const char *named = is_option ? data_dir : configured_directory(s->config);
    const char *parent = getenv("TMPDIR");
    char path[PATH_MAX];

    if (!is_option && has_empty_directory_flag(flags))
        return refuse_option(s, "--data-dir is empty", "name a directory, or leave the flag out for a temporary store");
    if (named != NULL) {
        use_directory(s, named);
        lift_txn_limit(s->config);
        return true;
    }
    if (s->config->has_null_data_dir)
        return refuse_option(s, "data-dir is empty in the configuration file",
                             "name a directory, or remove the line for a temporary store");
    if (data_dir != NULL)
        return refuse_option(s, "data_dir is empty",
                             "name a directory. For a temporary store, pass NULL in C, or set `Temporary` in Go, "
                             "or `temporary` in C++, or leave it out in Python and Rust");
    if (s->o.peers != NULL || s->config->auto_join)
        return refuse_option(s, "a member with peers needs data_dir",
                             "without it, the data is deleted when the server stops");
    if (*s->config->wal_dir != '\0')
        return refuse_option(s, "--wal-dir needs data_dir", "without it, the data is deleted when the server stops");
    if (s->o.shared)
        return refuse_option(s, "a shared store needs data_dir", "name the same directory in every process");
    snprintf(path, sizeof path, "%s/orlop-XXXXXX", parent == NULL || *parent == '\0' ? "/tmp" : parent);
    if (mkdtemp(path) == NULL || stat(path, &s->temporary_dir) != 0) {
        snprintf(s->why, sizeof s->why, "%scannot create %.512s: %s", reason_phrase_of_err(err_of_errno(errno)), path,
                 strerror(errno));
        return false;
    }
    s->temporary = true;
    if (!config_given(s->config, "unsafe-no-fsync")) /* its data is deleted anyway */
        s->config->unsafe_no_fsync = true;
    use_directory(s, path);
    return true;
}

static bool share_directory(struct orlop_server *s, const char *const *flags)
{
    sharing_await_orphan(s->data_dir);
    if (!s->o.shared)
        return true;
    s->sharing = sharing_join(s->data_dir, s->settings, s->why, sizeof s->why);
    if (s->sharing == NULL)
        return false;
    s->config->data_dir = sharing_directory(s->sharing);
    member_process_prepare(s, flags);
    return true;
}

/* Another directory may have taken its path. */
static bool is_temporary_directory(const struct orlop_server *s)
{
    struct stat st;

    return s->temporary && stat(s->data_dir, &st) == 0 && st.st_dev == s->temporary_dir.st_dev &&
           st.st_ino == s->temporary_dir.st_ino;
}

static void remove_directory(struct orlop_server *s)
{
    if (s->socket_dir != NULL)
        rmdir(s->socket_dir);
    if (is_temporary_directory(s) && !whole_file_remove_tree(s->data_dir))
        log_warn(log_logger(s->log), "cannot remove the temporary data directory", F_STR("path", s->data_dir),
                 F_STR("error", strerror(errno)));
}

/* --- the loopback port, with the lock held ---------------------------------------------------- */

void embedded_close_port(struct orlop_server *s)
{
    if (s->port.state == PORT_OPENING || s->port.state == PORT_SERVED)
        close(s->port.fd);
    s->port.state = PORT_CLOSED;
}

static void port_adopted(void *ctx, const char *error)
{
    struct orlop_server *s = ctx;

    pthread_mutex_lock(&s->lock);
    if (error != NULL) {
        embedded_close_port(s);
        snprintf(s->port.why, sizeof s->port.why, "%s", error);
    }
    s->port.state = error != NULL ? PORT_FAILED : PORT_SERVED;
    pthread_cond_broadcast(&s->changed);
    pthread_mutex_unlock(&s->lock);
}

static void serve_port(struct orlop_server *s)
{
    const char *url = s->sharing != NULL ? sharing_url(s->sharing) : s->port.url;

    if (s->member != NULL && (s->port.state == PORT_OPENING || s->port.state == PORT_SERVED))
        server_adopt_socket(s->member,
                            &(struct server_socket){s->port.fd, url, port_adopted, s, .trusted = s->sharing != NULL});
}

static void open_port(struct orlop_server *s)
{
    s->port.fd = endpoint_listen(s->port.url, sizeof s->port.url);
    if (s->port.fd < 0)
        snprintf(s->port.why, sizeof s->port.why, "cannot listen on 127.0.0.1: %s", strerror(errno));
    s->port.state = s->port.fd < 0 ? PORT_FAILED : PORT_OPENING;
    serve_port(s);
}

static const char *find_endpoint(struct orlop_server *s, char *why, size_t why_size)
{
    const char *url = endpoint_configured(s->config);

    if (url == NULL && s->sharing != NULL)
        url = sharing_url(s->sharing);
    if (url == NULL && !s->closed && s->state == UP && (s->port.state == PORT_CLOSED || s->port.state == PORT_FAILED))
        open_port(s);
    while (s->port.state == PORT_OPENING && s->member != NULL) /* otherwise connections wait for the member */
        pthread_cond_wait(&s->changed, &s->lock);
    if (s->closed)
        snprintf(why, why_size, TEXT_SERVER_STOPPED);
    else if (s->state != UP)
        snprintf(why, why_size, TEXT_SERVER_FAILED ": %s", s->why);
    else if (url == NULL && s->port.state == PORT_FAILED)
        snprintf(why, why_size, "%s", s->port.why);
    else
        return url != NULL ? url : s->port.url;
    return NULL;
}

/* --- whether the member serves, with the lock held ---------------------------------------------- */

/* Of the member in this process. NULL: it serves. */
static const char *obstacle(const struct orlop_server *s)
{
    if (s->stopping)
        return "its process is stopping";
    if (s->yielding)
        return "it restarts, because its socket or lock file was deleted or moved";
    if (s->sharing != NULL && s->port.state == PORT_FAILED)
        return s->port.why;
    if (s->ready && (s->joined || !s->config->auto_join))
        return NULL;
    return s->waits[0] != '\0' ? s->waits
           : s->member == NULL ? "it is opening its data"
                               : "it needs a leader, and so a quorum of the members";
}

static void announce(struct orlop_server *s)
{
    if (s->sharing != NULL)
        sharing_announce(s->sharing, obstacle(s));
}

static enum orlop_code own_state(const struct orlop_server *s, char reason[WHY_BYTES])
{
    const bool is_over = s->state == ENDED || s->failed;
    const char *text = is_over ? s->why : obstacle(s);

    if (text == NULL)
        return ORLOP_OK;
    snprintf(reason, WHY_BYTES, "%s", text);
    return is_over ? ORLOP_UNAVAILABLE : ORLOP_DEADLINE_EXCEEDED;
}

enum orlop_code embedded_state(const struct orlop_server *s, char *why, size_t why_size)
{
    char reason[WHY_BYTES];
    enum orlop_code code;

    if (s->closed) {
        snprintf(why, why_size, TEXT_SERVER_STOPPED);
        return ORLOP_UNAVAILABLE;
    }
    code = s->sharing != NULL ? shared_state(s, reason) : own_state(s, reason);
    if (code != ORLOP_OK)
        snprintf(why, why_size, "%s: %s", code == ORLOP_UNAVAILABLE ? TEXT_SERVER_FAILED : TEXT_NOT_SERVING, reason);
    return code;
}

void embedded_sleep(struct orlop_server *s, uint64_t until_ms)
{
    const struct timespec until = {(time_t)(until_ms / 1000), (long)(until_ms % 1000) * 1000000};

    pthread_cond_timedwait(&s->changed, &s->lock, &until);
}

/* --- the member's thread ---------------------------------------------------------------------- */

static void set_state(struct orlop_server *s, int state)
{
    pthread_mutex_lock(&s->lock);
    if (s->state != ENDED)
        s->state = state;
    if (state == ENDED)
        embedded_close_port(s);
    else
        announce(s);
    pthread_cond_broadcast(&s->changed);
    pthread_mutex_unlock(&s->lock);
}

static void ready(void *ctx)
{
    struct orlop_server *s = ctx;

    start_note_ready(s->start);
    embedded_note_backup_gap(s);
    pthread_mutex_lock(&s->lock);
    s->ready = true;
    pthread_mutex_unlock(&s->lock);
    set_state(s, UP);
}

static void waiting(void *ctx, const char *reason)
{
    struct orlop_server *s = ctx;

    pthread_mutex_lock(&s->lock);
    s->joined = reason == NULL;
    snprintf(s->waits, sizeof s->waits, "%s", reason == NULL ? "" : reason);
    pthread_mutex_unlock(&s->lock);
    set_state(s, UP);
}

static void begin_thread(void *ctx)
{
    struct orlop_server *s = ctx;

    mem_use(s->allocator);
    uselocale(s->locale);
}

static void running(void *ctx, struct server *member)
{
    struct orlop_server *s = ctx;

    s->host->engine_started();
    if (member == NULL && s->ready)
        embedded_note_backup_gap(s);
    embedded_note_problems(s, (struct bytes){0});
    if (s->sharing != NULL)
        sharing_grant_files(s->sharing, false);
    pthread_mutex_lock(&s->lock);
    s->member = member;
    s->waits[0] = '\0';
    if (member == NULL) {
        s->ready = s->joined = s->flushing = false;
        announce(s);
    }
    serve_port(s);
    pthread_cond_broadcast(&s->changed);
    pthread_mutex_unlock(&s->lock);
    if (member != NULL && server_needs_others(member))
        set_state(s, UP);
}

static bool open_temporary_socket(struct orlop_server *s, struct server_ports *ports, const char *parent)
{
    char dir[PATH_MAX];

    snprintf(dir, sizeof dir, "%s/orlop-socket-XXXXXX", parent);
    if (*parent != '/' || mkdtemp(dir) == NULL)
        return false;
    if (endpoint_add_socket(s->config, ports, dir))
        s->socket_dir = mem_strdup(dir);
    else
        rmdir(dir);
    return s->socket_dir != NULL;
}

static void open_unlisted_socket(struct orlop_server *s, struct server_ports *ports)
{
    s->dir_fd = open(s->data_dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (s->dir_fd >= 0)
        close_on_fork(s->dir_fd);
    if (s->dir_fd < 0 || !endpoint_add_unlisted_socket(s->config, ports, s->dir_fd))
        log_warn(log_logger(s->log), "cannot create a socket in the data directory; the store runs without it",
                 F_STR("path", s->data_dir), F_STR("error", strerror(errno)),
                 F_STR("advice", "for orlopctl, use a local file system, or set --listen-client-urls"));
}

/* The data directory is locked by now, so a socket in it is a leftover. Only `client_socket` and `peers` make the socket
 * a client URL: other programs expect none from orlop_server_listen_url() and in the member list. */
static void open_socket(struct orlop_server *s, struct server_ports *ports)
{
    if ((s->o.client_socket || s->config->auto_join) && endpoint_add_socket(s->config, ports, s->data_dir))
        return;
    open_unlisted_socket(s, ports);
    if (s->o.client_socket && !open_temporary_socket(s, ports, getenv("TMPDIR") ?: "") &&
        !open_temporary_socket(s, ports, "/tmp"))
        log_error(log_logger(s->log), "cannot create the store's socket",
                  F_STR("advice", "set TMPDIR to a writable directory"));
}

/* The free port of a shared store changes with its owner, and the other processes do not learn it. */
static void bound(void *ctx, struct server_ports *ports)
{
    struct orlop_server *s = ctx;

    if (s->sharing != NULL)
        return;
    endpoint_fill_ports(s->config, ports);
    if (s->config->listen_client_urls.count == 0)
        open_socket(s, ports);
}

static void failing(void *ctx, const char *why)
{
    struct orlop_server *s = ctx;

    pthread_mutex_lock(&s->lock);
    snprintf(s->why, sizeof s->why, "%s", why);
    s->failed = true;
    pthread_mutex_unlock(&s->lock);
}

/* A limit is often this process's own. A permission usually is not, and without any member, reads would fail too. */
static bool gives_up(void *ctx, err_t cause, uint64_t lasted_ms)
{
    const struct orlop_server *s = ctx;
    const uint64_t patience_ms = cause == ERR_DENIED ? START_SHORTAGE_MS_MAX : HAND_OVER_MS;

    return s->sharing != NULL && lasted_ms >= patience_ms && sharing_has_others(s->sharing);
}

static const char *advice(const struct orlop_server *s, err_t err)
{
    if (err != ERR_LOCKED)
        return "";
    return s->o.shared ? SHARING_NOT_SHARED
                       : ", or open the store with the option `shared` in every process. The holder can also be this "
                         "process, if it has opened the store twice";
}

/* Of a start that has failed. Some options, such as the backup target and the TLS files, are checked only by the member. */
static const char *phrase_of(const struct orlop_server *s, err_t err)
{
    if (s->state != STARTING)
        return "";
    return err == ERR_CONFIG ? TEXT_INVALID_OPTION : reason_phrase_of_err(err);
}

enum start_end embedded_run_member(struct orlop_server *s)
{
    struct start *start = start_new(&(struct start_options){
        .host = {s->config, log_logger(s->log), ready, begin_thread, s, s->embedded, &s->publisher, s->o.shared,
                 s->keeps_ttls, .problems = embedded_note_problems, .failing = failing},
        .waiting = waiting,
        .running = running,
        .gives_up = gives_up,
        .bound = bound});
    enum start_end end;
    const char *why;

    pthread_mutex_lock(&s->lock);
    s->start = start;
    if (s->stopping)
        start_stop(start);
    pthread_mutex_unlock(&s->lock);
    end = start_run(start);
    why = end == START_STOPPED ? "the member was removed from its cluster" : start_why(start);
    pthread_mutex_lock(&s->lock);
    snprintf(s->why, sizeof s->why, "%s%s%s", phrase_of(s, start_error(start)), why, advice(s, start_error(start)));
    s->start = NULL;
    pthread_mutex_unlock(&s->lock);
    if (end == START_REFUSED && start_has_run(start))
        end = START_FATAL;
    start_free(start);
    return end;
}

static void *refuse_calls(void *arg)
{
    struct orlop_server *s = arg;

    mem_use(s->allocator);
    embedded_calls_refuse(s->embedded);
    return NULL;
}

/* The callback may raise a signal, or start a thread or a process, which inherit the mask. */
static void call_failed(struct orlop_server *s)
{
    sigset_t blocked;

    log_flush(s->log, LOG_WAIT_MS);
    pthread_sigmask(SIG_SETMASK, &s->signal_mask, &blocked);
    s->calls_failed = true;
    s->o.failed(s->o.ctx, s->why);
    s->calls_failed = false;
    pthread_sigmask(SIG_SETMASK, &blocked, NULL);
}

/* Calls must end while the callback runs: if it exits, the program's exit handlers may make some. */
static void report_failure(struct orlop_server *s)
{
    if (s->o.failed != NULL) {
        s->has_refuser = s->host->thread_start(&s->refuser, refuse_calls, s) == OK;
        call_failed(s);
    }
    if (!s->has_refuser)
        refuse_calls(s);
}

static void *run(void *arg)
{
    struct orlop_server *s = arg;
    bool was_up, stopping;

    s->locale = newlocale(LC_ALL_MASK, "C", (locale_t)0);
    begin_thread(s);
    if (s->sharing != NULL)
        shared_run(s);
    else
        embedded_run_member(s);
    pthread_mutex_lock(&s->lock);
    stopping = s->stopping;
    if (stopping)
        snprintf(s->why, sizeof s->why, "its process is stopping");
    pthread_mutex_unlock(&s->lock);
    was_up = s->state == UP; /* only this thread changes it */
    set_state(s, ENDED);
    uselocale(LC_GLOBAL_LOCALE);
    freelocale(s->locale);
    if (was_up && !stopping)
        report_failure(s);
    return NULL;
}

/* --- life ------------------------------------------------------------------------------------- */

static void close_files(struct orlop_server *s)
{
    sharing_leave(s->sharing);
    if (s->dir_fd >= 0)
        close(s->dir_fd);
    remove_directory(s);
    log_stop(s->log);
}

void embedded_unref(struct orlop_server *s)
{
    MEMORY_OF(s);

    if (atomic_fetch_sub(&s->refs, 1) != 1)
        return;
    sharing_free(s->sharing);
    buf_deinit(&s->child.options);
    embedded_calls_free(s->embedded);
    publisher_deinit(&s->publisher);
    config_free(s->config);
    buf_deinit(&s->problems);
    log_close(s->log);
    mem_free(s->socket_dir);
    pthread_cond_destroy(&s->changed);
    pthread_mutex_destroy(&s->lock);
    pthread_mutex_destroy(&s->shutdown_lock);
    mem_free(s);
}

/* An exit handler that stops the server runs on the member's thread, if the callback `failed` has called exit(). */
static bool is_in_failed_callback(const struct orlop_server *s)
{
    return s->calls_failed && pthread_equal(s->thread, pthread_self());
}

static void join_threads(struct orlop_server *s)
{
    if (!is_in_failed_callback(s))
        pthread_join(s->thread, NULL);
    if (s->has_refuser)
        pthread_join(s->refuser, NULL);
}

/* True: it is up. */
static bool start(struct orlop_server *s)
{
    bool up;

    pthread_sigmask(SIG_SETMASK, NULL, &s->signal_mask);
    if (s->host->thread_start(&s->thread, run, s) != OK) {
        snprintf(s->why, sizeof s->why, "cannot start a thread: " THREAD_SHORTAGE);
        return false;
    }
    pthread_mutex_lock(&s->lock);
    while (s->state == STARTING)
        pthread_cond_wait(&s->changed, &s->lock);
    up = s->state == UP;
    pthread_mutex_unlock(&s->lock);
    if (!up) {
        embedded_calls_release(s->embedded); /* it may have been up for a moment */
        join_threads(s);
    }
    log_flush(s->log, LOG_WAIT_MS);
    return up;
}

/* A program may have stored the lease ID of an earlier run, and must not find a new session under it. */
static unsigned random_count(void)
{
    unsigned count = (unsigned)clock_monotonic_ns();

    (void)!getrandom(&count, sizeof count, GRND_NONBLOCK); /* early in a boot, the time has to do */
    return count;
}

static struct orlop_server *start_server(const struct embedded_host *host, const struct embedded_head *head,
                                         const struct orlop_server_options *o, char *why, size_t why_size)
{
    struct orlop_allocator allocator = o->allocator != NULL ? *o->allocator : (struct orlop_allocator){0};
    struct orlop_server *s;

    struct orlop_allocator before __attribute__((unused, cleanup(mem_use_back))) = mem_use(allocator);
    descriptors_fill_standard();
    s = mem_zalloc(sizeof *s);
    s->head = *head;
    s->host = host;
    s->child.channel = s->dir_fd = -1;
    s->o = *o;
    s->o.data_dir = NULL;
    s->o.flags = NULL;
    s->allocator = allocator;
    atomic_init(&s->refs, 1);
    atomic_init(&s->session_count, random_count());
    list_init(&s->clients);
    pthread_mutex_init(&s->shutdown_lock, NULL);
    pthread_mutex_init(&s->lock, NULL);
    s->served_ms = clock_monotonic_ms();
    thread_cond_init(&s->changed);
    s->embedded = embedded_calls_new();
    publisher_init(&s->publisher);
    if (load_config(s, o->flags) && choose_directory(s, o->data_dir, o->flags) && embedded_open_log(s) &&
        share_directory(s, o->flags) && start(s))
        return s;
    if (why != NULL)
        snprintf(why, why_size, "%s", s->why);
    close_files(s);
    embedded_unref(s);
    return NULL;
}

static enum orlop_code client_state(void *ctx, char *why, size_t why_size)
{
    struct orlop_server *s = ((struct attachment *)ctx)->server;
    enum orlop_code code;

    pthread_mutex_lock(&s->lock);
    code = embedded_state(s, why, why_size);
    pthread_mutex_unlock(&s->lock);
    return code;
}

static void client_stopped(void *ctx)
{
    struct attachment *a = ctx;

    pthread_mutex_lock(&a->server->lock);
    list_remove(&a->link);
    pthread_mutex_unlock(&a->server->lock);
}

static void client_freed(void *ctx)
{
    struct attachment *a = ctx;

    embedded_unref(a->server);
    mem_free(a);
}

static struct orlop_client *new_client(struct orlop_server *s, const struct orlop_options *client)
{
    MEMORY_OF(s);
    struct attachment *a = mem_zalloc(sizeof *a);
    struct embedded_client_options o = {
        .host = s->host,
        .embedded = s->embedded,
        .publisher = &s->publisher,
        .shared_url = s->sharing != NULL ? sharing_pinned_url(s->sharing) : NULL,
        .session_count = s->head.is_private ? &s->session_count : NULL,
        .client = *client,
        .state = client_state,
        .stopped = client_stopped,
        .freed = client_freed,
        .ctx = a,
    };
    bool closed;

    if (client->allocator == NULL)
        o.client.allocator = &s->allocator;
    if (client->log == NULL && s->o.log != NULL) {
        o.client.log = embedded_log_line;
        o.client.log_ctx = s->log;
    }
    atomic_fetch_add(&s->refs, 1);
    a->server = s;
    a->client = embedded_client(&o);
    pthread_mutex_lock(&s->lock);
    list_add_tail(&s->clients, &a->link);
    closed = s->closed;
    pthread_mutex_unlock(&s->lock);
    if (closed)
        s->host->handle_orphan(a->client);
    return a->client;
}

/* While the member still serves: the clients release their leases and locks. */
static void shut_clients_down(struct orlop_server *s)
{
    pthread_mutex_lock(&s->lock);
    s->closed = true;
    pthread_cond_broadcast(&s->changed);
    while (!list_empty(&s->clients)) {
        struct orlop_client *c = LIST_ENTRY(s->clients.next, struct attachment, link)->client;

        s->host->handle_ref(c);
        pthread_mutex_unlock(&s->lock);
        s->host->handle_orphan(c);
        s->host->handle_unref(c);
        pthread_mutex_lock(&s->lock);
    }
    pthread_mutex_unlock(&s->lock);
}

void embedded_ask_to_stop(struct orlop_server *s)
{
    pthread_mutex_lock(&s->lock);
    s->stopping = true;
    if (s->member != NULL)
        announce(s);
    if (s->start != NULL)
        start_stop(s->start);
    member_process_stop(s);
    pthread_cond_broadcast(&s->changed);
    pthread_mutex_unlock(&s->lock);
    embedded_calls_release(s->embedded);
}

/* False: another thread's shutdown waits for this one, which exits. The server is then never freed. */
static bool begin_shutdown(struct orlop_server *s)
{
    if (!is_in_failed_callback(s)) {
        pthread_mutex_lock(&s->shutdown_lock);
        return true;
    }
    if (pthread_mutex_trylock(&s->shutdown_lock) == 0)
        return true;
    atomic_fetch_add(&s->refs, 1);
    return false;
}

static enum orlop_code shut_down(struct orlop_server *s, char *why, size_t why_size)
{
    MEMORY_OF(s);

    if (!begin_shutdown(s))
        return ORLOP_OK; /* the other thread gets the result */
    if (!s->closed) {
        shut_clients_down(s);
        embedded_ask_to_stop(s);
        join_threads(s);
        close_files(s);
        embedded_settle_backup_gap(s);
    }
    pthread_mutex_unlock(&s->shutdown_lock);
    return embedded_report_backup_gap(s, why, why_size);
}

static const char *endpoint(struct orlop_server *s, char *why, size_t why_size)
{
    const char *url;

    pthread_mutex_lock(&s->lock);
    url = find_endpoint(s, why, why_size);
    pthread_mutex_unlock(&s->lock);
    return url;
}

static const char *listen_url(struct orlop_server *s)
{
    const struct config_list *urls = &s->config->listen_client_urls;

    if (s->sharing != NULL)
        return endpoint_configured(s->config) ?: sharing_url(s->sharing);
    return urls->count > 0 ? urls->items[0] : NULL;
}

static enum orlop_code wait_until_serving(struct orlop_server *s, int64_t timeout_ms, char *why, size_t why_size)
{
    const uint64_t until_ms = clock_monotonic_ms() + min_u64((uint64_t)timeout_ms, FOR_EVER_MS);
    enum orlop_code code;
    uint64_t now;

    pthread_mutex_lock(&s->lock);
    while (embedded_state(s, NULL, 0) == ORLOP_DEADLINE_EXCEEDED && (now = clock_monotonic_ms()) < until_ms)
        embedded_sleep(s, s->sharing != NULL ? min_u64(until_ms, now + SHARED_POLL_MS) : until_ms);
    code = embedded_state(s, why, why_size);
    pthread_mutex_unlock(&s->lock);
    return code;
}

const struct embedded orlop_embedded = {ORLOP_VERSION,  start_server,     new_client,         shut_down,
                                        embedded_unref, endpoint,         wait_until_serving, embedded_begin_exit,
                                        listen_url,     embedded_problems};
