/* main -- the process around one member: arguments, log output, process settings, signals and the init daemon. The member
 * itself is in server/start/. */
#include <errno.h>
#include <fcntl.h>
#include <locale.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#if defined(__SANITIZE_ADDRESS__)
#include <sanitizer/lsan_interface.h>
#endif

#include "base/cli/crash_log.h"
#include "base/min.h"
#include "base/os/descriptors.h"
#include "cmd/orlop/failpoint_http.h"
#include "cmd/orlop/gateway/subcommand.h"
#include "cmd/orlop/managed_start.h"
#include "cmd/orlop/process_log.h"
#include "cmd/orlop/signals.h"
#include "cmd/orlop/trial.h"
#include "cmd/orloputl/utl.h"
#include "server/builder/owner.h"
#include "server/config/config.h"
#include "server/config/redact.h"
#include "server/start/start.h"

enum {
    GIVE_BACK_S = 5,
    STOP_LIMIT_MS = 6000, /* after the leadership transfer, for open calls and the last flush */
};

/* --- the process --- */

/* Each malloc arena keeps what its threads have freed, and a small idle size matters more than malloc's speed. */
static void set_up_memory(void)
{
    mallopt(M_ARENA_MAX, 2);
}

/* A block that malloc maps, or trims away, costs a page fault for every 4 KiB when it is needed again. So a larger budget
 * keeps larger blocks in the heap, until give_memory_back(): from 128 MiB on, those of the largest request. */
static void fit_malloc_to(const struct config *config)
{
    enum { BYTES_MIN = 256 << 10, SPARE_MAX = 1 << 30 };
    const uint64_t basis = config->cache_basis_bytes;
    const uint64_t spare = basis - min_u64(basis, MEMORY_BUDGET_FULL);

    mallopt(M_MMAP_THRESHOLD, BYTES_MIN + (int)min_u64(spare / 32, SPARE_MAX / 128));
    mallopt(M_TRIM_THRESHOLD, BYTES_MIN + (int)min_u64(spare / 8, SPARE_MAX / 16));
}

/* Cached SST blocks fragment the heap: without this, a third of it would be holes. */
static void give_memory_back(void)
{
    malloc_trim(0);
}

/* Drops about 9 MB of code that only the start needs. These mappings are read-only, so a page that is needed again
 * comes back from the page cache. */
static void forget_start_code(void)
{
    FILE *maps = fopen("/proc/self/maps", "re");
    unsigned long begin, end, inode;
    char line[512], access[8];

    if (maps == NULL)
        return;
    while (fgets(line, sizeof line, maps) != NULL)
        if (sscanf(line, "%lx-%lx %7s %*x %*s %lu", &begin, &end, access, &inode) == 4 && inode != 0 &&
            strcmp(access, "r-xp") == 0)
            /* advice: a failure changes nothing */
            madvise((void *)begin, end - begin, MADV_DONTNEED);
    fclose(maps);
}

static void raise_file_limit(void)
{
    struct rlimit limit;

    if (getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur < limit.rlim_max) {
        limit.rlim_cur = limit.rlim_max;
        setrlimit(RLIMIT_NOFILE, &limit);
    }
}

/* As etcd does. Log rotation sends SIGUSR1, and a file size limit must fail the write, not kill the process. */
static void ignore_signals(void)
{
    static const int numbers[] = {SIGPIPE, SIGUSR1, SIGUSR2, SIGALRM, SIGVTALRM,
                                  SIGPROF, SIGIO,   SIGPWR,  SIGXCPU, SIGXFSZ};

    for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
        signal(numbers[i], SIG_IGN);
    for (int i = SIGRTMIN; i <= SIGRTMAX; i++)
        signal(i, SIG_IGN);
}

static void end_at_once(int number)
{
    (void)number;
    process_log_flush_at_exit();
    _exit(0);
}

/* Until the gateway's loop handles them. PID 1 gets only signals that have a handler, and discovery may take long. */
static void handle_signals_of_gateway(void)
{
    if (getpid() == 1) {
        signal(SIGINT, end_at_once);
        signal(SIGTERM, end_at_once);
    }
    signals_unblock();
}

/* Returns the original umask, which applies to log files and sockets. */
static mode_t set_up_process(void)
{
    mode_t given = umask(077); /* data files are private */

    signals_block();
    if (!descriptors_fill_standard()) /* log lines would end up in the data */
        abort();
    setlocale(LC_ALL, "C");
    ignore_signals();
    set_up_memory();
    raise_file_limit();
    return given;
}

/* --- the init daemon --- */

static bool send_state(const char *path, const char *state)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    size_t len = strlen(path);
    bool sent;
    int fd;

    if (len == 0 || len >= sizeof address.sun_path || (path[0] != '/' && path[0] != '@'))
        return false;
    memcpy(address.sun_path, path, len);
    if (path[0] == '@')
        address.sun_path[0] = '\0';
    fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return false;
    sent = sendto(fd, state, strlen(state), MSG_NOSIGNAL, (struct sockaddr *)&address,
                  (socklen_t)(offsetof(struct sockaddr_un, sun_path) + len)) >= 0;
    close(fd);
    return sent;
}

