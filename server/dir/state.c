#include "server/dir/state.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/os/folders.h"
#include "server/dir/stamp.h"
#include "server/dir/unwritten.h"
#include "server/dir/wal_starts.h"
#include "server/etcd/etcd_db_peek.h"
#include "storage/disk/disk_posix.h"
#include "storage/format/format_file.h"
#include "storage/wal/raft_log.h"

enum { NOTE_BYTES_MAX = 2 * DIR_PATH_MAX, INCARNATION_BYTES = 16 + 1, REMOVAL_BYTES = 2 * (16 + 1) };

/* Sets the kind, and appends to the detail. */
__attribute__((format(printf, 3, 4))) static err_t found(struct dir_state *s, enum dir_kind kind, const char *format,
                                                         ...)
{
    const size_t len = s->kind == kind ? strlen(s->detail) : 0;
    va_list args;

    s->kind = kind;
    va_start(args, format);
    vsnprintf(s->detail + len, sizeof s->detail - len, format, args);
    va_end(args);
    return OK;
}

/* --- small files --- */

err_t dir_read_incarnation(struct disk *d, const char *dir, uint64_t *out)
{
    char path[DIR_PATH_MAX];
    struct buf text = {0};
    int end = 0;
    err_t err = dir_path(dir, DIR_INCARNATION_NAME, path);

    *out = 0;
    if (err == OK)
        err = dir_file_read(d, path, INCARNATION_BYTES, &text);
    buf_append_byte(&text, '\0');
    if (err == ERR_TOO_LARGE || (err == OK && (sscanf((const char *)text.data, "%16" SCNx64 "\n%n", out, &end) != 1 ||
                                               end != INCARNATION_BYTES || *out == 0)))
        err = ERR_CORRUPT;
    buf_deinit(&text);
    return err == ERR_NOT_FOUND ? OK : err;
}

err_t dir_record_removal(struct disk *d, uint64_t member_id, uint64_t cluster_id)
{
    char text[REMOVAL_BYTES + 1];
    err_t err;

    snprintf(text, sizeof text, "%016" PRIx64 "\n%016" PRIx64 "\n", member_id, cluster_id);
    err = dir_file_write(d, DIR_REMOVED_PATH, bytes_str(text));
    return err == OK ? d->ops->sync_dir(d, "member") : err;
}

static err_t read_wal_note(struct disk *d, const char *note, char wal[DIR_PATH_MAX], bool *is_own)
{
    char there[DIR_PATH_MAX] = "";
    struct buf text = {0};
    const err_t err = dir_file_read(d, note, NOTE_BYTES_MAX, &text);

    wal[0] = '\0';
    if (err == OK) {
        buf_append_byte(&text, '\0');
        sscanf((const char *)text.data, "%4095[^\n]\n%4095[^\n]", wal, there);
    }
    buf_deinit(&text);
    *is_own = wal[0] == '/' && there[0] != '\0' && strcmp(disk_posix_real_root(d), there) == 0;
    return err;
}

bool dir_read_wal_note(struct disk *d, const char *note, char wal[DIR_PATH_MAX])
{
    bool is_own;

    return read_wal_note(d, note, wal, &is_own) == OK && is_own;
}

/* Without --wal-dir the WAL is in `member`, or else where it was at the last start. A copy of the data directory does not
 * follow the note, because it would write to the WAL of the original. Only a passing error is returned: if it were over
 * a moment later, the WAL would seem to be missing. */
static err_t find_wal(struct disk *d, const char *wal_dir, struct dir_state *s)
{
    char last[DIR_PATH_MAX];
    uint64_t id = 0;
    bool is_own = false;
    err_t err;

    snprintf(s->wal, sizeof s->wal, "%s", wal_dir[0] != '\0' ? wal_dir : DIR_WAL_PATH);
    if (wal_dir[0] != '\0')
        return OK;
    err = dir_read_incarnation(d, DIR_WAL_PATH, &id);
    if (err == OK && id == 0)
        err = read_wal_note(d, DIR_WAL_NOTE_PATH, last, &is_own);
    if (is_own && (dir_read_incarnation(d, last, &id) != OK || id != 0))
        memcpy(s->wal, last, sizeof last);
    return err_passes(err) ? err : OK;
}

