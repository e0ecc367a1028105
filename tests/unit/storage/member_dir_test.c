#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mem.h"
#include "storage/data_dir.h"
#include "storage/wal/raft_log.h"
#include "tests/lib/c/temp_dir.h"
#include "tests/unit/support/leak_check.h"

TestSuite(member_dir, .fini = leak_check);

struct place {
    char root[32], data[64], wal[64];
    char report[DATA_DIR_REPORT_MAX];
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

static err_t open_place(struct place *p, bool own_wal)
{
    struct data_dir_options o = {.data_dir = p->data, .wal_dir = own_wal ? p->wal : NULL};

    data_dir_close(p->m);
    p->m = NULL;
    return data_dir_open(&o, p->report, &p->m);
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

Test(member_dir, is_made_private_and_known_again)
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
    cr_expect_str_eq(data_dir_kv(p.m), path);
    id = data_dir_incarnation(p.m);
    cr_expect_neq(id, 0u);
    create_log(&p);
    cr_assert_eq(open_place(&p, false), OK, "%s", p.report);
    cr_expect_eq(data_dir_incarnation(p.m), id);
    place_remove(&p);
}

Test(member_dir, is_made_with_all_that_is_missing_above_it)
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

/* Each part of it belongs to somebody else. */
Test(member_dir, that_may_not_be_used_is_not_damaged)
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

Test(member_dir, is_locked_while_it_is_open)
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

Test(member_dir, holds_no_etcd_database)
{
    struct place p = place_new();

    run(&p, "mkdir -p $DATA/member/snap && touch $DATA/member/snap/db");
    expect_refused(&p, false, ERR_CONFIG, "orloputl import");
    run(&p, "test $(find $DATA | wc -l) = 4"); /* and left as it was */
    place_remove(&p);
}

static const struct {
    const char *text;
    err_t want;
    const char *words;
} formats[] = {
    {"version 1\ncompatible 0x0\nread-only 0x0\nincompatible 0x0\n", OK, ""},
    {"version 1\ncompatible 0x8\nread-only 0x0\nincompatible 0x0\n", OK, ""},
    {"version 1\ncompatible 0x0\nread-only 0x2\nincompatible 0x0\n", ERR_VERSION, "read-only 0x2"},
    {"version 1\ncompatible 0x0\nread-only 0x0\nincompatible 0x10\n", ERR_VERSION, "incompatible 0x10"},
    {"version 2\ncompatible 0x1\nread-only 0x0\nincompatible 0x0\n", OK, ""},
    {"version 3\nsomething else\n", ERR_VERSION, "format version 3, but this orlop supports up to 2"},
    {"version 1\n", ERR_CORRUPT, "orlop.format: restore that file"},
    {"version 1\ncompatible 0x0\nread-only 0x0\nincompatible 0x0\nmore 1\n", ERR_CORRUPT,
     "orlop.format: restore that file"},
    {"", ERR_CORRUPT, "orlop.format: it does not begin with a version"},
};

Test(member_dir, of_an_unknown_format_is_refused)
{
    struct place p = place_new();
    char path[128];

    cr_assert_eq(open_place(&p, false), OK);
    snprintf(path, sizeof path, "%s/member/orlop.format", p.data);
    for (size_t i = 0; i < ARRAY_LEN(formats); i++) {
        FILE *f = fopen(path, "w");

        fputs(formats[i].text, f);
        fclose(f);
        if (formats[i].want == OK)
            cr_expect_eq(open_place(&p, false), OK, "%s", p.report);
        else
            expect_refused(&p, false, formats[i].want, formats[i].words);
    }
    place_remove(&p);
}

Test(member_dir, and_its_log_must_belong_together)
{
    struct place p = place_new();
    uint64_t first, second;

    cr_assert_eq(open_place(&p, true), OK, "%s", p.report);
    first = data_dir_incarnation(p.m);
    /* Died between the two copies: without a log in it, the log directory is as good as new. */
    run(&p, "rm $DATA/member/orlop.incarnation");
    cr_assert_eq(open_place(&p, true), OK, "%s", p.report);
    second = data_dir_incarnation(p.m);
    cr_expect_neq(first, second);
    create_log(&p);
    cr_assert_eq(open_place(&p, true), OK, "%s", p.report);

    run(&p, "mv $LOG/orlop.incarnation $ROOT/kept");
    expect_refused(&p, true, ERR_CONFIG, "only the data directory has an incarnation id");
    run(&p, "echo 0123456789abcdef > $LOG/orlop.incarnation");
    expect_refused(&p, true, ERR_CONFIG, "ids are 0123456789abcdef and");
    run(&p, "echo nonsense > $LOG/orlop.incarnation");
    expect_refused(&p, true, ERR_CORRUPT, "does not contain a valid incarnation id");
    run(&p, "mv $ROOT/kept $LOG/orlop.incarnation");
    cr_expect_eq(open_place(&p, true), OK, "%s", p.report);
    cr_expect_eq(data_dir_incarnation(p.m), second);

    data_dir_close(p.m);
    p.m = NULL;
    /* the log alone: this member forgot what it applied, and must not vote again */
    run(&p, "rm -r $DATA");
    expect_refused(&p, true, ERR_CONFIG, "only the WAL has an incarnation id");
    place_remove(&p);
}

Test(member_dir, finds_its_log_where_it_was)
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
    expect_refused(&p, false, ERR_CONFIG, "only the data directory has an incarnation id");
    place_remove(&p);
}

