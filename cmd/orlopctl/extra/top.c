/* top -- the writes, reads and size of the busiest prefixes. */
#include "cmd/orlopctl/extra/top.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <termios.h>
#include <unistd.h>

#include "base/cli/terminal.h"
#include "base/json/write.h"
#include "base/mem.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/extra/counters.h"
#include "cmd/orlopctl/http.h"
#include "cmd/orlopctl/print/print.h"
#include "cmd/orlopctl/round.h"

enum { ROWS = 20, FIRST_PAGE_MS = 500 };

size_t top_rows(void)
{
    const size_t rows = terminal_rows(STDOUT_FILENO);

    return rows > 5 && rows != SIZE_MAX ? rows - 4 : ROWS;
}

const char *top_begin(void)
{
    return terminal_draws(STDOUT_FILENO) ? "\033[H\033[2J" : "";
}

/* --- from counters ---------------------------------------------------------------------------- */

struct row {
    struct bytes group;                  /* data NULL: all other prefixes */
    uint64_t keys, bytes, writes, reads; /* the last two count from the previous page */
};

struct look { /* one sample of the counters */
    struct arena arena;
    struct counters all;
    int64_t at_ms;
};

static bool look(struct ctl *c, struct look *l)
{
    struct round round = round_begin(c);
    bool has_counters;

    arena_reset(&l->arena);
    l->at_ms = ctl_now_ms();
    has_counters = counters_read(c, &l->arena, &l->all);
    round_end(c, &round);
    return has_counters;
}

static const struct counter *find(const struct counters *all, struct bytes prefix)
{
    for (size_t i = 0; i < all->count; i++)
        if (bytes_eq(all->items[i].prefix, prefix))
            return &all->items[i];
    return NULL;
}

/* A restarted member counts from 0. */
static uint64_t growth(uint64_t now, uint64_t before)
{
    return now >= before ? now - before : now;
}

static void add(struct row *r, const struct counter *now, const struct counter *before)
{
    r->keys += now->keys;
    r->bytes += now->bytes;
    r->writes += growth(now->writes, before == NULL ? 0 : before->writes);
    r->reads += growth(now->reads, before == NULL ? 0 : before->reads);
}

static int busier(const void *a, const void *b)
{
    const struct row *x = a, *y = b;
    uint64_t calls_x = x->writes + x->reads, calls_y = y->writes + y->reads;

    if (calls_x != calls_y)
        return calls_x < calls_y ? 1 : -1;
    return x->bytes != y->bytes ? (x->bytes < y->bytes ? 1 : -1) : bytes_cmp(x->group, y->group);
}

static void print_row(const struct ctl *c, const struct row *r, double seconds)
{
    struct arena arena = {0};
    struct buf out = {0};

    if (c->format != CTL_SIMPLE) {
        json_prefix(c, &out, r->group);
        json_fraction(&out, "writes_per_second", (double)r->writes / seconds, 1);
        json_fraction(&out, "reads_per_second", (double)r->reads / seconds, 1);
        json_write_uint(&out, "keys", r->keys);
        json_write_uint(&out, "bytes", r->bytes);
        json_end_object(&out);
        json_print(&out);
    } else {
        printf("%10.1f  %10.1f  %10" PRIu64 "  %8s  ", (double)r->writes / seconds, (double)r->reads / seconds, r->keys,
               print_size(&arena, r->bytes));
        counters_print_prefix(c, r->group.data == NULL ? BYTES_LIT("(other prefixes)") : r->group);
    }
    arena_deinit(&arena);
}

/* The prefixes of one group are adjacent. */
static size_t make_rows(const struct ctl *c, struct bytes prefix, const struct look *before, const struct look *now,
                        struct row *rows)
{
    size_t count = 0;

    for (size_t i = 0; i < now->all.count; i++) {
        const struct counter *one = &now->all.items[i];
        struct bytes group = counters_group(&c->line, one->prefix, prefix.len);

        if (one->prefix.len < prefix.len || memcmp(one->prefix.data, prefix.data, prefix.len) != 0)
            continue;
        if (count == 0 || !bytes_eq(rows[count - 1].group, group))
            rows[count++] = (struct row){.group = group};
        add(&rows[count - 1], one, find(&before->all, one->prefix));
    }
    if (prefix.len > 0)
        return count;
    rows[count] = (struct row){0};
    add(&rows[count], &now->all.others, &before->all.others);
    return count + (rows[count].keys + rows[count].writes + rows[count].reads > 0);
}

