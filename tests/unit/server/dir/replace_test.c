/* Ends a replacement, and then its recovery, at each of their calls on the disk: by a power loss, by a kill, or by one
 * call that fails. */
#include <criterion/criterion.h>

#include "server/dir/layout.h"
#include "server/dir/replace.h"
#include "storage/disk/dir_files.h"
#include "tests/lib/fake/disk_memory.h"
#include "tests/unit/support/leak_check.h"

TestSuite(replace, .fini = leak_check);

#define SEGMENT(digit) "000000000000000" #digit "-0000000000000001.wal"

enum { NEVER = 1 << 20, SEEDS = 3 };

enum fault { POWER_LOSS, KILL, ONE_ERROR, FAULT_COUNT };

struct scene {
    const char *wal, *keep_as;
    bool has_old, has_new;
};

static const struct disk_ops *real;
static struct disk_ops failing;
static enum fault fault;
static int calls_left;

static bool fails(void)
{
    return --calls_left == -1 || (calls_left < 0 && fault != ONE_ERROR);
}

#define FAILING(name, parameters, ...)                                                                                 \
    static err_t failing_##name parameters                                                                             \
    {                                                                                                                  \
        return fails() ? ERR_IO : real->name(__VA_ARGS__);                                                             \
    }
FAILING(open, (struct disk * d, const char *path, int flags, struct disk_file **out), d, path, flags, out)
FAILING(list, (struct disk * d, const char *path, struct buf *names), d, path, names)
FAILING(sync, (struct disk * d, struct disk_file *f), d, f)
FAILING(rename, (struct disk * d, const char *from, const char *to), d, from, to)
FAILING(unlink, (struct disk * d, const char *path), d, path)
FAILING(mkdir, (struct disk * d, const char *path), d, path)
FAILING(rmdir, (struct disk * d, const char *path), d, path)
FAILING(sync_dir, (struct disk * d, const char *path), d, path)

static struct disk *failing_disk(uint64_t seed)
{
    struct disk *d = disk_memory_new(seed);

    disk_memory_faults(d)->exact_renames = true;
    real = d->ops;
    failing = *real;
    failing.open = failing_open;
    failing.list = failing_list;
    failing.sync = failing_sync;
    failing.rename = failing_rename;
    failing.unlink = failing_unlink;
    failing.mkdir = failing_mkdir;
    failing.rmdir = failing_rmdir;
    failing.sync_dir = failing_sync_dir;
    d->ops = &failing;
    calls_left = NEVER;
    return d;
}

/* True: the fault was reached. */
static bool restart(struct disk *d)
{
    const bool reached = calls_left < 0;

    if (fault == POWER_LOSS)
        disk_memory_crash(d);
    calls_left = NEVER;
    return reached;
}

static const char *path_of(const char *dir, const char *name)
{
    static char paths[8][DIR_PATH_MAX];
    static size_t next;
    char *path = paths[next++ % ARRAY_LEN(paths)];

    cr_assert_eq(dir_path(dir, name, path), OK);
    return path;
}

static void put(struct disk *d, const char *dir, const char *name, const char *text)
{
    cr_assert(d->ops->mkdir(d, dir) == OK && dir_file_write(d, path_of(dir, name), bytes_str(text)) == OK &&
              d->ops->sync_dir(d, dir) == OK);
}

/* Both members have a segment of the same name, and one of their own. */
static void put_member(struct disk *d, const char *member, const char *wal, const char *text)
{
    put(d, member, DIR_INCARNATION_NAME, text);
    put(d, path_of(member, "kv"), "1.sst", text);
    wal = wal[0] != '\0' ? wal : path_of(member, "wal");
    put(d, wal, DIR_INCARNATION_NAME, text);
    put(d, wal, SEGMENT(0), text);
    put(d, wal, strcmp(text, "old") == 0 ? SEGMENT(1) : SEGMENT(2), text);
}

/* `text` NULL: there is no such file. */
static bool holds(struct disk *d, const char *dir, const char *name, const char *text)
{
    struct buf content = {0};
    const err_t err = dir_file_read(d, path_of(dir, name), 16, &content);
    const bool same = text == NULL ? err == ERR_NOT_FOUND : err == OK && bytes_eq(buf_bytes(&content), bytes_str(text));

    buf_deinit(&content);
    return same;
}

static bool holds_member(struct disk *d, const char *member, const char *wal, const char *text)
{
    const bool is_old = text != NULL && strcmp(text, "old") == 0;

    if (!holds(d, member, DIR_INCARNATION_NAME, text) || !holds(d, member, "kv/1.sst", text))
        return false;
    wal = wal[0] != '\0' ? wal : path_of(member, "wal");
    return holds(d, wal, DIR_INCARNATION_NAME, text) && holds(d, wal, SEGMENT(0), text) &&
           holds(d, wal, SEGMENT(1), is_old ? text : NULL) && holds(d, wal, SEGMENT(2), is_old ? NULL : text);
}

