#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/os/whole_file.h"
#include "server/apply/bootstrap.h"
#include "server/apply/incarnations.h"
#include "server/dir/data_dir.h"
#include "server/dir/install.h"
#include "storage/wal/raft_log.h"
#include "tests/lib/c/temp_dir.h"
#include "tests/unit/support/leak_check.h"

TestSuite(data_dir, .fini = leak_check);

struct place {
    char root[32], data[64], wal[64];
    char report[DIR_REPORT_MAX];
    struct data_dir *m;
};

/* A shell command that knows $ROOT, $DATA and $LOG. */
static void run(const struct place *p, const char *command)
{
    setenv("ROOT", p->root, 1);
    setenv("DATA", p->data, 1);
    setenv("LOG", p->wal, 1);
    cr_assert_eq(system(command), 0, "%s", command);
}

static struct place place_new(void)
{
    struct place p = {.root = "/tmp/orlop-dir-XXXXXX"};

    temp_dir_make(p.root);
    snprintf(p.data, sizeof p.data, "%s/data", p.root);
    snprintf(p.wal, sizeof p.wal, "%s/log", p.root);
    return p;
}

static void place_remove(struct place *p)
{
    data_dir_close(p->m);
    temp_dir_remove(p->root);
}

static void close_place(struct place *p)
{
    data_dir_close(p->m);
    p->m = NULL;
}

static err_t open_only(struct place *p, bool own_wal, bool read_only)
{
    const struct data_dir_options o = {p->data, own_wal ? p->wal : NULL, .create = !read_only, .read_only = read_only};

    close_place(p);
    return data_dir_open(&o, p->report, &p->m);
}

/* As a server does. ERR_CONFIG: dir_decide() does not let it start. */
static err_t open_place(struct place *p, bool own_wal)
{
    const err_t err = open_only(p, own_wal, false);

    if (err != OK)
        return err;
    return dir_decide(data_dir_state(p->m), DIR_START, &(struct installation){0}, p->report) == DIR_REFUSE
               ? ERR_CONFIG
               : data_dir_init_member(p->m, 0, p->report);
}

static void expect_refused(struct place *p, bool own_wal, err_t want, const char *words)
{
    cr_expect_eq(open_place(p, own_wal), want, "%s", p->report);
    cr_expect_not_null(strstr(p->report, words), "report says \"%s\", not \"%s\"", p->report, words);
    cr_expect_not_null(strstr(p->report, p->data), "report says \"%s\", without the directory", p->report);
}

static void create_log(struct place *p)
{
    struct raft_log_options o = {
        .disk = data_dir_disk(p->m), .dir = data_dir_wal(p->m), .member_id = 1, .cluster_id = 2};
    struct raft_log *log;

    cr_assert_eq(raft_log_create(&o, &log), OK);
    raft_log_close(log);
}

Test(data_dir, a_member_from_elsewhere_is_installed_once)
{
    for (int own_wal = 0; own_wal <= 1; own_wal++) {
        struct place p = place_new(), built = place_new();

        cr_assert_eq(open_place(&p, own_wal), OK, "%s", p.report);
        create_log(&p);
        cr_assert_eq(open_place(&built, false), OK, "%s", built.report);
        create_log(&built);
        close_place(&built);
        run(&built, "echo new >$DATA/member/kv/file");
        cr_assert_eq(dir_install(p.m, built.data, "member.aside-1", p.report), OK, "%s", p.report);
        cr_assert_eq(dir_install(p.m, built.data, "member.aside-2", p.report), OK, "%s", p.report);
        place_remove(&built);
        run(&p, "grep -q new $DATA/member/kv/file && test -d $DATA/member.aside-1 && test ! -e $DATA/member.aside-2");
        run(&p, own_wal ? "test -f $LOG/*.wal && test -f $LOG/aside-1/*.wal" : "test -f $DATA/member/wal/*.wal");
        cr_assert_eq(open_place(&p, own_wal), OK, "%s", p.report);
        place_remove(&p);
    }
}