Test(member_dir, that_was_copied_does_not_write_to_the_log_of_the_first)
{
    struct place p = place_new();
    struct data_dir_options copy = {0};
    struct data_dir *second;
    char path[80], found[DATA_DIR_PATH_MAX];

    cr_assert_eq(open_place(&p, true), OK, "%s", p.report);
    create_log(&p);
    run(&p, "cp -r $DATA $ROOT/copy");
    snprintf(path, sizeof path, "%s/copy", p.root);
    copy.data_dir = path;
    copy.wal_dir = p.wal;
    cr_expect_eq(data_dir_open(&copy, p.report, &second), ERR_LOCKED);
    cr_expect_not_null(strstr(p.report, p.wal), "%s", p.report);
    copy.wal_dir = NULL;
    cr_expect_eq(data_dir_open(&copy, p.report, &second), ERR_CONFIG);

    cr_expect_eq(data_dir_find_log(p.data, p.report, found), OK, "%s", p.report);
    cr_expect_str_eq(found, p.wal);
    cr_expect_eq(data_dir_find_log(path, p.report, found), OK, "%s", p.report);
    cr_expect_not_null(strstr(found, "/copy/member/wal"), "%s", found);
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

Test(member_dir, that_others_may_enter_is_warned_about)
{
    struct place p = place_new();
    struct logger logger = {LOG_WARN, count_warning};
    struct data_dir_options o = {.data_dir = p.data, .logger = &logger};

    cr_assert_eq(data_dir_open(&o, p.report, &p.m), OK);
    cr_expect_eq(logger.level, LOG_WARN);
    data_dir_close(p.m);
    cr_assert_eq(chmod(p.data, 0755), 0);
    cr_assert_eq(data_dir_open(&o, p.report, &p.m), OK);
    cr_expect_eq(logger.level, LOG_ERROR);
    place_remove(&p);
}

Test(member_dir, that_cannot_be_made_is_reported)
{
    struct place p = place_new();

    snprintf(p.data, sizeof p.data, "/proc/none/data");
    expect_refused(&p, false, ERR_NOT_FOUND, "No such file or directory");
    snprintf(p.data, sizeof p.data, "%s/file", p.root);
    run(&p, "touch $DATA");
    expect_refused(&p, false, ERR_CONFIG, "is not a directory");
    place_remove(&p);
}
