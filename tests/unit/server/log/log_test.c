#include <criterion/criterion.h>

#include <dirent.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/mem.h"
#include "server/log/log.h"
#include "server/log/log_format.h"
#include "tests/lib/c/temp_dir.h"
#include "tests/unit/support/leak_check.h"

TestSuite(log, .fini = leak_check);

enum { FLUSH_MS = 120000 };

/* --- one line --- */

static const char *format(void (*how)(struct buf *, const struct log_line *), const struct log_line *line)
{
    static char text[4096];
    struct buf b = {0};

    how(&b, line);
    snprintf(text, sizeof text, "%.*s", (int)b.len, (const char *)b.data);
    buf_deinit(&b);
    return text;
}

static void use_zone(const char *name)
{
    setenv("TZ", name, 1);
    tzset();
}

Test(log, a_json_line_has_etcds_keys_in_etcds_order)
{
    const char *const urls[] = {"http://a:1", "http://b:2"};
    const struct log_field fields[] = {
        F_STR("s", "x"),   F_INT("i", -1),        F_UINT("u", UINT64_MAX), F_ID("id", 0x8e9e05c52164694d),
        F_BOOL("b", true), F_NS("took", 1500000), F_STRS("urls", urls, 2), F_STRS("none", NULL, 0)};
    const struct log_line line = {{1769860800, 42000}, LOG_INFO, "../server/net/conn.c:12", "hello", fields,
                                  ARRAY_LEN(fields)};

    use_zone("UTC");
    cr_expect_str_eq(
        format(log_format_json, &line),
        "{\"level\":\"info\",\"ts\":\"2026-01-31T12:00:00.000042Z\",\"caller\":\"net/conn.c:12\",\"msg\":\"hello\","
        "\"s\":\"x\",\"i\":-1,\"u\":18446744073709551615,\"id\":\"8e9e05c52164694d\",\"b\":true,\"took\":\"1.5ms\","
        "\"urls\":[\"http://a:1\",\"http://b:2\"],\"none\":[]}\n");
}

Test(log, a_console_line_has_tabs_and_the_fields_as_json)
{
    const struct log_field fields[] = {F_STR("a", "x"), F_INT("b", 1)};
    struct log_line line = {{1769860800, 0}, LOG_WARN, "cmd/orlop/main.c:1", "hello", fields, 2};

    use_zone("UTC");
    cr_expect_str_eq(format(log_format_console, &line),
                     "2026-01-31T12:00:00.000000Z\twarn\torlop/main.c:1\thello\t{\"a\":\"x\", \"b\":1}\n");
    line.count = 0;
    cr_expect_str_eq(format(log_format_console, &line), "2026-01-31T12:00:00.000000Z\twarn\torlop/main.c:1\thello\n");
}

Test(log, local_time_carries_its_offset)
{
    const struct log_line line = {{1769860800, 0}, LOG_INFO, "main.c:1", "m", NULL, 0};

    use_zone("<+0530>-5:30");
    cr_expect_not_null(strstr(format(log_format_json, &line), "\"ts\":\"2026-01-31T17:30:00.000000+0530\""));
}

Test(log, whatever_a_string_holds_the_line_stays_json)
{
    static const struct {
        const char *in, *out;
    } rows[] = {{"q\"\\", "q\\\"\\\\"},
                {"\n\r\t\x01", "\\n\\r\\t\\u0001"},
                {"\xc3\xa9", "\xc3\xa9"},
                {"\xff", "\\ufffd"},
                {"\xc3", "\\ufffd"},
                {"\xe2\x82", "\\ufffd\\ufffd"},
                {"\xed\xa0\x80", "\\ufffd\\ufffd\\ufffd"},
                {"\xc0\x80", "\\ufffd\\ufffd"},
                {"\xf4\x90\x80\x80", "\\ufffd\\ufffd\\ufffd\\ufffd"},
                {"\xf0\x9f\x98\x80", "\xf0\x9f\x98\x80"},
                {NULL, ""},
                {"<&>", "<&>"}};
    char want[128];

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct log_field field = F_STR("k", rows[i].in);
        const struct log_line line = {{0, 0}, LOG_INFO, "a.c:1", "m", &field, 1};

        snprintf(want, sizeof want, "\"k\":\"%s\"}\n", rows[i].out);
        cr_expect_not_null(strstr(format(log_format_json, &line), want), "row %zu: %s", i,
                           format(log_format_json, &line));
    }
}

/* --- files --- */

struct place {
    char dir[64], path[80];
};

static struct place new_place(void)
{
    struct place p = {.dir = "/tmp/orlop-log-XXXXXX"};

    temp_dir_make(p.dir);
    snprintf(p.path, sizeof p.path, "%s/x.log", p.dir);
    return p;
}