Test(data_dir, is_made_private_and_known_again)
{
    struct place p = place_new();
    struct stat st;
    char path[128];
    uint64_t id;
    static const char *const made[] = {"", "/member", "/member/wal", "/member/snap", "/member/kv"};

    cr_assert_eq(open_place(&p, false), OK, "%s", p.report);
    for (size_t i = 0; i < ARRAY_LEN(made); i++) {
        snprintf(path, sizeof path, "%s%s", p.data, made[i]);
        cr_assert_eq(stat(path, &st), 0, "%s", path);
        cr_expect_eq(st.st_mode & 0777u, 0700u, "%s", path);
    }
    cr_expect_str_eq(data_dir_wal(p.m), "member/wal");
    id = data_dir_incarnation(p.m);
    cr_expect_neq(id, 0u);
    create_log(&p);
    cr_assert_eq(open_place(&p, false), OK, "%s", p.report);
    cr_expect_eq(data_dir_incarnation(p.m), id);
    place_remove(&p);
}

Test(data_dir, is_made_with_all_that_is_missing_above_it)
{
    struct place p = place_new();

    snprintf(p.data, sizeof p.data, "%s/a/b/data", p.root);
    snprintf(p.wal, sizeof p.wal, "%s/c/d/log", p.root);
    cr_assert_eq(open_place(&p, true), OK, "%s", p.report);
    create_log(&p);
    run(&p, "test -e $DATA/member/LOCK -a -e $LOG/orlop.incarnation -a $(stat -c %a $ROOT/a $ROOT/c/d | tr -d '\\n') = "
            "700700");
    place_remove(&p);
}

/* Each part in turn is unreadable. */
Test(data_dir, that_may_not_be_used_is_not_damaged)
{
    static const char *const parts[] = {"",
                                        "member",
                                        "member/wal",
                                        "member/snap",
                                        "member/kv",
                                        "member/LOCK",
                                        "member/orlop.format",
                                        "member/orlop.incarnation",
                                        "member/wal/orlop.incarnation"};

    for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
        struct place p = place_new();
        char path[128], command[256];
        const char *name;

        cr_assert_eq(open_place(&p, false), OK, "%s", p.report);
        data_dir_close(p.m);
        p.m = NULL;
        snprintf(path, sizeof path, "%s/%s", p.data, parts[i]);
        snprintf(command, sizeof command, "chmod 000 %s && test $(id -u) != 0 || chown -R 65534 $ROOT", path);
        run(&p, command);
        cr_assert(getuid() != 0 || seteuid(65534) == 0);
        cr_expect_eq(open_place(&p, false), ERR_DENIED, "%s: %s", parts[i], p.report);
        cr_assert(getuid() != 0 || seteuid(0) == 0);
        name = strrchr(path, '/') + 1;
        cr_expect(strcasestr(p.report, "permission denied") != NULL && strstr(p.report, name) != NULL, "%s: %s",
                  parts[i], p.report);
        snprintf(command, sizeof command, "chmod 700 %s", path);
        run(&p, command);
        place_remove(&p);
    }
}

Test(data_dir, an_unreadable_list_of_peers_is_not_called_corrupt)
{
    struct place p = place_new();
    struct incarnations *met;

    cr_assert_eq(open_place(&p, false), OK, "%s", p.report);
    run(&p, "touch $DATA/member/peers && chmod 000 $DATA/member/peers");
    cr_assert(getuid() != 0 || seteuid(65534) == 0);
    cr_expect_eq(incarnations_open(data_dir_disk(p.m), DIR_PEERS_PATH, p.report, sizeof p.report, &met), ERR_DENIED);
    cr_assert(getuid() != 0 || seteuid(0) == 0);
    cr_expect(strstr(p.report, "denied") != NULL && strstr(p.report, "restore") == NULL, "%s", p.report);
    place_remove(&p);
}

