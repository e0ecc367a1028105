/* `orloputl recover`: the offline form of `orlopctl recover`, for one stopped member, even a damaged one.
 *
 * `orlopctl recover` passes the end of the log that its plan has chosen. That plan has asked the other members, so it
 * replaces the guards and the plan here. */
#include <errno.h>
#include <inttypes.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "admin/recovery/loss.h"
#include "base/encoding/text.h"
#include "base/os/resolve.h"
#include "base/os/shell.h"
#include "base/url.h"
#include "cmd/orloputl/damaged.h"
#include "server/node/catch_up.h"
#include "server/node/health/node_survivor.h"

enum { CONNECT_TIMEOUT_S = 2 };

static bool connects(const struct addrinfo *a)
{
    const struct timeval timeout = {.tv_sec = CONNECT_TIMEOUT_S};
    const int fd = socket(a->ai_family, a->ai_socktype | SOCK_CLOEXEC, a->ai_protocol);
    const bool connected = fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout) == 0 &&
                           connect(fd, a->ai_addr, a->ai_addrlen) == 0;

    if (fd >= 0)
        close(fd);
    return connected;
}

static bool listens(const char *peer_url)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    char host_text[256], port_text[16];
    struct addrinfo *addresses;
    struct bytes host, port;
    struct url url;
    bool found = false;

    if (!url_parse(peer_url, &url) || url.is_unix || !url_split(bytes_str(url.rest), &host, &port))
        return false;
    snprintf(host_text, sizeof host_text, "%.*s", (int)host.len, (const char *)host.data);
    snprintf(port_text, sizeof port_text, "%.*s", (int)port.len, (const char *)port.data);
    if (resolve(host_text, port_text, &hints, &addresses) != 0)
        return false;
    for (const struct addrinfo *a = addresses; a != NULL && !found; a = a->ai_next)
        found = connects(a);
    freeaddrinfo(addresses);
    return found;
}

static const char *number(struct utl *u, uint64_t n)
{
    return text_printf(&u->task.arena, "%" PRIu64, n);
}

/* Without the member's certificates, an open peer port is all that can be seen of another member. */
static err_t check_quorum_is_lost(struct utl *u, const struct survivor *s, bool lost_wal)
{
    size_t voters = 0, running = 0;
    bool others_run = false;

    for (const struct known_member *m = s->members; m < s->members + s->member_count; m++) {
        const bool listening = m->id != s->id && listens(m->peer_url);

        if (m->id != s->id)
            printf("Other member: %s at %s, %s\n", m->name, m->peer_url, listening ? "running" : "unreachable");
        others_run = others_run || listening;
        voters += !m->is_learner;
        running += !m->is_learner && (listening || m->id == s->id);
    }
    fflush(stdout);
    if (lost_wal && others_run)
        return task_refuse(
            &u->task, (struct condition){CONDITION_RECOVERY_OTHER_RUNS,
                                         .facts = {.what = number(u, s->end.term), .count = number(u, s->end.index)}});
    if (lost_wal || running <= voters / 2)
        return OK;
    if (voters == 1 && s->member_count == 1)
        return task_refuse(&u->task, (struct condition){CONDITION_RECOVERY_NOT_NEEDED,
                                                        .facts = {.name = s->name, .path = u->options.argument}});
    return task_refuse(&u->task,
                       (struct condition){CONDITION_RECOVERY_QUORUM_WOULD_RUN,
                                          .facts = {.count = number(u, running), .total = number(u, voters)}});
}

/* NULL: the backup has no write that the plan lacks, or it was not read. */
static const char *backup_problem(struct utl *u, const struct salvage *m)
{
    return m->dir != NULL || m->backup.problem[0] != '\0' ? damaged_backup_problem(u, m) : NULL;
}

/* Only the complete WAL of a sole member proves that the backup has nothing more. */
static bool awaits_backup(struct utl *u, const struct salvage *m)
{
    const bool has_all = m->choice.reaches_end && m->member.booted.first->cluster->member_count == 1;

    return !has_all && backup_problem(u, m) != NULL && !u->options.ignores_backup;
}

static err_t check_backup(struct utl *u, const struct salvage *m)
{
    const char *problem = backup_problem(u, m);

    if (problem != NULL)
        printf("Warning: %s.\n", problem);
    fflush(stdout);
    if (u->options.is_confirmed && awaits_backup(u, m))
        return task_refuse(&u->task, (struct condition){.id = CONDITION_RECOVERY_BACKUP_MAY_BE_NEWER});
    return OK;
}

