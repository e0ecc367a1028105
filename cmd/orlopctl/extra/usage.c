/* usage -- du: key count and size by prefix. Keys are split at the separator, like paths. */
#include <inttypes.h>
#include <stdio.h>

#include "base/cli/progress.h"
#include "base/json/write.h"
#include "base/mem.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/extra/counters.h"
#include "cmd/orlopctl/past/past.h"
#include "cmd/orlopctl/pieces.h"
#include "cmd/orlopctl/print/print.h"

const char *ctl_usage_prefix(const struct ctl *c, const char *name)
{
    if (c->line.arg_count > 1)
        ctl_fail(CTL_BAD_ARGUMENTS, "%s takes one prefix", name);
    return c->line.arg_count == 1 ? c->line.args[0] : "";
}

struct sum {
    struct bytes group; /* owned */
    uint64_t keys, bytes;
};

/* A prefix is complete at the first key outside it. The open prefixes are therefore nested, and form a stack no
 * deeper than a key has components. */
struct sums {
    struct ctl *c;
    struct progress progress;
    struct sum *open, all;
    size_t count, cap;
};

static void print_sum(const struct ctl *c, const struct sum *sum)
{
    struct arena arena = {0};
    struct buf out = {0};

    if (c->format != CTL_SIMPLE) {
        json_prefix(c, &out, sum->group);
        json_write_uint(&out, "keys", sum->keys);
        json_write_uint(&out, "bytes", sum->bytes);
        json_end_object(&out);
        json_print(&out);
    } else {
        printf("%10" PRIu64 "  %8s  ", sum->keys, print_size(&arena, sum->bytes));
        counters_print_prefix(c, sum->group);
    }
    arena_deinit(&arena);
}

static void close_last(struct sums *s)
{
    struct sum *last = &s->open[--s->count];

    progress_end(&s->progress);
    print_sum(s->c, last);
    mem_free((void *)(uintptr_t)last->group.data);
}

static void add(struct sums *s, struct bytes group, uint64_t keys, uint64_t bytes)
{
    while (s->count > 0 && !bytes_start_with(group, s->open[s->count - 1].group))
        close_last(s);
    if (s->count == 0 || !bytes_eq(group, s->open[s->count - 1].group)) {
        uint8_t *copy = mem_alloc(group.len + 1);

        if (group.len > 0)
            memcpy(copy, group.data, group.len);
        if (s->count == s->cap) {
            s->cap = s->cap == 0 ? 8 : 2 * s->cap;
            s->open = mem_realloc_array(s->open, s->cap, sizeof *s->open);
        }
        s->open[s->count++] = (struct sum){.group = bytes_of(copy, group.len)};
    }
    s->open[s->count - 1].keys += keys;
    s->open[s->count - 1].bytes += bytes;
    s->all.keys += keys;
    s->all.bytes += bytes;
}

/* False: the members' counters cannot answer this. */
static bool add_counters(struct sums *s, struct bytes prefix)
{
    const struct line *l = &s->c->line;
    struct arena arena = {0};
    struct counters all;
    bool known = !line_given(l, "rev") && counters_read(s->c, &arena, &all) && all.others.keys == 0 &&
                 counters_tell(&all, prefix, line_int(l, "depth"), line_text(l, "separator"));

    for (size_t i = 0; known && i < all.count; i++)
        if (all.items[i].keys > 0 && bytes_start_with(all.items[i].prefix, prefix))
            add(s, counters_group(l, all.items[i].prefix, prefix.len), all.items[i].keys, all.items[i].bytes);
    arena_deinit(&arena);
    return known;
}

static void add_every_key(struct sums *s, struct bytes prefix)
{
    struct past past = {.c = s->c, .range = key_range_of_prefix(s->c, prefix), .omits_values = true};
    const struct orlop_kv *kv;
    struct pieces p;
    char count[32];

    past_name_by_flags(&past);
    past_read(&past);
    past.omits_values = !past_is_live(&past); /* the cluster tells no lengths without the values */
    past_open(&past, &p);
    while ((kv = pieces_next(&p)) != NULL) {
        if (s->all.keys % 1024 == 1023) {
            snprintf(count, sizeof count, "%" PRIu64 " keys", s->all.keys);
            progress_show(&s->progress, count, -1);
        }
        add(s, counters_group(&s->c->line, ctl_from(kv->key), prefix.len), 1, kv->key.len + kv->value.len);
    }
    progress_end(&s->progress);
    pieces_close(&p);
    past_close(&past);
}

void ctl_du(struct ctl *c)
{
    struct bytes prefix = bytes_str(ctl_usage_prefix(c, "du"));
    const char *backup_flag = backup_flags_given(&c->line);
    const bool is_at_rest = snapshot_is_given(&c->line, (const char *const[]){"history", NULL}) || backup_flag != NULL;
    struct sums sums = {.c = c,
                        .progress = {.what = is_at_rest ? "counting" : "scanning all keys (no usage counters)"},
                        .all = {.group = BYTES_LIT("total")}};

    if (line_has(&c->line, "history") && backup_flag != NULL)
        ctl_fail(CTL_BAD_ARGUMENTS, "--history estimates the cluster's own history; leave out --%s", backup_flag);
    if (line_has(&c->line, "history")) {
        ctl_du_history(c, prefix);
        return;
    }
    if (is_at_rest || !add_counters(&sums, prefix))
        add_every_key(&sums, prefix);
    while (sums.count > 0)
        close_last(&sums);
    if (c->format == CTL_SIMPLE)
        print_sum(c, &sums.all);
    mem_free(sums.open);
}