Test(data_dir, is_locked_while_it_is_open)
{
    struct place p = place_new(), q;

    cr_assert_eq(open_place(&p, false), OK);
    q = p;
    q.m = NULL;
    expect_refused(&q, false, ERR_LOCKED, "in use by another process");
    data_dir_close(p.m);
    p.m = NULL;
    cr_expect_eq(open_place(&q, false), OK);
    place_remove(&q);
}

static const struct {
    const char *text;
    enum dir_kind want;
    const char *words;
} formats[] = {
    {"version 1\ncompatible 0x0\nread-only 0x0\nincompatible 0x0\n", DIR_EMPTY, ""},
    {"version 1\ncompatible 0x8\nread-only 0x0\nincompatible 0x0\n", DIR_EMPTY, ""},
    {"version 1\ncompatible 0x0\nread-only 0x2\nincompatible 0x0\n", DIR_NEWER, "read-only 0x2"},
    {"version 1\ncompatible 0x0\nread-only 0x0\nincompatible 0x10\n", DIR_NEWER, "incompatible 0x10"},
    {"version 2\ncompatible 0x1\nread-only 0x0\nincompatible 0x0\n", DIR_EMPTY, ""},
    {"version 3\nsomething else\n", DIR_NEWER, "format version 3, but this orlop supports up to 2"},
    {"version 1\n", DIR_CORRUPT, "orlop.format: restore that file"},
    {"version 1\ncompatible 0x0\nread-only 0x0\nincompatible 0x0\nmore 1\n", DIR_CORRUPT,
     "orlop.format: restore that file"},
    {"", DIR_CORRUPT, "orlop.format: it does not begin with a version"},
};

Test(data_dir, of_an_unknown_format_is_refused)
{
    struct place p = place_new();
    char path[128];

    cr_assert_eq(open_place(&p, false), OK);
    snprintf(path, sizeof path, "%s/member/orlop.format", p.data);
    for (size_t i = 0; i < ARRAY_LEN(formats); i++) {
        FILE *f = fopen(path, "w");

        fputs(formats[i].text, f);
        fclose(f);
        if (formats[i].want == DIR_EMPTY)
            cr_expect_eq(open_place(&p, false), OK, "%s", p.report);
        else
            expect_refused(&p, false, ERR_CONFIG, formats[i].words);
        cr_expect_eq(data_dir_state(p.m)->kind, formats[i].want);
    }
    place_remove(&p);
}

Test(data_dir, and_its_log_must_belong_together)
{
    struct place p = place_new();
    uint64_t first, second;

    cr_assert_eq(open_place(&p, true), OK, "%s", p.report);
    first = data_dir_incarnation(p.m);
    /* A crash between the two copies: a WAL directory without segments is as good as new. */
    run(&p, "rm $DATA/member/orlop.incarnation");
    cr_assert_eq(open_place(&p, true), OK, "%s", p.report);
    second = data_dir_incarnation(p.m);
    cr_expect_neq(first, second);
    create_log(&p);
    cr_assert_eq(open_place(&p, true), OK, "%s", p.report);

    run(&p, "mv $LOG/orlop.incarnation $ROOT/kept");
    expect_refused(&p, true, ERR_CONFIG, "only the data directory has the member's ID file");
    run(&p, "echo 0123456789abcdef > $LOG/orlop.incarnation");
    expect_refused(&p, true, ERR_CONFIG, "have 0123456789abcdef and");
    run(&p, "echo nonsense > $LOG/orlop.incarnation");
    expect_refused(&p, true, ERR_CONFIG, "does not contain a valid incarnation id");
    run(&p, "mv $ROOT/kept $LOG/orlop.incarnation");
    cr_expect_eq(open_place(&p, true), OK, "%s", p.report);
    cr_expect_eq(data_dir_incarnation(p.m), second);

    data_dir_close(p.m);
    p.m = NULL;
    /* the log alone: this member forgot what it applied, and must not vote again */
    run(&p, "rm -r $DATA");
    expect_refused(&p, true, ERR_CONFIG, "only the WAL has the member's ID file");
    place_remove(&p);
}

