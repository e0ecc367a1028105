#include "cmd/orlopctl/extra/difference.h"

#include <stdio.h>
#include <unistd.h>

#include "base/cli/terminal.h"
#include "base/cli/width.h"
#include "base/json/write.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/objects/field_changes.h"
#include "cmd/orlopctl/objects/kubernetes.h"
#include "cmd/orlopctl/print/object_view.h"
#include "cmd/orlopctl/print/print.h"
#include "cmd/orlopctl/print/view.h"

enum {
    SHARED_SHOWN = 8,    /* bytes of the common prefix that are shown before the first difference */
    TITLE_COLUMNS = 160, /* a title is cut only beyond these, because both its beginning and its end matter */
};

void difference_open(struct difference *d, struct pieces before, struct pieces after)
{
    *d = (struct difference){.before = before, .after = after, .used_a = true, .used_b = true};
}

bool difference_next(struct difference *d, const struct orlop_kv **before, const struct orlop_kv **after)
{
    for (;;) {
        int order;

        if (d->used_a)
            d->a = pieces_next(&d->before);
        if (d->used_b)
            d->b = pieces_next(&d->after);
        if (d->a == NULL && d->b == NULL)
            return false;
        order = d->a == NULL ? 1 : d->b == NULL ? -1 : bytes_cmp(ctl_from(d->a->key), ctl_from(d->b->key));
        d->used_a = order <= 0 && d->a != NULL;
        d->used_b = order >= 0 && d->b != NULL;
        /* A backup may be of another history, in which that revision was another write. */
        if (order == 0 && d->a->mod_revision == d->b->mod_revision && d->a->lease == d->b->lease &&
            bytes_eq(ctl_from(d->a->value), ctl_from(d->b->value)))
            continue;
        *before = d->used_a ? d->a : NULL;
        *after = d->used_b ? d->b : NULL;
        return true;
    }
}

void difference_close(struct difference *d)
{
    pieces_close(&d->before);
    pieces_close(&d->after);
}

/* --- printing --------------------------------------------------------------------------------- */

void print_coloured(const struct ctl *c, enum mark mark, const char *text)
{
    static const char *const colours[] = {"\033[32m", "\033[31m", "\033[33m"};

    if (c->at_terminal && terminal_has_colours(STDOUT_FILENO))
        printf("%s%s\033[0m", colours[mark], text);
    else
        fputs(text, stdout);
}

static void append_line(struct buf *out, struct bytes b)
{
    if (kubernetes_is_object(b))
        kubernetes_title(out, b);
    else
        print_quote_if_needed(out, b);
}

/* Returns whether it has appended a title in place of the value. */
static bool append_value(struct buf *out, const struct orlop_kv *kv)
{
    if (object_view_title(out, ctl_from(kv->key), ctl_from(kv->value)))
        return true;
    append_line(out, ctl_from(kv->value));
    return false;
}

void print_short(struct orlop_bytes b)
{
    struct buf out = {0};

    append_line(&out, ctl_from(b));
    fwrite(out.data, 1, out.len, stdout);
    buf_deinit(&out);
}

/* The columns left after this many, the key and a tab; SIZE_MAX without a terminal's width. */
static size_t room_behind(const struct ctl *c, size_t used, struct orlop_bytes key)
{
    const size_t columns = c->at_terminal ? terminal_columns(STDOUT_FILENO) : SIZE_MAX;

    if (columns == SIZE_MAX)
        return SIZE_MAX;
    used = ((used + width_of(ctl_from(key))) / 8 + 1) * 8;
    return columns > used ? columns - used : 0;
}

static void print_fitting(struct bytes line, size_t room, size_t bytes)
{
    struct buf out = {0};

    if (room != SIZE_MAX && width_of(line) > room) {
        view_cut(&out, line, room, bytes);
        line = buf_bytes(&out);
    }
    if (line.len > 0)
        fwrite(line.data, 1, line.len, stdout);
    buf_deinit(&out);
}

void print_value(const struct ctl *c, const struct orlop_kv *kv, size_t used)
{
    struct buf line = {0};

    append_value(&line, kv);
    print_fitting(buf_bytes(&line), room_behind(c, used, kv->key), kv->value.len);
    buf_deinit(&line);
}