static bool member_is_pinned(struct disk *d)
{
    const int root = disk_posix_at(d, ".").dir;
    struct stat member, dir;

    return fstatat(root, "member", &member, AT_SYMLINK_NOFOLLOW) == 0 && fstat(root, &dir) == 0 &&
           (S_ISLNK(member.st_mode) || member.st_dev != dir.st_dev);
}

bool dir_member_is_pinned(const char *path)
{
    struct disk *d = disk_posix_new(path);
    const bool is_pinned = d != NULL && member_is_pinned(d);

    disk_destroy(d);
    return is_pinned;
}

/* --- whose member it is --- */

/* An etcd that failed to start in orlop's directory leaves a database with nothing applied. */
static err_t classify_owner(struct disk *d, const char *wal_dir, struct dir_state *s)
{
    char why[DIR_REPORT_MAX];
    struct format_file format;
    bool has_db;
    const err_t read = format_file_read(d, s->path, why, sizeof why, &format);
    const err_t err = dir_file_exists(d, DIR_ETCD_DB_PATH, &has_db);

    if (read == ERR_VERSION || read == ERR_CORRUPT)
        return found(s, read == ERR_VERSION ? DIR_NEWER : DIR_CORRUPT, "%s", why);
    if (read != OK && read != ERR_NOT_FOUND)
        return read;
    if (has_db && read == ERR_NOT_FOUND)
        s->kind = wal_dir[0] != '\0' || s->is_pinned ? DIR_ETCD_SPLIT : DIR_ETCD;
    else if (has_db && etcd_db_applied_index(d, DIR_ETCD_DB_PATH) > 0)
        s->kind = DIR_ETCD_RAN;
    return err;
}

/* --- the member and its WAL --- */

static err_t read_incarnation(struct disk *d, const char *dir, struct dir_state *s, uint64_t *out)
{
    const err_t err = dir_read_incarnation(d, dir, out);
    char name[DIR_PATH_MAX];

    if (err != ERR_CORRUPT || s->kind == DIR_CORRUPT)
        return err == ERR_CORRUPT ? OK : err;
    return found(s, DIR_CORRUPT,
                 "%s/" DIR_INCARNATION_NAME " (of data directory %s) does not contain a valid incarnation id. The WAL "
                 "directory and member each have a copy of that file: if they belong together, copy the intact one",
                 disk_posix_name(d, dir, name), s->name);
}

/* Sets the kind, and adds to the detail where else the WAL may be. */
static err_t found_wrong_wal(struct disk *d, struct dir_state *s, enum dir_kind kind)
{
    char last[DIR_PATH_MAX];

    dir_read_wal_note(d, DIR_WAL_NOTE_PATH, last);
    s->kind = kind;
    return last[0] == '\0' || strcmp(last, s->wal_name) == 0 ? OK : found(s, kind, ". The last --wal-dir was %s", last);
}

static err_t classify_pair(struct disk *d, uint64_t of_wal, struct dir_state *s)
{
    const enum dir_kind kind = s->incarnation == 0 ? DIR_WAL_ONLY : DIR_WAL_FOREIGN;
    uint64_t inside;
    bool fits;
    err_t err;

    if (s->incarnation == of_wal && of_wal != 0) {
        err = wal_starts_check(d, s->wal, &fits);
        return err != OK || fits ? err : found_wrong_wal(d, s, DIR_WAL_OUTDATED);
    }
    s->has_wal_inside =
        s->incarnation != 0 && dir_read_incarnation(d, DIR_WAL_PATH, &inside) == OK && inside == s->incarnation;
    if (s->incarnation != 0 && of_wal != 0)
        (void)found(s, kind, "their ID files, " DIR_INCARNATION_NAME ", have %016" PRIx64 " and %016" PRIx64, of_wal,
                    s->incarnation);
    else
        (void)found(s, kind, "%s has the member's ID file, " DIR_INCARNATION_NAME,
                    of_wal != 0           ? "only the WAL"
                    : s->incarnation != 0 ? "only the data directory"
                                          : "neither");
    return found_wrong_wal(d, s, kind);
}

