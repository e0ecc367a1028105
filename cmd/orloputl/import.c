/* `orloputl import` recognizes its source by content. etcd's data directory stays the same member of
 * the same cluster. Every datastore of k3s becomes a new cluster (k3s/import_job.h). */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "admin/quota/quota_rule.h"
#include "base/min.h"
#include "base/os/shell.h"
#include "cmd/orloputl/first_rule.h"
#include "cmd/orloputl/k3s/import_job.h"
#include "cmd/orloputl/k3s/zip.h"
#include "cmd/orloputl/new_cluster.h"
#include "server/builder/etcd/etcd_member.h"
#include "server/builder/stored_member.h"
#include "server/dir/layout.h"

typedef err_t import_fn(struct import_job *job);

static const char *const cluster_flags[] = {
    "name", "initial-cluster", "initial-cluster-token", "initial-advertise-peer-urls", "bump-revision", NULL};
static const char *const directory_flags[] = {"from-wal-dir", "drop-v2-data", NULL};
static const char *const endpoint_flags[] = {"cacert", "cert", "key", "tls-server-name", "insecure-skip-tls-verify",
                                             NULL};

static const char *first_given(const struct utl *u, const char *const *flags)
{
    while (*flags != NULL && !line_given(&u->line, *flags))
        flags++;
    return *flags;
}

/* --- the same member ------------------------------------------------------------------------------------------------ */

static err_t import_same_member(struct utl *u)
{
    const struct etcd_member_options o = {.from = u->options.argument,
                                          .from_wal_dir = u->options.from_wal_dir,
                                          .data_dir = u->options.data_dir,
                                          .wal_dir = u->options.wal_dir,
                                          .drop_v2_data = u->options.drops_v2_data};
    struct etcd_member_result r;
    err_t err;

    err = etcd_member_import(&u->task, &o, &r);
    if (err != OK)
        return err;
    printf("Imported %s to %s: member %" PRIx64 " of cluster %" PRIx64 ", revision %" PRId64 "\n", o.from, o.data_dir,
           r.member_id, r.cluster_id, r.revision);
    if (r.dropped_v2_data)
        puts("The data of the v2 API was not imported (--drop-v2-data).");
    printf("Start orlop with etcd's flags, but with --data-dir set to the new directory%s.\n"
           "The new files must belong to the user that runs orlop.\n"
           "Do not start etcd on the old directory again: two members would have the same ID.\n",
           o.wal_dir[0] != '\0'        ? " and --wal-dir to the new WAL"
           : o.from_wal_dir[0] != '\0' ? " and without --wal-dir"
                                       : "");
    fflush(stdout);
    if (r.has_short_wal)
        fputs(ETCD_SHORT_WAL_WARNING, stderr);
    return OK;
}

/* --- a new cluster -------------------------------------------------------------------------------------------------- */

static void print_start_command(struct utl *u)
{
    static const char *const flags[] = {
        "data-dir", "wal-dir", "name", "initial-cluster", "initial-cluster-token", "initial-advertise-peer-urls"};

    printf("Start orlop with these flags and your listen URLs, as the user that owns the new files:\n ");
    for (size_t i = 0; i < ARRAY_LEN(flags); i++)
        if (line_has(&u->line, flags[i]))
            printf(" --%s=%s", flags[i], shell_word(&u->task.arena, line_text(&u->line, flags[i])));
    printf("\nIf the data is from k3s, then start k3s with --datastore-endpoint. k3s ignores that flag while\n"
           "server/db/etcd exists: move that directory away first.\n");
}

static void print_notice(void)
{
    puts("The source is not changed, and gets no later writes: a rollback to it loses everything written after this "
         "import.");
    fflush(stdout);
}

/* 0: the default is enough. History needs room, too. */
static int64_t needed_quota_bytes(const struct config *config, const struct kv_store_status *status)
{
    return status->db_bytes_in_use > config->quota_backend_bytes / 2 ? ((status->db_bytes_in_use >> 30) + 1) << 32 : 0;
}