static void on_ready(void *ctx)
{
    struct logger *logger = ctx;
    const char *path = getenv("NOTIFY_SOCKET");

    if (path != NULL && *path != '\0') {
        log_info0(logger, "notifying init daemon");
        if (send_state(path, "READY=1"))
            log_info0(logger, "successfully notified init daemon");
        else
            log_error(logger, "failed to notify init daemon", F_STR("socket", path), F_STR("error", strerror(errno)));
    }
    malloc_trim(0);
    forget_start_code();
}

/* The start timeout is extended for longer than the interval of these calls: a restart would not end the wait. */
static void on_waiting(void *ctx, const char *reason)
{
    const char *path = getenv("NOTIFY_SOCKET");
    char state[2048] = "STATUS=";

    (void)ctx;
    if (reason != NULL)
        snprintf(state, sizeof state, "EXTEND_TIMEOUT_USEC=90000000\nSTATUS=waiting: %.*s", (int)strcspn(reason, "\n"),
                 reason);
    if (path != NULL)
        send_state(path, state);
}

/* --- starting --- */

/* Logs in the default format, because the configuration is unusable. */
static int refuse(const struct config_exit *e)
{
    static const char *const outputs[] = {"stderr"};
    const struct log_options options = {.level = LOG_INFO, .outputs = outputs, .output_count = 1};
    char report[64];
    struct log *log;

    if (e->out != NULL)
        fputs(e->out, stdout);
    if (e->err != NULL)
        fputs(e->err, stderr);
    if (e->log_msg != NULL && process_log_open(&options, report, sizeof report, &log) == OK) {
        LOG_AT(log_logger(log), e->log_level, e->log_msg, F_STR(e->log_key, e->log_value));
        process_log_close(log);
    }
    return e->status;
}

/* Death by a signal skips the leak check that AddressSanitizer makes at exit. */
static void check_leaks(void)
{
#if defined(__SANITIZE_ADDRESS__)
    if (__lsan_do_recoverable_leak_check() != 0)
        abort();
#endif
}

/* Returns an exit status, or exits by the signal. */
static int end_with(int status)
{
    if (status <= 1)
        return status;
    check_leaks();
    signals_exit_by(status);
}

struct life {
    struct start *member;
    struct signals *signals;
    struct logger *logger;
};

static void stop(void *ctx, int signal)
{
    const struct life *l = ctx;

    log_info(l->logger, "received signal; shutting down",
             F_STR("signal", signal == SIGINT ? "interrupt" : "terminated"));
    start_stop(l->member);
}

static void on_stoppable(void *ctx, bool stoppable)
{
    struct life *l = ctx;

    if (stoppable)
        signals_serve(l->signals, stop, l);
    else
        signals_resume(l->signals); /* after a signal the member is already stopping */
}

static void on_member_ready(void *ctx)
{
    const struct life *l = ctx;

    start_note_ready(l->member);
    on_ready(l->logger);
}

static bool delay_stop(void *ctx)
{
    const struct life *l = ctx;

    return signals_delay_limit(l->signals);
}

static bool gives_up(void *ctx, err_t cause, uint64_t lasted_ms)
{
    (void)ctx, (void)cause;
    return lasted_ms >= START_SHORTAGE_MS_MAX;
}

static void stop_overdue(void *logger)
{
    log_warn0(
        logger,
        "the shutdown is taking too long, probably because of the disk: exiting now; the next start replays the WAL");
}

/* Returns the exit status, or the signal that ended the member. */
static int run(const struct config *c, mode_t given_umask, struct logger *logger, struct signals *signals,
               struct managed_start *managed)
{
    struct life life = {.signals = signals, .logger = logger};
    const struct start_options options = {.host = {.config = c,
                                                   .logger = logger,
                                                   .ready = on_member_ready,
                                                   .delay_stop = delay_stop,
                                                   .ctx = &life,
                                                   .managed = managed->given == NULL ? NULL : &managed->host},
                                          .socket_mode = 0777 & ~given_umask,
                                          .waiting = on_waiting,
                                          .stoppable = on_stoppable,
                                          .gives_up = gives_up};
    enum start_end end;