static err_t classify_origin(struct disk *d, struct dir_state *s)
{
    const char *mixture = NULL;
    const err_t err = stamp_check(d, s->incarnation, &mixture);

    return mixture == NULL ? err : found(s, DIR_MIXED, "%s", mixture);
}

/* The database of a young member is still empty on disk, so only the record of its start shows that it has run. */
static err_t classify_member(struct disk *d, struct dir_state *s)
{
    uint64_t of_wal = 0;
    bool has_run;
    err_t err = read_incarnation(d, "member", s, &s->incarnation);

    if (err == OK)
        err = read_incarnation(d, s->wal, s, &of_wal);
    if (err == OK)
        err = raft_log_exists(d, s->wal, &s->has_wal);
    if (err == OK && s->kind == DIR_EMPTY && (s->incarnation != 0 || s->has_wal))
        err = classify_pair(d, of_wal, s);
    if (err == OK && s->kind == DIR_EMPTY && s->has_wal)
        err = classify_origin(d, s);
    if (err == OK)
        err = dir_file_exists(d, WAL_STARTS_PATH, &has_run);
    if (err != OK || s->kind != DIR_EMPTY)
        return err;
    if (s->has_wal)
        s->kind = !s->is_pinned && unwritten_store(d, s->wal, &s->cluster_id) ? DIR_UNWRITTEN : DIR_MEMBER;
    else if (has_run || (dir_has(d, "member/kv", &err) && unwritten_database_is_past(d, 0)))
        s->kind = DIR_WAL_MISSING;
    return err;
}

/* The file counts even if the IDs in it are unreadable. */
static err_t classify_removal(struct disk *d, struct dir_state *s)
{
    struct buf text = {0};
    const err_t err = dir_file_read(d, DIR_REMOVED_PATH, REMOVAL_BYTES, &text);

    buf_append_byte(&text, '\0');
    if (err == OK || err == ERR_TOO_LARGE) {
        s->kind = DIR_REMOVED;
        sscanf((const char *)text.data, "%16" SCNx64 "\n%16" SCNx64, &s->member_id, &s->cluster_id);
        snprintf(s->detail, sizeof s->detail, "%s",
                 s->member_id == DIR_RETIRED
                     ? "has retired, because its cluster has gone on with another history"
                     : "was removed from the cluster, which has been recovered from lost quorum");
    }
    buf_deinit(&text);
    return s->kind == DIR_REMOVED || err == ERR_NOT_FOUND ? OK : err;
}

/* --- what lies beside a member without data --- */

/* The WAL directory may be the data directory, or lie in it. */
static enum dir_role role_of(const struct dir_state *s, enum dir_place place, const char *name)
{
    char path[DIR_PATH_MAX];
    const enum dir_role role = dir_role_of(place, name);

    if (role != DIR_ROLE_FOREIGN || (place != DIR_IN_DATA_DIR && place != DIR_IN_WAL) || s->wal[0] != '/')
        return role;
    if (folders_are_same(s->path, s->wal))
        return dir_role_of(place == DIR_IN_WAL ? DIR_IN_DATA_DIR : DIR_IN_WAL, name) == DIR_ROLE_FOREIGN
                   ? role
                   : DIR_ROLE_NEUTRAL;
    return dir_path(s->path, name, path) == OK && folders_are_same(path, s->wal) ? DIR_ROLE_NEUTRAL : role;
}