Test(data_dir, finds_its_log_where_it_was)
{
    struct place p = place_new();
    uint64_t first;

    cr_assert_eq(open_place(&p, true), OK, "%s", p.report);
    first = data_dir_incarnation(p.m);
    create_log(&p);
    cr_assert_eq(open_place(&p, false), OK, "%s", p.report);
    cr_expect_str_eq(data_dir_wal(p.m), p.wal);
    cr_expect_eq(data_dir_incarnation(p.m), first);

    run(&p, "mkdir $DATA/member/wal && mv $LOG/* $DATA/member/wal"); /* it was moved home */
    cr_assert_eq(open_place(&p, false), OK, "%s", p.report);
    cr_expect_str_eq(data_dir_wal(p.m), "member/wal");

    run(&p, "rm -r $DATA/member/wal"); /* it is nowhere */
    expect_refused(&p, false, ERR_CONFIG, "only the data directory has the member's ID file");
    place_remove(&p);
}

Test(data_dir, that_was_copied_does_not_write_to_the_log_of_the_first)
{
    struct place p = place_new();
    struct place copy = p;

    cr_assert_eq(open_place(&p, true), OK, "%s", p.report);
    create_log(&p);
    run(&p, "cp -r $DATA $ROOT/copy");
    snprintf(copy.data, sizeof copy.data, "%s/copy", p.root);
    cr_expect_eq(open_place(&copy, true), ERR_LOCKED);
    cr_expect_not_null(strstr(copy.report, p.wal), "%s", copy.report);
    cr_assert_eq(open_place(&copy, false), ERR_CONFIG);
    cr_expect_str_eq(data_dir_wal(copy.m), "member/wal");
    close_place(&copy);
    place_remove(&p);
}

static void count_warning(struct logger *l, enum log_level level, const char *caller, const char *msg,
                          const struct log_field *fields, size_t count)
{
    (void)caller;
    (void)msg;
    (void)fields;
    (void)count;
    if (level == LOG_WARN)
        l->level = LOG_ERROR; /* seen; no second one */
}

Test(data_dir, that_others_may_enter_is_warned_about)
{
    struct place p = place_new();
    struct logger logger = {LOG_WARN, count_warning};
    struct data_dir_options o = {.data_dir = p.data, .create = true, .logger = &logger};

    cr_assert_eq(data_dir_open(&o, p.report, &p.m), OK);
    cr_assert_eq(data_dir_init_member(p.m, 0, p.report), OK);
    cr_expect_eq(logger.level, LOG_WARN);
    data_dir_close(p.m);
    cr_assert_eq(chmod(p.data, 0755), 0);
    cr_assert_eq(data_dir_open(&o, p.report, &p.m), OK);
    cr_expect_eq(logger.level, LOG_ERROR);
    place_remove(&p);
}

Test(data_dir, that_cannot_be_made_is_reported)
{
    struct place p = place_new();

    snprintf(p.data, sizeof p.data, "/proc/none/data");
    expect_refused(&p, false, ERR_NOT_FOUND, "No such file or directory");
    snprintf(p.data, sizeof p.data, "%s/file", p.root);
    run(&p, "touch $DATA");
    expect_refused(&p, false, ERR_CONFIG, "is not a directory");
    place_remove(&p);
}

/* --- the matrix of state.h --- */

enum content { NO_MEMBER, NO_WAL, UNWRITTEN, WRITTEN, JOINING };