/* The storage quota of the member, once orlopctl has raised it to what the data needs. */
static uint64_t future_quota_bytes(const struct utl *u, const struct config *config, const struct kv_store *store)
{
    const int64_t given = u->request->member->quota_bytes ?: config->quota_backend_bytes;
    struct kv_store_status status;

    kv_store_status(store, &status);
    return given < 0 ? QUOTA_NO_LIMIT : max_u64((uint64_t)given, (uint64_t)needed_quota_bytes(config, &status));
}

static err_t add_first_rules(struct import_job *job, const struct config *config)
{
    struct utl *u = job->u;
    const struct kv_store_options o = {.backend = job->member.tables};
    struct kv_store *store;
    err_t err = kv_store_open(&o, u->task.report, sizeof u->task.report, &store);

    if (err != OK)
        return err;
    err = first_rules_write(u, store, future_quota_bytes(u, config, store), &job->rule_obstacles);
    kv_store_close(store);
    return err;
}

static char **list_of(const struct variables *v, size_t *count)
{
    VARIABLES_EACH(e, v, "")
        ++*count;
    return variables_as_environment(v);
}

static err_t send_result(struct import_job *job, const struct config *config, const struct kv_store_status *status)
{
    Orloputl__Import *r = &job->result;

    r->revision = status->revision;
    r->quota_bytes = needed_quota_bytes(config, status);
    r->rule_obstacles = list_of(&job->rule_obstacles, &r->n_rule_obstacles);
    r->source_members = list_of(&job->source_members, &r->n_source_members);
    return utl_send(job->u, (Orloputl__Result){.import = r});
}

static void print_result(struct import_job *job, const struct config *config, const struct kv_store_status *status)
{
    const int64_t quota = needed_quota_bytes(config, status);

    printf("Imported revision %" PRId64 " of %s to %s: member %s (%" PRIx64 ") of the new cluster %" PRIx64
           ", revision %" PRId64 "\n",
           status->revision - job->bump_revision, job->source, job->u->options.data_dir, config->name,
           job->cluster->member_id, job->cluster->cluster_id, status->revision);
    print_start_command(job->u);
    fflush(stdout);
    if (quota != 0)
        buf_printf(&job->warnings,
                   "Warning: the data takes %" PRId64
                   " MiB, and orlop rejects writes above its default quota of %" PRId64
                   " MiB. Start it with --quota-backend-bytes=%" PRId64 ".\n",
                   status->db_bytes_in_use >> 20, config->quota_backend_bytes >> 20, quota);
}

static err_t import_new_cluster(struct utl *u, const char *source, import_fn *fill)
{
    struct new_cluster cluster = {0};
    struct import_job job = {.u = u, .source = source, .cluster = &cluster.bootstrap, .bump_revision = u->options.bump};
    struct kv_store_status status;
    err_t err = new_cluster_init(u, &cluster);

    job.source_members.arena = job.rule_obstacles.arena = &u->task.arena;
    if (err == OK)
        job.max_request_bytes = cluster.config->max_request_bytes;
    if (err == OK)
        print_notice();
    if (err == OK)
        err = new_member_begin(&u->task, u->options.data_dir, u->options.wal_dir, DIR_RESTORE, &job.member);
    if (err == OK)
        err = new_member_open_database(&u->task, &job.member);
    task_progress_begin(&u->task, "importing");
    if (err == OK)
        err = fill(&job);
    if (err == OK && u->request != NULL)
        err = add_first_rules(&job, cluster.config);
    if (err == OK)
        err = new_member_write_wal(&u->task, &job.member, job.cluster);
    if (err == OK)
        err = new_member_verify(&u->task, &job.member, &status);
    task_progress_end(&u->task);
    if (err == OK)
        err = new_member_commit(&u->task, &job.member);
    if (err == OK && u->request != NULL)
        err = send_result(&job, cluster.config, &status);
    else if (err == OK)
        print_result(&job, cluster.config, &status);
    if (err == OK && job.warnings.len > 0)
        fwrite(job.warnings.data, 1, job.warnings.len, stderr);
    new_member_deinit(&job.member);
    buf_deinit(&job.warnings);
    new_cluster_deinit(&cluster);
    return err;
}

/* --- what the source is --------------------------------------------------------------------------------------------- */