static void classify_entry(struct dir_state *s, enum dir_place place, const char *dir, const char *name)
{
    const enum dir_role role = role_of(s, place, name);
    const bool is_top = place == DIR_IN_DATA_DIR, in_member = !is_top && dir[0] != '/';

    s->has_foreign = s->has_foreign || (in_member && role != DIR_ROLE_MEMBER);
    if (s->kind == DIR_INSIDE_MEMBER)
        return;
    if (role == DIR_ROLE_FOREIGN && s->kind == DIR_EMPTY)
        s->is_wal_used = dir[0] == '/';
    if (is_top && strcmp(name, "orlop.format") == 0)
        (void)found(s, DIR_INSIDE_MEMBER, "%s", name);
    else if (role == DIR_ROLE_KEPT && !s->has_wal)
        (void)found(s, DIR_KEPT, "%s%s%s%s", s->kind == DIR_KEPT ? " and " : "", is_top ? "" : dir, is_top ? "" : "/",
                    name);
    else if (role == DIR_ROLE_KEPT || (s->has_foreign && s->has_wal)) /* such as the import of an unwritten etcd */
        s->kind = DIR_MEMBER;
    else if (role == DIR_ROLE_STAGING && (s->kind <= DIR_FOREIGN || s->kind == DIR_UNWRITTEN))
        (void)found(s, DIR_UNFINISHED, "%s", name);
    else if (role == DIR_ROLE_FOREIGN && s->kind == DIR_EMPTY)
        (void)found(s, DIR_FOREIGN, "%s%s%s/%s", dir[0] == '/' ? s->wal_name : s->name, in_member ? "/" : "",
                    in_member ? dir : "", name);
}

static err_t classify_entries(struct disk *d, struct dir_state *s)
{
    const char *const dirs[] = {
        [DIR_IN_DATA_DIR] = ".", [DIR_IN_MEMBER] = "member", [DIR_IN_SNAP] = DIR_SNAP_PATH, [DIR_IN_WAL] = s->wal};
    err_t err = OK;

    for (enum dir_place place = 0; place < ARRAY_LEN(dirs) && (err == OK || err == ERR_NOT_FOUND); place++) {
        struct buf names = {0};

        err = d->ops->list(d, dirs[place], &names);
        DIR_EACH_NAME(name, &names)
            classify_entry(s, place, dirs[place], name);
        buf_deinit(&names);
    }
    if (s->kind == DIR_MEMBER)
        s->detail[0] = '\0';
    return err == ERR_NOT_FOUND ? OK : err;
}

static err_t classify(struct disk *d, const char *path, const char *wal_dir, struct dir_state *out)
{
    err_t err;

    *out = (struct dir_state){.kind = DIR_EMPTY, .path = path, .is_pinned = member_is_pinned(d)};
    err = find_wal(d, wal_dir, out);
    disk_posix_name(d, path, out->name);
    disk_posix_name(d, out->wal, out->wal_name);
    if (err == OK)
        err = classify_owner(d, wal_dir, out);
    if (err == OK && out->kind == DIR_EMPTY)
        err = classify_member(d, out);
    if (err == OK && out->kind == DIR_MEMBER)
        err = classify_removal(d, out);
    if (err == OK && out->kind <= DIR_UNWRITTEN)
        err = classify_entries(d, out);
    return err;
}

/* An unwritten store does not stand in the way of the first --wal-dir either. */
err_t dir_classify(struct disk *d, const char *path, const char *wal_dir, struct dir_state *out)
{
    struct dir_state without;
    err_t err = classify(d, path, wal_dir, out);

    if (err == OK && out->kind == DIR_WAL_FOREIGN && !out->has_wal && !dir_has(d, DIR_WAL_NOTE_PATH, &err) &&
        err == OK && classify(d, path, "", &without) == OK && without.kind <= DIR_UNWRITTEN && without.has_wal) {
        out->kind = without.kind == DIR_UNWRITTEN ? DIR_EMPTY : without.kind;
        memcpy(out->detail, without.detail, sizeof out->detail);
        out->has_wal = true;
    }
    return err;
}