static void make_member(struct place *p, bool own_wal, enum content content)
{
    struct arena arena = {0};
    Etcdserverpb__Member first = ETCDSERVERPB__MEMBER__INIT;
    struct raft_log_entry entries[] = {{.term = 1, .index = 1, .type = RAFT_ENTRY_CONF_CHANGE},
                                       {.term = 1, .index = 2},
                                       {.term = 1, .index = 3, .data = BYTES_LIT("\x22\x03\x0a\x01k")}}; /* a put */
    const size_t count = content == WRITTEN ? 3 : 2;
    struct raft_log_write write = {
        .entries = entries, .entry_count = count, .state = {1, 0, count}, .number = 1, .sync = true};
    struct raft_log_options o = {.member_id = 1, .cluster_id = 2, .first = &write};
    struct raft_log *log;

    first.id = content == JOINING ? 7 : 1;
    entries[0].data = bootstrap_entry(&arena, &first);
    if (content != NO_MEMBER)
        cr_assert_eq(open_place(p, own_wal), OK, "%s", p->report);
    if (content > NO_WAL) {
        o.disk = data_dir_disk(p->m);
        o.dir = data_dir_wal(p->m);
        cr_assert_eq(raft_log_create(&o, &log), OK);
        raft_log_close(log);
    }
    close_place(p);
    arena_deinit(&arena);
}

/* For start, form, join, restore, replace and read: create, use, keep, import, or - to refuse. */
static const char *const actions[DIR_KIND_COUNT] = {
    [DIR_EMPTY] = "ccccc-",         [DIR_FOREIGN] = "ccc---",     [DIR_UNFINISHED] = "c-ccc-",
    [DIR_KEPT] = "c-ccc-",          [DIR_UNWRITTEN] = "uccccu",   [DIR_MEMBER] = "u-k-ku",
    [DIR_WAL_ONLY] = "--k-k-",      [DIR_WAL_MISSING] = "--k-k-", [DIR_WAL_FOREIGN] = "--k-k-",
    [DIR_WAL_OUTDATED] = "--k-k-",  [DIR_CORRUPT] = "--k-k-",     [DIR_NEWER] = "----k-",
    [DIR_ETCD] = "i----i",          [DIR_ETCD_SPLIT] = "-----i",  [DIR_ETCD_RAN] = "----k-",
    [DIR_INSIDE_MEMBER] = "------", [DIR_REMOVED] = "--k-ku",     [DIR_MIXED] = "--k-k-",
};

Test(data_dir, every_state_and_intent_has_an_action_or_a_message)
{
    static const char letters[] = {
        [DIR_REFUSE] = '-', [DIR_USE] = 'u', [DIR_CREATE] = 'c', [DIR_KEEP] = 'k', [DIR_IMPORT] = 'i'};
    struct dir_state s = {.name = "/place/data", .wal_name = "/place/wal", .detail = "/place/detail"};
    char message[DIR_REPORT_MAX];

    for (s.kind = 0; s.kind < DIR_KIND_COUNT; s.kind++) {
        for (enum dir_intent intent = 0; intent < DIR_INTENT_COUNT; intent++) {
            const enum dir_action action = dir_decide(&s, intent, &(struct installation){0}, message);

            cr_expect_eq(letters[action], actions[s.kind][intent], "kind %d, intent %d", s.kind, intent);
            cr_expect(action != DIR_CREATE || s.kind <= DIR_UNWRITTEN, "kind %d is deleted", s.kind);
            cr_expect(action == DIR_REFUSE ? strstr(message, "/place/") != NULL : message[0] == '\0',
                      "kind %d, intent %d: %s", s.kind, intent, message);
        }
    }
}

#define STAMP "STAMP=member/orlop.starts-stamp-1-$(cat member/orlop.incarnation) && "
#define ETCDS "mkdir -p member/snap member/wal && touch member/snap/db member/wal/0-0.wal"

