/* history -- every change of a key that is still known.
 *
 * What a compaction left of the past is the state at its revision; the changes after that are read
 * as a watch reads them. For an earlier time, or on request, the changes in the backup come first. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/json/write.h"
#include "base/os/clock.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/extra/difference.h"
#include "cmd/orlopctl/past/past.h"
#include "cmd/orlopctl/print/print.h"

enum { ASK_MS = 20 }; /* how often the server is asked whether all of the past has come */

/* `previous` is NULL if the key did not exist, or its value is not known. */
static void print_change(const struct ctl *c, const struct orlop_kv *previous, const struct orlop_kv *kv, bool deleted)
{
    Mvccpb__KeyValue m = pair_message(kv);
    Mvccpb__Event event = MVCCPB__EVENT__INIT;
    struct buf out = {0};

    if (c->format == CTL_SIMPLE) {
        size_t before = (size_t)printf("%" PRId64 "\t", kv->mod_revision) < 9 ? 16 : 24; /* with their tabs */

        print_coloured(c, deleted ? REMOVED : ADDED, deleted ? "DELETE" : "PUT");
        putchar('\t');
        print_short(kv->key);
        if (!deleted && previous != NULL && difference_print_fields(previous, kv))
            return;
        if (!deleted) {
            putchar('\t');
            print_value(c, kv, before);
        }
        puts("");
    } else if (c->format == CTL_JSON) {
        json_begin_object(&out, NULL);
        json_write_text(&out, "type", deleted ? "DELETE" : "PUT");
        json_write_name(&out, "kv");
        json_message(&out, &m.base, false);
        json_end_object(&out);
        json_print(&out);
    } else {
        event.type = deleted ? MVCCPB__EVENT__EVENT_TYPE__DELETE : MVCCPB__EVENT__EVENT_TYPE__PUT;
        event.kv = &m;
        json_begin_object(&out, NULL);
        jsonl_event(&out, &event);
        jsonl_print(&out);
    }
}

static int by_mod_revision(const void *left, const void *right)
{
    const struct orlop_kv *a = left, *b = right;

    return (a->mod_revision > b->mod_revision) - (a->mod_revision < b->mod_revision)
               ?: bytes_cmp(ctl_from(a->key), ctl_from(b->key));
}

/* The state at `revision`, as the changes that made it. A member could sort it only as one response. */
static void print_state(struct ctl *c, struct orlop_bytes key, int64_t revision)
{
    struct arena arena = {0};
    struct buf all = {0};
    struct pieces pieces;

    pieces_open(&pieces, orlop_with(ctl_with_range(orlop_get(ctl_client(c), key), &c->line), ORLOP_REVISION, revision));
    for (const struct orlop_kv *next; (next = pieces_next(&pieces)) != NULL;) {
        struct orlop_kv kv = *next;

        kv.key = ctl_bytes(arena_copy(&arena, ctl_from(kv.key)));
        kv.value = ctl_bytes(arena_copy(&arena, ctl_from(kv.value)));
        buf_append(&all, &kv, sizeof kv);
    }
    pieces_close(&pieces);
    if (all.len > 0)
        qsort(all.data, all.len / sizeof(struct orlop_kv), sizeof(struct orlop_kv), by_mod_revision);
    for (size_t at = 0; at < all.len; at += sizeof(struct orlop_kv))
        print_change(c, NULL, (const void *)(all.data + at), false);
    buf_deinit(&all);
    arena_deinit(&arena);
}

/* Prints the changes from revision `from` to `to`. Returns OK, or what was compacted meanwhile. */
static int64_t print_changes(struct ctl *c, struct orlop_bytes key, int64_t from, int64_t to)
{
    struct orlop_request *r =
        orlop_with(ctl_with_range(orlop_watch(ctl_client(c), key), &c->line), ORLOP_PREV_KV, c->format == CTL_SIMPLE);
    struct orlop_stream *s =
        orlop_open(orlop_with(orlop_with(r, ORLOP_REVISION, from), ORLOP_PROGRESS, ASK_MS), NULL, NULL);
    int64_t compacted = 0;

    for (bool more = from <= to; more;) {
        struct orlop_reply *reply = orlop_next(s, -1);
        size_t count;
        const struct orlop_event *events = orlop_events(reply, &count);

        compacted = orlop_number(reply, ORLOP_COMPACT_REVISION);
        if (orlop_code(reply) != ORLOP_OK && compacted == 0)
            ctl_fail(CTL_ERROR, "%s", orlop_text(reply));
        for (size_t i = 0; i < count && events[i].kv.mod_revision <= to; i++)
            print_change(c, events[i].prev.version > 0 ? &events[i].prev : NULL, &events[i].kv,
                         events[i].type == ORLOP_DELETE);
        more = orlop_code(reply) == ORLOP_OK &&
               (count > 0 ? events[count - 1].kv.mod_revision : orlop_number(reply, ORLOP_HEADER_REVISION)) < to;
        orlop_reply_free(reply);
    }
    orlop_close(s);
    return compacted;
}