static void print_page(const struct ctl *c, struct bytes prefix, const struct look *before, const struct look *now)
{
    struct row *rows = mem_alloc((now->all.count + 1) * sizeof *rows), all = {.group = BYTES_LIT("total")};
    double seconds = (double)(now->at_ms - before->at_ms) / 1000;
    size_t count = make_rows(c, prefix, before, now, rows), room = top_rows();

    qsort(rows, count, sizeof *rows, busier);
    for (size_t i = 0; i < count; i++) {
        all.keys += rows[i].keys;
        all.bytes += rows[i].bytes;
        all.writes += rows[i].writes;
        all.reads += rows[i].reads;
    }
    if (c->format == CTL_SIMPLE)
        printf("%s  WRITES/s     READS/s        KEYS     BYTES  PREFIX\n", top_begin());
    for (size_t i = 0; i < count && (i < room || c->format != CTL_SIMPLE); i++)
        print_row(c, &rows[i], seconds);
    if (c->format == CTL_SIMPLE)
        print_row(c, &all, seconds);
    fflush(stdout);
    mem_free(rows);
}

static void top_of_counters(struct ctl *c, struct bytes prefix, struct look *looks, int64_t interval_ms, int64_t left)
{
    /* on a terminal, the first page appears at once */
    int64_t wait_ms = isatty(STDOUT_FILENO) && interval_ms > FIRST_PAGE_MS ? FIRST_PAGE_MS : interval_ms;

    for (size_t i = 1; c->signal == 0; i++) {
        ctl_next(c, c->client, NULL, wait_ms);
        wait_ms = interval_ms;
        if (c->signal != 0)
            break;
        if (!look(c, &looks[i % 2]))
            ctl_fail(CTL_BAD_CONNECTION,
                     "cannot read the usage counters of a member any more; check it with `orlopctl doctor`");
        print_page(c, prefix, &looks[(i + 1) % 2], &looks[i % 2]);
        if (left > 0 && --left == 0)
            break;
    }
}

/* --- the command ------------------------------------------------------------------------------ */

static void restore_terminal(int status, void *before)
{
    (void)status;
    tcsetattr(STDIN_FILENO, TCSANOW, before);
}

/* Keys are read one by one and not echoed until the program exits, which ctl_fail() may do anywhere. */
static void listen_for_q(struct ctl *c)
{
    static struct termios before;
    struct termios keys;

    if (!c->at_terminal || tcgetpgrp(STDIN_FILENO) != getpgrp() || tcgetattr(STDIN_FILENO, &before) != 0)
        return;
    keys = before;
    keys.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
    keys.c_cc[VMIN] = 1;
    on_exit(restore_terminal, &before);
    c->quits_on_q = tcsetattr(STDIN_FILENO, TCSANOW, &keys) == 0;
}

static bool is_by_client(const struct ctl *c, struct bytes prefix)
{
    const char *by = line_text(&c->line, "by");

    if (strcmp(by, "client") != 0 && strcmp(by, "prefix") != 0)
        ctl_fail(CTL_BAD_ARGUMENTS, "--by must be prefix or client");
    if (*by == 'c' && prefix.len > 0)
        ctl_fail(CTL_BAD_ARGUMENTS, "top --by client takes no prefix");
    return *by == 'c';
}

void ctl_top(struct ctl *c)
{
    struct bytes prefix = bytes_str(ctl_usage_prefix(c, "top"));
    int64_t interval_ms = line_ms(&c->line, "interval"), left = line_int(&c->line, "count");
    const int64_t least_depth = line_given(&c->line, "depth") ? line_int(&c->line, "depth") : 1;
    struct look looks[2] = {0};
    bool has_counters;

    if (interval_ms <= 0)
        ctl_fail(CTL_BAD_ARGUMENTS, "--interval must be greater than 0");
    if (!isatty(STDOUT_FILENO) && !line_given(&c->line, "count") && !line_given(&c->line, "interval"))
        left = 1;
    ctl_catch_signals(c);
    if (is_by_client(c, prefix)) {
        http_log_in(c);
        listen_for_q(c);
        top_of_clients(c, interval_ms, left);
        return;
    }
    has_counters =
        look(c, &looks[0]) && counters_tell(&looks[0].all, prefix, least_depth, line_text(&c->line, "separator"));
    listen_for_q(c); /* only now: look() may have asked for a password */
    if (has_counters)
        top_of_counters(c, prefix, looks, interval_ms, left);
    else
        top_of_changes(c, prefix, interval_ms, left);
    arena_deinit(&looks[0].arena);
    arena_deinit(&looks[1].arena);
}