/* The command runs in the data directory; $WAL is the WAL directory. Each row is tried with and without --wal-dir. */
static const struct {
    enum content content;
    const char *command;
    enum dir_kind kind;
} directories[] = {
    {NO_MEMBER, "true", DIR_EMPTY},
    {NO_MEMBER, "mkdir lost+found fixtures && touch orlop.cluster", DIR_EMPTY},
    {NO_WAL, "touch member/peers member/orlop.reserve member/orlop.backup $WAL/new.tmp", DIR_EMPTY},
    {NO_WAL, "rm member/orlop.incarnation", DIR_EMPTY},
    {NO_MEMBER, "touch notes", DIR_FOREIGN},
    {NO_WAL, "touch member/snap/copy.db", DIR_FOREIGN},
    {NO_MEMBER, "mkdir orloputl.part", DIR_UNFINISHED},
    {NO_WAL, "mkdir orlop.part && touch notes", DIR_UNFINISHED},
    {UNWRITTEN, "mkdir orloputl.part", DIR_UNFINISHED},
    {NO_MEMBER, "mkdir member.etcd orloputl.part", DIR_KEPT},
    {NO_MEMBER, "mkdir member.etcd-1", DIR_KEPT},
    {NO_WAL, "mkdir member.aside-2", DIR_KEPT},
    {NO_WAL, "mkdir member/member.before-restore-1", DIR_KEPT},
    {NO_WAL, "mkdir $WAL/before-restore-1", DIR_KEPT},
    {UNWRITTEN, "touch notes member/orlop.starts", DIR_UNWRITTEN},
    {WRITTEN, "mkdir member.etcd orloputl.part", DIR_MEMBER},
    {WRITTEN, "touch member/snap/db", DIR_MEMBER}, /* of an etcd that failed to start */
    {JOINING, "true", DIR_MEMBER},
    {UNWRITTEN, "touch member/snapshot.db", DIR_MEMBER},
    {UNWRITTEN, "mkdir member.etcd", DIR_MEMBER},
    {UNWRITTEN, "echo unreadable >member/kv/000001.sst", DIR_MEMBER},
    {UNWRITTEN, "mv member ../elsewhere && ln -s ../elsewhere member", DIR_MEMBER},
    {WRITTEN, "touch member/orlop.removed", DIR_REMOVED},
    {WRITTEN, "seq 100 >member/orlop.removed", DIR_REMOVED},
    {WRITTEN, "rm member/orlop.incarnation", DIR_WAL_ONLY},
    {WRITTEN, "rm $WAL/*.wal && touch member/orlop.starts", DIR_WAL_MISSING},
    {WRITTEN, "echo 0123456789abcdef >$WAL/orlop.incarnation", DIR_WAL_FOREIGN},
    {WRITTEN, "rm -r $WAL", DIR_WAL_FOREIGN},
    {WRITTEN, "echo 0123456789abcdef >member/orlop.starts", DIR_WAL_OUTDATED},
    {WRITTEN, "touch member/orlop.starts-stamp-1-0123456789abcdef-0000000000000001", DIR_MIXED},
    {WRITTEN, STAMP "touch $STAMP-0000000000000001 $STAMP-7000000000000000", DIR_MIXED},
    {WRITTEN,
     STAMP "touch $STAMP-0000000000000001 $STAMP-7000000000000000 && "
           "printf %s ${STAMP#member/}-7000000000000000 >member/orlop.starts-stamp",
     DIR_MEMBER},
    {WRITTEN, STAMP "rm -f member/orlop.starts-stamp* && touch $STAMP-7000000000000000",
     DIR_MEMBER}, /* after a crash */
    {WRITTEN, "echo nonsense >$WAL/orlop.incarnation", DIR_CORRUPT},
    {WRITTEN, ": >member/orlop.incarnation", DIR_CORRUPT},
    {WRITTEN, ": >member/orlop.format", DIR_CORRUPT},
    {WRITTEN, "echo version 99 >member/orlop.format", DIR_NEWER},
    {NO_MEMBER, ETCDS, DIR_ETCD}, /* DIR_ETCD_SPLIT with --wal-dir */
    {NO_MEMBER, ETCDS " && mv member ../elsewhere && ln -s ../elsewhere member", DIR_ETCD_SPLIT},
    {NO_MEMBER, "touch orlop.format && mkdir wal", DIR_INSIDE_MEMBER},
};