static bool contains(const char *dir, const char *name)
{
    char path[PATH_MAX];

    snprintf(path, sizeof path, "%s/%s", dir, name);
    return access(path, F_OK) == 0;
}

static err_t import_directory(struct utl *u, const char *dir)
{
    /* In the order in which k3s chooses. */
    static const struct {
        const char *evidence, *source;
    } inside[] = {{"etcd/" DIR_WAL_PATH, "etcd"}, {"state.db", "state.db"}, {"etcd/" DIR_ETCD_DB_PATH, "etcd"}};

    for (size_t i = 0; i < ARRAY_LEN(inside); i++)
        if (!contains(dir, "member") && contains(dir, inside[i].evidence))
            return utl_fail(u, ERR_NOT_FOUND, "%s is not a data directory: import %s/%s instead", dir, dir,
                            inside[i].source);
    if ((contains(dir, "name") && contains(dir, "config")) || u->request != NULL ||
        first_given(u, cluster_flags) != NULL)
        return import_new_cluster(u, dir, import_etcd_directory);
    return import_same_member(u);
}

static err_t import_file(struct utl *u, const char *path)
{
    static const struct {
        size_t at;
        const char *magic;
        import_fn *fill;
    } formats[] = {{0, "SQLite format 3", import_kine_sqlite},
                   {0, ZIP_MAGIC, import_zipped_snapshot},
                   {16, "\xed\xda\x0c\xed", import_etcd_snapshot}};
    char start[32] = {0};
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    const int error = fd < 0 || read(fd, start, sizeof start) < 0 ? errno : 0;

    if (fd >= 0)
        close(fd);
    if (error != 0)
        return utl_fail(u, err_of_errno(error), "cannot read %s: %s", path, strerror(error));
    for (size_t i = 0; i < ARRAY_LEN(formats); i++)
        if (memcmp(start + formats[i].at, formats[i].magic, strlen(formats[i].magic)) == 0)
            return import_new_cluster(u, path, formats[i].fill);
    if (utl_find_source(u, path, &(struct data_source){0}) != OK)
        return ERR_MALFORMED;
    return utl_fail(u, ERR_CORRUPT,
                    "%s is not a SQLite database, an etcd snapshot or a zip file, or its header is corrupt. Import "
                    "state.db, a snapshot or an etcd data directory",
                    path);
}

static err_t check_flags(struct utl *u, bool is_endpoint, bool is_file)
{
    const char *for_endpoint = first_given(u, endpoint_flags), *for_directory = first_given(u, directory_flags);

    if (is_endpoint == (u->options.argument != NULL))
        return utl_misused(u, "import requires either SOURCE or --from-endpoint");
    if (*u->options.data_dir == '\0')
        return utl_misused(u, "import requires --data-dir, the directory to create");
    if (for_endpoint != NULL && !is_endpoint)
        return utl_misused(u, "--%s requires --from-endpoint", for_endpoint);
    if (for_directory != NULL && (is_endpoint || is_file))
        return utl_misused(u, "--%s applies only to an etcd data directory", for_directory);
    if (u->options.bump <= 0)
        return utl_misused(u, "--bump-revision must be positive");
    return OK;
}

err_t utl_import(struct utl *u)
{
    const bool is_endpoint = line_given(&u->line, "from-endpoint");
    const char *source = u->options.argument ?: line_text(&u->line, "from-endpoint");
    struct stat st = {0};
    const int error = is_endpoint || stat(source, &st) == 0 ? 0 : errno;
    err_t err = check_flags(u, is_endpoint, S_ISREG(st.st_mode));

    if (err == OK)
        err = task_assume_owner(&u->task, u->options.data_dir);
    if (err != OK)
        return err;
    if (is_endpoint)
        return import_new_cluster(u, source, import_kine_endpoint);
    if (S_ISDIR(st.st_mode))
        return import_directory(u, source);
    if (S_ISREG(st.st_mode))
        return import_file(u, source);
    if (error != 0)
        return utl_fail(u, err_of_errno(error), "cannot open %s: %s", source,
                        error == ENOENT ? "it does not exist" : strerror(error));
    return utl_fail(u, ERR_NOT_REGULAR,
                    "%s is not a regular file or a directory. For kine's socket, use --from-endpoint", source);
}