static void set_up(struct disk *d, const struct scene *s)
{
    if (s->wal[0] != '\0')
        put(d, s->wal, "notes", "foreign");
    if (s->has_old)
        put_member(d, "member", s->wal, "old");
    cr_assert_eq(replace_stage(d, s->wal), OK);
    if (s->has_new)
        put_member(d, DIR_STAGING_PATH "/member", s->wal[0] != '\0' ? "wal/" DIR_WAL_STAGING_NAME : "", "new");
}

/* NULL: the directory holds the old member or the new one, whole, and nothing is lost. */
static const char *what_is_wrong(struct disk *d, const struct scene *s, bool committed)
{
    err_t err = OK;

    if (dir_has(d, DIR_RETIRING_PATH, &err) || dir_has(d, DIR_RETIRING_PATH ".tmp", &err) ||
        dir_has(d, DIR_INSTALLING_PATH, &err))
        return "a record is left";
    if (s->wal[0] != '\0' && !holds(d, s->wal, "notes", "foreign"))
        return "a foreign file is lost";
    if (holds_member(d, "member", s->wal, s->has_old ? "old" : NULL))
        return committed ? "a committed replacement was undone" : NULL;
    if (!holds_member(d, "member", s->wal, s->has_new ? "new" : NULL))
        return "the member is neither the old nor the new one";
    if (s->keep_as[0] != '\0' && !holds_member(d, s->keep_as, s->wal[0] != '\0' ? "wal/aside-1" : "", "old"))
        return "the old member is not kept whole";
    return NULL;
}

/* Returns how many of the two faults were reached. */
static int interrupt(const struct scene *s, uint64_t seed, int in_commit, int in_recovery)
{
    struct disk *d = failing_disk(seed);
    bool committed, completed, first, second;
    const char *wrong;

    set_up(d, s);
    calls_left = in_commit;
    committed = replace_commit(d, s->wal, s->keep_as) == OK;
    if (!committed)
        (void)!replace_unstage(d, s->wal); /* as the callers do */
    first = restart(d);
    cr_assert(committed || first);
    calls_left = in_recovery;
    (void)!replace_recover(d, &completed);
    second = restart(d);
    cr_assert_eq(replace_recover(d, &completed), OK, "fault %d at %d and %d", fault, in_commit, in_recovery);
    disk_memory_crash(d);
    cr_assert(replace_recover(d, &completed) == OK && !completed, "the recovery was not durable");
    wrong = what_is_wrong(d, s, committed);
    cr_assert_null(wrong, "wal '%s', keep as '%s', fault %d at %d and %d: %s", s->wal, s->keep_as, fault, in_commit,
                   in_recovery, wrong);
    disk_destroy(d);
    return first ? 1 + second : 0;
}

static void interrupt_everywhere(const char *wal)
{
    const struct scene scenes[] = {
        {wal, "", false, true},               /* a restore */
        {wal, "", true, true},                /* the same in place of an unwritten store, and --auto-restore */
        {wal, "member.aside-1", true, true},  /* --set-aside, and an import in place */
        {wal, "member.aside-1", true, false}, /* --auto-join */
    };
    uint64_t seed = 0;

    for (const struct scene *s = scenes; s < scenes + ARRAY_LEN(scenes); s++) {
        for (fault = 0; fault < FAULT_COUNT; fault++) {
            for (int first = 0, reached = 1; reached > 0; first++) {
                for (int i = 0; i < (fault == POWER_LOSS ? SEEDS : 0); i++)
                    interrupt(s, seed++, first, NEVER);
                for (int second = 0; (reached = interrupt(s, seed++, first, second)) == 2; second++)
                    continue;
            }
        }
    }
}

Test(replace, is_whole_or_not_at_all)
{
    interrupt_everywhere("");
}

Test(replace, is_whole_or_not_at_all_with_a_separate_wal)
{
    interrupt_everywhere("wal");
}

Test(replace, waits_for_a_wal_disk_that_is_not_mounted)
{
    const struct scene s = {"wal", "member.aside-1", true, true};
    struct disk *d = failing_disk(1);
    bool completed;

    set_up(d, &s);
    cr_assert(replace_record(d, DIR_RETIRING_PATH, s.wal, s.keep_as) == OK &&
              d->ops->rename(d, "member", s.keep_as) == OK);
    cr_assert(d->ops->rename(d, "wal", "unmounted") == OK && d->ops->mkdir(d, "wal") == OK);
    cr_expect_eq(replace_recover(d, &completed), ERR_NOT_FOUND);
    cr_assert_eq(d->ops->rename(d, "unmounted", "wal"), OK);
    cr_expect(replace_recover(d, &completed) == OK && completed);
    cr_expect_null(what_is_wrong(d, &s, true));
    disk_destroy(d);
}

/* An earlier release ignores the record, and may have created a member since. */
Test(replace, leaves_a_member_alone_that_appeared_after_the_crash)
{
    struct disk *d = failing_disk(1);
    bool completed;

    set_up(d, &(struct scene){"wal", "", true, true});
    cr_assert_eq(replace_record(d, DIR_RETIRING_PATH, "wal", ""), OK);
    cr_expect(replace_recover(d, &completed) == OK && !completed);
    cr_expect(holds_member(d, "member", "wal", "old"));
    disk_destroy(d);
}