/* 0: the cluster has all of its history. */
static int64_t compaction_revision(struct ctl *c, struct orlop_bytes key)
{
    struct orlop_request *r = orlop_with(ctl_with_range(orlop_watch(ctl_client(c), key), &c->line), ORLOP_REVISION, 1);
    struct orlop_stream *s = orlop_open(orlop_with(r, ORLOP_PROGRESS, ASK_MS), NULL, NULL);
    struct orlop_reply *reply = orlop_next(s, -1);
    const int64_t compacted = orlop_number(reply, ORLOP_COMPACT_REVISION);

    orlop_reply_free(reply);
    orlop_close(s);
    return compacted;
}

static void print_logged(const struct ctl *c, const Orloputl__Change *change)
{
    const struct orlop_kv previous = results_side(change->before);
    struct orlop_kv kv = results_side(change->after);

    kv.key = ctl_bytes(pb_bytes(change->key));
    kv.mod_revision = change->revision;
    print_change(c, previous.value.len > 0 ? &previous : NULL, &kv, change->after == NULL);
}

/* 0: the cluster has all of its history, or the backup is not its own. */
static int64_t compaction_of(struct ctl *c)
{
    return backup_flags_name_other_data(c) ? 0 : compaction_revision(c, orlop_str(c->line.args[0]));
}

/* Prints the backup's changes from the moment of --rev on, and returns the revision at which they end. */
static int64_t print_backup(struct past *p)
{
    struct ctl *c = p->c;
    const char *time = line_is_moment(line_text(&c->line, "rev")) ? p->time : NULL;
    const int64_t from = p->revision;
    Orloputl__Period period = {.follows_restores = !backup_flags_name_other_data(c), .tells_start = true};
    struct results r;
    int64_t last, end = 0;

    if (time != NULL)
        period.since_unix_ms = *time == '@' ? strtoull(time + 1, NULL, 10) : clock_unix_ms();
    p->revision = compaction_of(c);
    p->time = p->revision == 0 ? "now" : NULL;
    past_choose_log(p);
    past_read_changes(p, (Orloputl__Keys){.prefix = key_range_prefix(c, p->range)}, period, &r);
    last = compaction_of(c) ?: INT64_MAX; /* the cluster gives the rest, which the backup may lack */
    while (results_next(&r) != NULL) {
        const Orloputl__Change *change = r.current->change;

        if (r.current->state != NULL)
            end = r.current->state->revision;
        if (change != NULL && change->revision >= from && change->revision <= last &&
            key_range_contains(p->range, pb_bytes(change->key)))
            print_logged(c, change);
    }
    results_close(&r);
    if (end < p->revision && past_has_own_backup(c))
        ctl_fail(CTL_ERROR,
                 "the changes after revision %" PRId64 " are missing: the backup in %s ends there, and the cluster's "
                 "history begins at revision %" PRId64 ". `orlopctl doctor` says why",
                 end, p->source.place, p->revision);
    return MIN(end, last);
}

void ctl_history(struct ctl *c)
{
    const struct line *l = &c->line;
    struct past past = {.c = c};
    struct orlop_bytes key;
    int64_t from, to, compacted;

    if (c->format != CTL_SIMPLE && c->format != CTL_JSON && c->format != CTL_JSONL)
        print_refuse(c);
    if (l->arg_count == 0)
        ctl_fail(CTL_BAD_ARGUMENTS, "get command needs one argument as key and an optional argument as range_end");
    key = orlop_str(l->args[0]);
    past.range = key_range_of_line(c);
    past_name_by_flags(&past);
    from = past.revision;
    if (past.time != NULL || backup_flags_given(l) != NULL) {
        const int64_t end = print_backup(&past);

        from = MAX(from, end + 1);
        if (backup_flags_name_other_data(c))
            return;
    }
    to = ctl_revision_now(c);
    compacted = print_changes(c, key, from > 0 ? from : 1, to);
    if (compacted == 0)
        return;
    fprintf(stderr, "The history before revision %" PRId64 " has been compacted.\n", compacted);
    print_state(c, key, compacted);
    if (print_changes(c, key, compacted + 1, to) != 0)
        ctl_fail(CTL_ERROR, "the history was compacted while it was read; try again");
}