    if (!owner_assume(c->data_dir))
        log_warn(logger,
                 "the data directory belongs to another user, who will not be able to open the files that root creates",
                 F_STR("data-dir", c->data_dir), F_STR("error", strerror(errno)));
    if (c->memory_mlock && mlockall(MCL_CURRENT | MCL_FUTURE) != 0) {
        log_fatal(logger, "cannot lock memory (--memory-mlock)", F_STR("error", strerror(errno)),
                  F_STR("needs", "an unlimited RLIMIT_MEMLOCK (LimitMEMLOCK=infinity, ulimit -l) or CAP_IPC_LOCK"));
        return 1;
    }
    if (!managed_start_install(managed, c, logger))
        return 1;
    managed->member = life.member = start_new(&options);
    signals_set_limit(signals, (struct signals_limit){.ms = c->election_timeout_ms + STOP_LIMIT_MS,
                                                      .delay_ms_max = SERVER_DRAIN_MS_MAX,
                                                      .overdue = stop_overdue,
                                                      .ctx = logger});
    end = start_run(life.member);
    signals_hold(signals);
    signals_set_limit(signals, (struct signals_limit){0});
    if (end == START_REFUSED)
        log_fatal(logger, "cannot start", F_STR("error", start_why(life.member)));
    if (end == START_SHORT)
        log_fatal(logger, "exiting, because the error has lasted a minute", F_STR("error", start_why(life.member)));
    start_free(life.member);
    return end == START_STOPPED && managed->next != MANAGED_FAILS ? *signals_received(signals) : 1;
}

static void log_arguments(struct logger *logger, int argc, char **argv)
{
    struct arena arena = {0};

    log_info(logger, "Running: ",
             F_STRS("args", redact_arguments(&arena, (const char *const *)argv, (size_t)argc), (size_t)argc));
    arena_deinit(&arena);
}

/* It logs with a member's default settings. */
static int run_subcommand(int argc, char **argv)
{
    static const char *const outputs[] = {"stderr"};
    const struct log_options options = {.level = LOG_INFO, .outputs = outputs, .output_count = 1};
    char report[64];
    struct log *log;
    int status;

    if (process_log_open(&options, report, sizeof report, &log) != OK)
        return 1;
    handle_signals_of_gateway();
    status = subcommand_run(argc, argv, log_logger(log), on_ready);
    process_log_close(log);
    return end_with(status);
}

/* Returns the exit status, or exits by a signal. */
static int configure_and_run(struct managed_start *managed, mode_t given_umask, struct signals *signals)
{
    struct config *config;
    struct config_exit exit_with;
    struct log_options log_options;
    struct log *log;
    char report[512];
    err_t opened;
    int status;

    if (!managed_start_load(managed, &config, &exit_with)) {
        status = refuse(&exit_with);
        config_free(config);
        return status;
    }
    fit_malloc_to(config);
    log_options = config_log_options(config);
    umask(given_umask); /* for log files and their directories */
    opened = process_log_open(&log_options, report, sizeof report, &log);
    umask(077);
    if (opened != OK) {
        config_free(config);
        return refuse(&(struct config_exit){.status = 1,
                                            .log_msg = "failed to verify flags",
                                            .log_level = LOG_WARN,
                                            .log_key = "error",
                                            .log_value = report});
    }
    log_arguments(log_logger(log), managed->argc, managed->argv);
    config_log_notes(config, log_logger(log));
    status = run(config, given_umask, log_logger(log), signals, managed);
    process_log_close(log);
    config_free(config);
    return end_with(status);
}

/* See trial.h. argv[1] is its flag. */
static int run_trial(int argc, char **argv, mode_t given_umask)
{
    struct managed_start managed = {.argc = argc - 1, .argv = argv + 1};
    struct config *config;
    struct config_exit exit_with;
    const char *why;

    signals_unblock();
    umask(given_umask); /* for log files */
    if (!managed_start_load(&managed, &config, &exit_with))
        why = managed.load_problem ?: managed_start_refusal(&exit_with);
    else if (managed.given == NULL)
        why = "--trial needs --managed-dir";
    else
        why = trial_run(trial_kind_of(argv[1]), &managed.host.started, config);
    if (why != NULL)
        fprintf(stderr, "%s\n", why);
    config_free(config);
    managed_start_deinit(&managed);
    return why != NULL;
}

static int run_server(int argc, char **argv)
{
    struct signals *signals;
    char report[512];
    mode_t given_umask = set_up_process();

    if (!failpoints_start(report, sizeof report)) {
        fprintf(stderr, "%s\n", report);
        return 1;
    }
    if (subcommand_given(argc, argv))
        return run_subcommand(argc, argv);
    if (trial_kind_of(argv[1]) != TRIAL_NONE)
        return run_trial(argc, argv, given_umask);
    if (signals_new(GIVE_BACK_S, give_memory_back, process_log_flush_at_exit, &signals) != OK) {
        fputs("cannot start a thread\n", stderr);
        return 1;
    }
    for (;;) {
        struct managed_start managed = {.argc = argc, .argv = argv};
        const int status = configure_and_run(&managed, given_umask, signals);

        managed_start_deinit(&managed);
        if (status != 0 || managed.next != MANAGED_RESTARTS)
            return status;
        if (!signals_resume(signals))
            return end_with(*signals_received(signals));
    }
}

int main(int argc, char **argv)
{
    crash_log_install(process_log_flush_at_exit);
#ifdef ORLOP_WITH_UTL
    /* Not an exact match, so that etcdutl and a copy such as orloputl-0.3.0 do not start a server. */
    if (argc > 0 && strstr(basename(argv[0]), "utl") != NULL)
        return utl_main(argc, argv);
#endif
    return run_server(argc, argv);
}