static size_t count_files(const struct place *p, const char *end)
{
    struct dirent *e;
    size_t count = 0;
    DIR *d = opendir(p->dir);

    while ((e = readdir(d)) != NULL)
        count += strlen(e->d_name) >= strlen(end) && strcmp(e->d_name + strlen(e->d_name) - strlen(end), end) == 0 &&
                 e->d_name[0] != '.';
    closedir(d);
    return count;
}

static void remove_place(const struct place *p)
{
    temp_dir_remove(p->dir);
}

static struct log *open_at(const struct place *p, enum log_level level, const char *rotation)
{
    const char *outputs[] = {p->path};
    const struct log_options o = {.level = level, .outputs = outputs, .output_count = 1, .rotation = rotation};
    char report[256];
    struct log *l = NULL;

    cr_assert_eq(log_open(&o, report, sizeof report, &l), OK, "%s", report);
    return l;
}

static size_t count_lines(const char *path, const char *with)
{
    char line[8192];
    size_t count = 0;
    FILE *f = fopen(path, "r");

    cr_assert_not_null(f);
    while (fgets(line, sizeof line, f) != NULL)
        count += strstr(line, with) != NULL;
    fclose(f);
    return count;
}

Test(log, lines_below_the_level_are_dropped)
{
    struct place p = new_place();
    struct log *l = open_at(&p, LOG_WARN, NULL);

    log_info0(log_logger(l), "quiet");
    log_warn(log_logger(l), "loud", F_INT("n", 1));
    log_close(l);
    cr_expect_eq(count_lines(p.path, ""), 1);
    cr_expect_eq(count_lines(p.path, "\"msg\":\"loud\",\"n\":1}"), 1);
    remove_place(&p);
}

Test(log, a_flood_of_one_message_is_sampled_and_others_are_not)
{
    struct timespec began, ended;
    size_t floods;
    struct place p;

    for (bool within = false; !within;) { /* the count is per second of the clock: all of them must be in one */
        struct log *l;
        p = new_place();
        l = open_at(&p, LOG_INFO, NULL);
        clock_gettime(CLOCK_REALTIME, &began);
        for (int i = 0; i < 1000; i++)
            log_info0(log_logger(l), "flood");
        log_info0(log_logger(l), "rare");
        clock_gettime(CLOCK_REALTIME, &ended);
        log_close(l);
        within = began.tv_sec == ended.tv_sec;
        if (!within)
            remove_place(&p);
    }
    floods = count_lines(p.path, "flood");
    cr_expect_eq(floods, 109, "%zu", floods); /* 100, then the 200th, 300th, ... 1000th */
    cr_expect_eq(count_lines(p.path, "rare"), 1);
    remove_place(&p);
}

static void *write_many(void *arg)
{
    struct logger *logger = arg;
    char msg[32];

    for (int i = 0; i < 200; i++) {
        snprintf(msg, sizeof msg, "m%d", i % 50);
        log_info(logger, msg, F_STR("long", "0123456789012345678901234567890123456789"), F_INT("i", i));
    }
    return NULL;
}

Test(log, lines_of_several_threads_do_not_mix)
{
    struct place p = new_place();
    struct log *l = open_at(&p, LOG_INFO, NULL);
    pthread_t threads[4];

    for (size_t i = 0; i < ARRAY_LEN(threads); i++)
        cr_assert_eq(pthread_create(&threads[i], NULL, write_many, log_logger(l)), 0);
    for (size_t i = 0; i < ARRAY_LEN(threads); i++)
        pthread_join(threads[i], NULL);
    log_close(l);
    cr_expect_eq(count_lines(p.path, ""), 800);
    cr_expect_eq(count_lines(p.path, "\"long\":\"0123456789012345678901234567890123456789\",\"i\":"), 800);
    remove_place(&p);
}

static void write_megabytes(struct log *l, int megabytes)
{
    char *text = mem_zalloc(65537), msg[16];

    memset(text, 'x', 65536);
    for (int i = 0; i < megabytes * 16; i++) {
        snprintf(msg, sizeof msg, "m%d", i); /* different, or they would be sampled */
        log_info(log_logger(l), msg, F_STR("t", text));
        log_flush(l, FLUSH_MS);
    }
    mem_free(text);
}

Test(log, a_full_file_is_renamed_and_old_ones_go)
{
    struct place p = new_place();
    struct log *l = open_at(&p, LOG_INFO, "{\"maxsize\": 1, \"maxbackups\": 2}");

    write_megabytes(l, 5);
    log_close(l);
    /* the live one and two */
    cr_expect_eq(count_files(&p, ".log"), 3, "%zu", count_files(&p, ".log"));
    remove_place(&p);
}