static void print_other_copies(const struct utl *u)
{
    if (u->task.where.kind == INSTALLED_BY_INIT)
        puts("Other members and the backup may be newer. `orlopctl recover` compares them all.");
    else
        puts(
            "Other members may be newer. `orlopctl recover` compares those that run with the backup. Of stopped ones,\n"
            "recover the one with the highest term, then the highest index, unless it was reverted to a VM snapshot.");
}

/* The directory may be an old copy, and no other member's files are read, so there is never a proof that nothing is lost. */
static void print_kept_and_lost(struct utl *u, const struct salvage *m, const struct survivor *s)
{
    const bool is_damaged = m->dir != NULL;
    const struct recovery_source directory = {.kind = RECOVERY_DIRECTORY,
                                              .name = u->options.argument,
                                              .report = *s,
                                              .is_damaged = is_damaged,
                                              .reaches_end = !is_damaged || m->choice.reaches_end,
                                              .lost_entries = m->choice.lost_count};
    const struct recovery_input in = {.sources = &directory,
                                      .source_count = 1,
                                      .o.ignores_backup =
                                          (!is_damaged && m->backup.target == NULL) || backup_problem(u, m) != NULL};

    printf("Kept: every write up to revision %" PRId64 "%s.\n", s->end.revision,
           is_damaged ? "" : ", and any later one in the WAL");
    puts(loss_text(&u->task.arena, loss_find(&u->task.arena, &in, &directory)));
}

static err_t show_salvage_plan(struct utl *u, const struct damaged *d, const struct survivor *s)
{
    const struct salvage *m = &d->salvage;
    err_t err;

    damaged_print_sources(d);
    print_kept_and_lost(u, m, s);
    damaged_print_warnings(stdout, m);
    if ((err = check_backup(u, m)) != OK)
        return err;
    if (s->member_count > 1 || salvage_lacks_members(m, m->member.booted.first->cluster)) {
        print_other_copies(u);
        puts("Old members that form a quorum would go on as a second cluster.");
    }
    if (m->backup.cluster == 0)
        printf("The cluster ID was lost with the WAL, so %" PRIx64 " may be a new one.\n", s->cluster_id);
    printf("The plan: %s becomes a cluster of one with a new WAL, and the old files are kept. Its revision is raised\n"
           "and its history is compacted, so that clients that have seen lost revisions resync.\n",
           s->name);
    return OK;
}

static err_t show_plan(struct utl *u, const struct damaged *d, const struct survivor *s)
{
    const struct salvage *m = &d->salvage;
    err_t err;

    printf("Member %s of cluster %" PRIx64 ": term %" PRIu64 ", index %" PRIu64 ", revision %" PRId64 "\n", s->name,
           s->cluster_id, s->end.term, s->end.index, s->end.revision);
    if (*s->unusable != '\0')
        return utl_fail(u, ERR_CONFIG, "cannot recover from this member: %s. Use another survivor, or a backup",
                        s->unusable);
    err = check_quorum_is_lost(u, s, m->dir != NULL && !d->is_behind);
    if (err == OK && m->dir != NULL) {
        err = show_salvage_plan(u, d, s);
    } else if (err == OK) {
        printf("The plan: %s removes all other members, and becomes a cluster of one. Its revision is raised\n"
               "and its history is compacted, so that watchers resync.\n",
               s->name);
        print_kept_and_lost(u, m, s);
        print_other_copies(u);
        err = check_backup(u, m);
    }
    if (err == OK && s->witness_problem != NULL)
        printf(RECOVER_WITNESS_UNREAD, s->witness_problem);
    return err;
}

static err_t check_planned_end(struct utl *u, const struct survivor *s)
{
    const struct log_end planned = {.term = u->request->planned_end->term, .index = u->request->planned_end->index};

    if (!log_end_is_newer(&planned, &s->end))
        return OK;
    return task_refuse(&u->task, (struct condition){CONDITION_RECOVERY_REACHES_LESS,
                                                    .facts.revision = number(u, (uint64_t)s->end.revision)});
}