static void run_inside(const struct place *p, bool own_wal, const char *command)
{
    char line[1024];

    snprintf(line, sizeof line, "mkdir -p $DATA && cd $DATA && WAL=%s && %s", own_wal ? "$LOG" : "member/wal", command);
    run(p, line);
}

#define LISTING "find $DATA $LOG -printf '%p %s %T@\\n' 2>&1 | sort"

Test(data_dir, is_classified_without_a_change)
{
    for (size_t i = 0; i < 2 * ARRAY_LEN(directories); i++) {
        const bool own_wal = i % 2 == 1;
        const enum dir_kind kind = directories[i / 2].kind;
        struct place p = place_new();

        make_member(&p, own_wal, directories[i / 2].content);
        run_inside(&p, own_wal, directories[i / 2].command);
        run(&p, LISTING " >$ROOT/before");
        cr_assert_eq(open_only(&p, own_wal, true), OK, "%s: %s", directories[i / 2].command, p.report);
        cr_expect_eq(data_dir_state(p.m)->kind, kind == DIR_ETCD && own_wal ? DIR_ETCD_SPLIT : kind, "%s (%d): kind %d",
                     directories[i / 2].command, own_wal, data_dir_state(p.m)->kind);
        close_place(&p);
        run(&p, LISTING " | cmp - $ROOT/before");
        place_remove(&p);
    }
}

static err_t replace_with_empty(struct place *p, bool own_wal)
{
    cr_assert_eq(open_only(p, own_wal, false), OK, "%s", p->report);
    cr_assert_eq(data_dir_stage(p->m, 0, p->report, NULL), OK, "%s", p->report);
    return data_dir_replace(p->m, "", p->report);
}

Test(data_dir, deletes_neither_data_nor_unknown_files)
{
    struct place p = place_new();

    make_member(&p, false, NO_WAL);
    run(&p, "mkdir $DATA/member/member.etcd");
    cr_expect_eq(replace_with_empty(&p, false), OK, "%s", p.report);
    run(&p, "test -d $DATA/member.before-restore-1/member.etcd");
    make_member(&p, false, WRITTEN);
    cr_expect_eq(replace_with_empty(&p, false), ERR_EXISTS);
    run(&p, "test -f $DATA/member/wal/*.wal");
    place_remove(&p);
}

Test(data_dir, takes_a_log_directory_in_which_its_first_start_has_crashed)
{
    static const char *const remains[] = {
        "touch $LOG/orlop.incarnation.tmp",
        "echo 0123456789abcdef >$LOG/orlop.incarnation && touch $LOG/new.tmp",
    };

    for (size_t i = 0; i < ARRAY_LEN(remains); i++) {
        struct place p = place_new();

        run(&p, "mkdir $LOG");
        run(&p, remains[i]);
        cr_assert_eq(open_place(&p, true), OK, "%s: %s", remains[i], p.report);
        create_log(&p);
        place_remove(&p);
    }
}

Test(data_dir, numbers_kept_data_above_all_that_exists)
{
    struct place p = place_new();
    char name[DIR_PATH_MAX];

    make_member(&p, true, WRITTEN);
    run(&p, "mkdir -p $DATA/member.aside-9/kv $DATA/member.aside-10/kv $DATA/member.aside-20.tar/kv $LOG/damaged-4/x");
    cr_assert_eq(open_only(&p, true, false), OK, "%s", p.report);
    cr_expect_eq(data_dir_name_kept(p.m, DIR_KEPT_BY_AUTO_JOIN, 3, p.report, name), OK, "%s", p.report);
    cr_expect_str_eq(name, "member.aside-11");
    cr_expect_eq(data_dir_name_kept(p.m, DIR_KEPT_BY_AUTO_JOIN, 2, p.report, name), ERR_CONFIG);
    cr_expect_eq(data_dir_name_kept(p.m, DIR_KEPT_BY_SALVAGE, 3, p.report, name), OK, "%s", p.report);
    cr_expect_str_eq(name, "member.damaged-5");
    place_remove(&p);
}