/* Fits both values into `room`. Their common prefix is cut if it would hide the difference. */
static void print_both(const struct orlop_kv *before, const struct orlop_kv *after, size_t room)
{
    struct buf a = {0}, b = {0};
    size_t same = 0, each = room == SIZE_MAX ? room : room / 2 - (room > 8 ? 4 : 0);
    const bool is_title_a = append_value(&a, before), is_title_b = append_value(&b, after);

    field_changes_reveal(&a);
    field_changes_reveal(&b);
    if (is_title_a && is_title_b && each < TITLE_COLUMNS)
        each = TITLE_COLUMNS;
    while (room != SIZE_MAX && same < a.len && same < b.len && a.data[same] == b.data[same])
        same++;
    if ((same == a.len && same == b.len) || width_of(bytes_of(a.data, same)) < each / 2)
        same = 0;
    same -= same < SHARED_SHOWN ? same : SHARED_SHOWN;
    while (same > 0 && a.data[same] >> 6 == 2) /* not inside a character */
        same--;
    fputs(same > 0 ? "…" : "", stdout);
    print_fitting(bytes_of(a.data + same, a.len - same), each, before->value.len);
    fputs(same > 0 ? " -> …" : " -> ", stdout);
    print_fitting(bytes_of(b.data + same, b.len - same), each, after->value.len);
    buf_deinit(&a);
    buf_deinit(&b);
}

static void append_side(const struct ctl *c, struct buf *out, const char *name, const struct orlop_kv *kv)
{
    Mvccpb__KeyValue m;

    if (kv == NULL)
        return;
    m = pair_message(kv);
    json_write_name(out, name);
    if (c->format == CTL_JSON) {
        json_message(out, &m.base, false);
        return;
    }
    json_begin_object(out, NULL);
    jsonl_kv(out, &m, true);
    json_end_object(out);
}

static struct object_change change_of(const struct orlop_kv *before, const struct orlop_kv *after)
{
    return (struct object_change){ctl_from(after->key), ctl_from(before->value), ctl_from(after->value),
                                  .is_undone = before->mod_revision > after->mod_revision};
}

static bool print_fields(struct object_change change)
{
    struct buf out = {0};

    if (!object_view_change(&out, change))
        return false;
    fwrite(out.data, 1, out.len, stdout);
    buf_deinit(&out);
    return true;
}

bool difference_print_fields(const struct orlop_kv *before, const struct orlop_kv *after)
{
    return print_fields(change_of(before, after));
}

/* One line would show only the first change of a long text. */
static struct object_change change_with_text(const struct orlop_kv *before, const struct orlop_kv *after, bool is_plan)
{
    struct object_change change = change_of(before, after);

    change.is_plan = is_plan;
    change.compares_text = before->value.len > FIELD_VALUE_BYTES_MAX && after->value.len > FIELD_VALUE_BYTES_MAX;
    return change;
}

static void print_change(const struct ctl *c, const struct orlop_kv *before, const struct orlop_kv *after, bool is_plan,
                         const struct difference_fate *fate)
{
    static const char *const signs[] = {"+ ", "- ", "~ "}, *const names[] = {"added", "removed", "changed"};
    enum mark mark = before == NULL ? ADDED : after == NULL ? REMOVED : CHANGED;
    struct orlop_bytes key;
    struct buf out = {0};

    if (c->format != CTL_SIMPLE) {
        json_begin_object(&out, NULL);
        jsonl_text(&out, "type", names[mark]);
        if (fate != NULL)
            jsonl_text(&out, "fate", fate->name);
        if (fate != NULL && fate->note != NULL)
            jsonl_text(&out, "note", fate->note);
        append_side(c, &out, "before", before);
        append_side(c, &out, "after", after);
        if (mark == CHANGED && c->format == CTL_JSONL)
            object_view_change_json(&out, change_with_text(before, after, is_plan));
        jsonl_print(&out);
        return;
    }
    print_coloured(c, mark, signs[mark]);
    key = mark == REMOVED ? before->key : after->key;
    print_short(key);
    if (mark == CHANGED && print_fields(change_with_text(before, after, is_plan)))
        return;
    putchar('\t');
    if (mark == CHANGED)
        print_both(before, after, room_behind(c, 2, key));
    else
        print_value(c, mark == REMOVED ? before : after, 2);
    puts("");
}

void difference_print(const struct ctl *c, const struct orlop_kv *before, const struct orlop_kv *after)
{
    print_change(c, before, after, false, NULL);
}

void difference_print_planned(const struct ctl *c, const struct orlop_kv *before, const struct orlop_kv *after)
{
    print_change(c, before, after, true, NULL);
}

void difference_print_fated(const struct ctl *c, const struct orlop_kv *before, const struct orlop_kv *after,
                            struct difference_fate fate)
{
    print_change(c, before, after, true, &fate);
}