static err_t check_and_show_plan(struct utl *u, const char *path, const struct damaged *d, const struct survivor *s)
{
    struct dir_state state = *data_dir_state(d->salvage.member.dir);

    snprintf(state.name, sizeof state.name, "%s", path);
    if (dir_decide(&state, DIR_START, &u->task.where, u->task.report) != DIR_USE)
        return ERR_CONFIG;
    return u->request != NULL ? check_planned_end(u, s) : show_plan(u, d, s);
}

static err_t carry_out(struct utl *u, struct salvage *m, const struct survivor *s)
{
    const struct recovery recovery = {
        .last_term = s->end.term, .last_index = s->end.index, .seen_revision = m->backup.highest_revision};
    char kept[DIR_PATH_MAX];
    int64_t revision;
    err_t err = stored_member_recover(&u->task, &m->member, &recovery);

    if (err != OK)
        return err;
    revision = kv_view_revision(m->member.booted.first->view);
    if (m->dir != NULL && (err = salvage_commit(&u->task, m, kept)) == OK)
        printf("The old files are kept in %s/%s%s.\n", data_dir_path(m->dir), kept,
               data_dir_wal(m->dir)[0] == '/' ? ", and in a subdirectory of the WAL directory" : "");
    if (err == OK)
        printf("Recovered: the member is a cluster of one, at revision %" PRId64 ". It can start now.\n", revision);
    return err;
}

/* A recovery rewrites the member, and kept data must stay as it is. */
static err_t refuse_kept(struct utl *u, const char *path)
{
    const char *word = shell_word(&u->task.arena, path);

    return utl_fail(u, ERR_CONFIG,
                    "%s is kept data or a copy of a member, and no data directory, so this command does not change it. "
                    "To list its keys, run `orlopctl get '' --prefix --keys-only --snapshot %s`. On a server of "
                    "`orlopctl init` whose cluster is down, run `orlopctl recover %s`, which first shows its plan. "
                    "Without init, copy it to NEW-DIR/member, and run `orloputl recover NEW-DIR`",
                    path, word, word);
}

/* NULL: the mount is writable. */
static const char *read_only_advice(struct utl *u, const char *path)
{
    if (access(path, W_OK) == 0 || errno != EROFS)
        return NULL;
    return text_printf(&u->task.arena,
                       "%s is on a read-only mount, and this recovery writes there. For the disk of a server of "
                       "`orlopctl init`, run `orlopctl recover %s`, which only reads it. Otherwise copy it to a "
                       "writable disk with `cp -a`, and run this on the copy",
                       path, shell_word(&u->task.arena, path));
}

static void print_next_step(struct utl *u, const struct salvage *m, const char *read_only)
{
    if (awaits_backup(u, m))
        puts("Nothing was changed. The backup may have later writes, so follow the warning, and run this again.\n"
             "Only to give those writes up, run this again with --ignore-backup --yes.");
    else if (read_only != NULL)
        printf("Nothing was changed. %s.\n", read_only);
    else
        puts("Nothing was changed. To recover, run this again with --yes.");
}

static err_t recover_directory(struct utl *u, const struct data_source *source)
{
    const char *path = source->path;
    const char *read_only = read_only_advice(u, path);
    struct damaged d;
    struct survivor s;
    err_t err;

    if (read_only != NULL && u->options.is_confirmed)
        return utl_fail(u, ERR_CONFIG, "%s", read_only);
    err = task_assume_owner(&u->task, path);
    if (err == OK)
        err = damaged_open(u, source, u->options.is_confirmed ? DAMAGED_RECOVER : DAMAGED_PLAN, NULL, &d);
    if (err != OK)
        return err;
    s = booted_survivor(&d.salvage.member.booted, &u->task.arena);
    err = check_and_show_plan(u, path, &d, &s);
    if (err == OK && !u->options.is_confirmed)
        print_next_step(u, &d.salvage, read_only);
    else if (err == OK)
        err = carry_out(u, &d.salvage, &s);
    damaged_close(&d);
    return err;
}

err_t utl_recover(struct utl *u)
{
    struct data_source source;
    const err_t err =
        member_source_find(u, u->options.argument, "For a snapshot file, run `orloputl snapshot restore`", &source);

    if (err != OK)
        return err;
    return source.kind == DATA_SOURCE_KEPT ? refuse_kept(u, source.path) : recover_directory(u, &source);
}