Test(data_dir, that_is_set_aside_whole_gets_the_highest_number)
{
    struct place p = place_new();
    struct arena arena = {0};

    make_member(&p, false, WRITTEN);
    run(&p, "mkdir $DATA.aside-2");
    cr_assert_eq(open_only(&p, false, true), OK, "%s", p.report);
    cr_expect_str_eq(strrchr(whole_file_aside_name(&arena, data_dir_path(p.m)), '.'), ".aside-3");
    arena_deinit(&arena);
    place_remove(&p);
}

/* --- legacy.h --- */

#define IMPORTING     "mkdir orlop.part && mv member orlop.part && "
#define STAGE_RESTORE "mkdir orloputl.part $WAL/orloputl.wal.part && mv member orloputl.part && "

/* What a kill of 0.3.0 leaves, made from a member with data; and what holds after the directory was opened. */
static const struct {
    bool own_wal;
    enum dir_kind kind;
    const char *command, *then;
} leftovers[] = {
    {false, DIR_ETCD, IMPORTING ETCDS, "test -f member/snap/db"},
    {false, DIR_MEMBER, "mkdir -p orlop.part/member/snap && touch orlop.part/member/snap/db",
     "test -f member.etcd/snap/db -a ! -e orlop.part"},
    {false, DIR_ETCD, IMPORTING ETCDS " && mv member member.etcd", "test $(ls) = member"},
    {false, DIR_KEPT, IMPORTING ETCDS " && mv member member.etcd && mkdir member.before-restore-1", "test ! -e member"},
    {false, DIR_KEPT, "touch member/orlop.aside-2",
     "test -f member.aside-2/wal/*.wal -a ! -e member.aside-2/orlop.aside-2"},
    {true, DIR_KEPT, "touch member/orlop.aside-1 && mkdir $WAL/aside-1 && mv $WAL/*.wal $WAL/aside-1",
     "test $(ls $WAL) = aside-1 -a -f $WAL/aside-1/*.wal -a -f $WAL/aside-1/orlop.incarnation"},
    {false, DIR_EMPTY, "mkdir -p auto-restore/installing && rm $WAL/*.wal && touch member/kv/000001.sst",
     "test $(ls) = member"},
    {false, DIR_MEMBER, "mkdir -p auto-restore/installing && touch member/kv/000001.sst",
     "test $(ls) = member -a -f member/kv/000001.sst"},
    {true, DIR_UNFINISHED, STAGE_RESTORE "mv $WAL/*.wal $WAL/orlop.* $WAL/orloputl.wal.part", "test ! -e member"},
    {true, DIR_MEMBER, STAGE_RESTORE "mv $WAL/*.wal $WAL/orloputl.wal.part", "test $(ls) = member -a -f $WAL/*.wal"},
    {true, DIR_MEMBER, STAGE_RESTORE "true", "test $(ls) = member -a ! -e $WAL/orloputl.wal.part"},
    {true, DIR_WAL_ONLY, STAGE_RESTORE "touch $WAL/orlop.starts",
     "test ! -e member"}, /* a server has run on that WAL */
};

Test(data_dir, that_an_earlier_release_left_in_mid_operation_is_settled)
{
    for (size_t i = 0; i < ARRAY_LEN(leftovers); i++) {
        struct place p = place_new();

        make_member(&p, leftovers[i].own_wal, WRITTEN);
        run_inside(&p, leftovers[i].own_wal, leftovers[i].command);
        cr_assert_eq(open_only(&p, leftovers[i].own_wal, false), OK, "%s: %s", leftovers[i].command, p.report);
        cr_expect_eq(data_dir_state(p.m)->kind, leftovers[i].kind, "%s: kind %d", leftovers[i].command,
                     data_dir_state(p.m)->kind);
        run_inside(&p, leftovers[i].own_wal, leftovers[i].then);
        place_remove(&p);
    }
}
