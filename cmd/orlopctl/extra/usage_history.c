/* du --history: the estimate of churn.h, and how much of the database it leaves unexplained. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/json/write.h"
#include "base/min.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/extra/churn.h"
#include "cmd/orlopctl/fail.h"
#include "cmd/orlopctl/print/print.h"

struct balance {
    uint64_t used_bytes, unexplained_bytes;
    uint64_t free_bytes; /* within etcd's file */
};

static struct balance read_balance(struct ctl *c, const struct churn *churn)
{
    const Etcdserverpb__StatusResponse *status =
        ctl_call(c, orlop_status(ctl_client(c)), &etcdserverpb__status_response__descriptor);
    const uint64_t used = (uint64_t)(status->dbsizeinuse > 0 ? status->dbsizeinuse : status->dbsize);

    return (struct balance){.used_bytes = used,
                            .unexplained_bytes = sub_or_zero(used, churn->live_bytes + churn->all.bytes),
                            .free_bytes = sub_or_zero((uint64_t)status->dbsize, used)};
}

static int by_size(const void *a, const void *b)
{
    const struct counter *x = a, *y = b;

    return x->bytes == y->bytes ? bytes_cmp(x->prefix, y->prefix) : x->bytes > y->bytes ? -1 : 1;
}

/* --- for programs --- */

static void print_json_rows(const struct ctl *c, const char *name, const struct counter *rows, size_t count)
{
    for (const struct counter *row = rows; row < rows + count; row++) {
        struct buf out = {0};

        json_begin_object(&out, NULL);
        if (c->format == CTL_JSONL)
            jsonl_bytes(&out, name, row->prefix);
        else
            json_write_base64(&out, name, row->prefix);
        json_write_uint(&out, "versions", row->keys);
        json_write_uint(&out, "bytes", row->bytes);
        json_end_object(&out);
        json_print(&out);
    }
}

static void print_json(const struct ctl *c, const struct churn *churn, struct balance b)
{
    struct buf out = {0};

    print_json_rows(c, "prefix", churn->groups.items, churn->groups.count);
    print_json_rows(c, "key", churn->keys, churn->key_count);
    json_begin_object(&out, NULL);
    json_write_int(&out, "since_revision", churn->compact_revision);
    json_write_uint(&out, "used_bytes", b.used_bytes);
    json_write_uint(&out, "history_bytes", churn->all.bytes);
    json_write_uint(&out, "live_bytes", churn->live_bytes);
    json_write_uint(&out, "unexplained_bytes", b.unexplained_bytes);
    json_write_uint(&out, "free_bytes", b.free_bytes);
    json_end_object(&out);
    json_print(&out);
}

/* --- for people --- */

static void print_list(struct ctl *c, const char *title, const struct counter *rows, size_t count)
{
    if (count == 0)
        return;
    printf("%10s  %8s  %s\n", "VERSIONS", "SIZE", title);
    for (const struct counter *row = rows; row < rows + count; row++) {
        printf("%10" PRIu64 "  %8s  ", row->keys, print_size(&c->arena, row->bytes));
        counters_print_prefix(c, row->prefix);
    }
    putchar('\n');
}

static void print_part(struct ctl *c, uint64_t bytes, const char *what)
{
    printf("%10s  %s\n", print_size(&c->arena, bytes), what);
}

static void print_simple(struct ctl *c, const struct churn *churn, struct balance b, bool has_prefix)
{
    print_list(c, "PREFIX", churn->groups.items, churn->groups.count);
    print_list(c, "KEY", churn->keys, churn->key_count);
    printf("The database uses %s:\n", print_size(&c->arena, b.used_bytes));
    print_part(c, churn->all.bytes,
               ctl_text(c, "old versions since revision %" PRId64 " (estimate)", churn->compact_revision));
    print_part(c, churn->live_bytes, "current keys and values");
    print_part(c, b.unexplained_bytes,
               has_prefix ? "unexplained: other prefixes, deleted or shrunken keys, and overhead"
                          : "unexplained: deleted or shrunken keys, and overhead");
    if (churn->all.bytes + churn->live_bytes > b.used_bytes)
        puts("The estimate is too high: old versions were smaller, or were just compacted.");
    if (b.free_bytes > 0)
        printf("Its file has another %s of free pages.\n", print_size(&c->arena, b.free_bytes));
}

void ctl_du_history(struct ctl *c, struct bytes prefix)
{
    const int64_t depth = line_int(&c->line, "depth");
    struct progress progress = {.what = "reading the current keys"};
    const struct churn_options o = {.prefix = prefix,
                                    .separator = bytes_str(line_text(&c->line, "separator")),
                                    .depth = depth < 0 ? 0 : (unsigned)depth,
                                    .progress = &progress};
    struct churn churn;
    const char *why;

    if (line_given(&c->line, "rev"))
        ctl_fail(CTL_BAD_ARGUMENTS, "--history covers all revisions since the last compaction; leave out --rev");
    why = churn_scan(c, &o, &churn);
    progress_end(&progress);
    if (why != NULL)
        ctl_fail(CTL_ERROR, "cannot estimate the history: %s", ctl_note_error(why));
    qsort(churn.groups.items, churn.groups.count, sizeof *churn.groups.items, by_size);
    if (c->format == CTL_SIMPLE)
        print_simple(c, &churn, read_balance(c, &churn), prefix.len > 0);
    else
        print_json(c, &churn, read_balance(c, &churn));
}