Test(log, old_files_are_compressed_when_asked)
{
    struct place p = new_place();
    struct log *l = open_at(&p, LOG_INFO, "{\"maxsize\": 1, \"compress\": true}");

    write_megabytes(l, 2);
    log_close(l);
    cr_expect_geq(count_files(&p, ".log.gz"), 1);
    cr_expect_eq(count_files(&p, ".log"), 1, "%zu", count_files(&p, ".log"));
    remove_place(&p);
}

Test(log, a_file_that_somebody_renamed_is_made_anew)
{
    struct place p = new_place();
    struct stat before, after;
    char old[96];
    struct log *l;

    umask(027);
    snprintf(p.path, sizeof p.path, "%s/a/b/x.log", p.dir); /* missing folders are made */
    snprintf(old, sizeof old, "%s.1", p.path);
    l = open_at(&p, LOG_INFO, NULL);
    log_info0(log_logger(l), "before");
    log_flush(l, FLUSH_MS);
    cr_assert_eq(rename(p.path, old), 0);
    log_info0(log_logger(l), "after");
    log_close(l);
    cr_expect_eq(count_lines(old, "before"), 1u);
    cr_expect_eq(count_lines(old, "after"), 0u);
    cr_expect_eq(count_lines(p.path, "after"), 1u);
    cr_expect(stat(old, &before) == 0 && stat(p.path, &after) == 0 && before.st_mode == after.st_mode);
    cr_expect_eq(after.st_mode & 0777u, 0640u);
    remove_place(&p);
}

struct gated_output {
    pthread_mutex_t gate;
    unsigned long lines, lost;
};

static void write_gated(void *ctx, enum log_level level, const char *line)
{
    struct gated_output *o = ctx;

    pthread_mutex_lock(&o->gate);
    if (level == LOG_ERROR)
        o->lost += strtoul(strrchr(line, ':') + 1, NULL, 10);
    else
        o->lines++;
    pthread_mutex_unlock(&o->gate);
}

static void close_gated(void *ctx)
{
    (void)ctx;
}

Test(log, a_stuck_output_keeps_a_megabyte_of_lines_and_counts_the_rest)
{
    struct gated_output output = {.gate = PTHREAD_MUTEX_INITIALIZER};
    const struct log_options o = {.level = LOG_INFO, .sink = {write_gated, close_gated, &output}};
    char report[64], line[1024] = "";
    struct log *l;

    memset(line, 'x', sizeof line - 1);
    cr_assert_eq(log_open(&o, report, sizeof report, &l), OK);
    pthread_mutex_lock(&output.gate);
    for (int i = 0; i < 3000; i++)
        log_add_formatted(l, LOG_INFO, line);
    log_flush(l, 10);
    pthread_mutex_unlock(&output.gate);
    log_flush(l, FLUSH_MS);
    log_close(l);
    cr_expect(output.lines == 1024 || output.lines == 1025, "%lu", output.lines); /* the output may have taken one */
    cr_expect_eq(output.lines + output.lost, 3000);
}

static const struct {
    const char *outputs[3];
    const char *rotation, *says;
} bad_logs[] = {
    {{"/proc/none/x.log"}, NULL, "open sink \"/proc/none/x.log\""},
    {{""}, NULL, "open sink \"\""},
    {{"stderr"}, "{}", "--log-outputs requires a single file path"},
    {{"/tmp/a", "/tmp/b"}, "{}", "--log-outputs requires a single file path"},
    {{"/tmp/a"}, "x", "improperly formatted log rotation config"},
    {{"/tmp/a"}, "", "improperly formatted log rotation config"},
    {{"/tmp/a"}, "{\"maxsize\": \"a\"}", "invalid log rotation config"},
    {{"/tmp/a"}, "{\"maxsize\": -1}", "invalid log rotation config"},
    {{"/tmp/a"}, "{\"compress\": 1}", "invalid log rotation config"},
};

Test(log, what_cannot_be_opened_is_an_error_with_a_reason)
{
    for (size_t i = 0; i < ARRAY_LEN(bad_logs); i++) {
        size_t count = 0;
        char report[256] = "";
        struct log *l = NULL;
        err_t err;

        while (count < 3 && bad_logs[i].outputs[count] != NULL)
            count++;
        err = log_open(&(struct log_options){.outputs = bad_logs[i].outputs,
                                             .output_count = count,
                                             .rotation = bad_logs[i].rotation},
                       report, sizeof report, &l);
        cr_expect_eq(err, ERR_CONFIG, "row %zu", i);
        cr_expect_null(l);
        cr_expect_not_null(strstr(report, bad_logs[i].says), "row %zu: %s", i, report);
    }
}
