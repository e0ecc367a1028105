/* diff -- the changes between two states (past.h) of a prefix or of a Kubernetes namespace. */
#include <inttypes.h>

#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/extra/difference.h"
#include "cmd/orlopctl/extra/routine.h"
#include "cmd/orlopctl/past/past.h"
#include "cmd/orlopctl/past/point.h"
#include "cmd/orlopctl/restore/undo/subject.h"

struct side {
    struct past past;
    bool is_now;                   /* the running cluster, whatever the flags say about a backup */
    const struct subject *subject; /* of --namespace; or NULL */
    struct pieces all;             /* with that: the cluster's keys; without values if the state is live */
    struct pieces part;            /* of a live state: the namespace's objects of one resource */
    struct key_range part_range;
    bool is_in_part;
    bool has_subject; /* any key of it was seen */
};

/* --- one namespace ---------------------------------------------------------------------------- */

static const struct orlop_kv *next_covered(void *ctx)
{
    struct side *s = ctx;
    const struct orlop_kv *kv;

    while ((kv = pieces_next(&s->all)) != NULL) {
        const struct object_name name = object_name_of(s->subject->prefix, ctl_from(kv->key));

        if (subject_covers(s->subject, ctl_from(kv->key), &name))
            break;
    }
    s->has_subject |= kv != NULL;
    return kv;
}

/* `first` is the namespace's own key, or the first that it has of a resource. */
static void open_part(struct side *s, struct bytes first)
{
    struct past part = s->past;
    const size_t name_len = object_name_of(s->subject->prefix, first).name.len;

    if (bytes_eq(first, s->subject->key))
        part.range = (struct key_range){s->subject->key, bytes_of(s->subject->key.data, first.len + 1)};
    else
        part.range =
            key_range_of_prefix(part.c, arena_copy(&part.c->arena, bytes_of(first.data, first.len - name_len)));
    part.omits_values = false;
    past_open(&part, &s->part);
    s->part_range = part.range;
    s->is_in_part = true;
}

/* The cluster sends no value of another namespace. */
static const struct orlop_kv *next_live(void *ctx)
{
    struct side *s = ctx;
    const struct orlop_kv *kv;

    for (;;) {
        if (s->is_in_part && (kv = pieces_next(&s->part)) != NULL)
            return kv;
        if (s->is_in_part)
            pieces_close(&s->part);
        s->is_in_part = false;
        do
            kv = next_covered(s);
        while (kv != NULL && bytes_cmp(ctl_from(kv->key), s->part_range.end) < 0);
        if (kv == NULL)
            return NULL;
        open_part(s, ctl_from(kv->key));
    }
}

static void close_all(void *ctx)
{
    pieces_close(&((struct side *)ctx)->all);
}

static struct pieces open_side(struct side *s)
{
    const bool is_live = past_is_live(&s->past);

    s->past.omits_values = is_live && s->subject != NULL;
    past_open(&s->past, &s->all);
    if (s->subject == NULL)
        return s->all;
    return (struct pieces){.next = is_live ? next_live : next_covered, .close = close_all, .ctx = s};
}

/* --- the command ------------------------------------------------------------------------------ */

static bool is_moment(const char *text)
{
    int64_t revision;

    return line_read_int(text, 10, &revision) ? revision > 0 : line_is_moment(text);
}

static void name_side(struct side *s, const char *text)
{
    struct ctl *c = s->past.c;
    int64_t revision;
    const bool is_number = line_read_int(text, 10, &revision);

    if (is_number && revision <= 0)
        ctl_fail(CTL_BAD_ARGUMENTS, "\"%s\" is neither a revision nor a time such as 10m or 14:30", text);
    if (is_number)
        text = ctl_text(c, "%" PRId64, revision); /* a leading zero does not mean octal here */
    else
        s->is_now = strcmp(point_time(c, text), "now") == 0;
    if (!s->is_now)
        past_name(&s->past, text);
}

/* Returns how many arguments are moments. With --snapshot, one that cannot be a moment is the prefix. */
static size_t count_moments(const struct line *l)
{
    const size_t count =
        line_given(l, "snapshot") ? l->arg_count > 1 || (l->arg_count == 1 && is_moment(l->args[0])) : 2;

    if (l->arg_count < count || l->arg_count > count + 1)
        ctl_fail(CTL_BAD_ARGUMENTS, "diff takes two revisions or times, and an optional prefix. --snapshot takes the "
                                    "place of the first");
    if (l->arg_count > count && line_given(l, "namespace"))
        ctl_fail(CTL_BAD_ARGUMENTS, "pass only one of PREFIX and --namespace");
    if (line_given(l, "etcd-prefix") && !line_given(l, "namespace"))
        ctl_fail(CTL_BAD_ARGUMENTS, "--etcd-prefix requires --namespace");
    return count;
}

/* Reading a backup can take minutes. So times are fixed before it, and "now" is taken after it. */
static void read_sides(struct side sides[2], size_t moments)
{
    struct ctl *c = sides[0].past.c;

    if (line_given(&c->line, "snapshot"))
        sides[0].past.is_snapshot = sides[0].past.only_reads = true;
    else
        name_side(&sides[0], c->line.args[0]);
    name_side(&sides[1], moments > 0 ? c->line.args[moments - 1] : "now");
    if (!sides[0].is_now && !sides[1].is_now)
        past_read_both(&sides[0].past, &sides[1].past);
    else if (!sides[0].is_now || !sides[1].is_now)
        past_read(&sides[sides[0].is_now].past);
    for (size_t i = 0; i < 2; i++)
        if (sides[i].is_now)
            sides[i].past.revision = ctl_revision_now(c);
}

void ctl_diff(struct ctl *c)
{
    const struct line *l = &c->line;
    const size_t moments = count_moments(l);
    struct subject subject = {.prefix = bytes_str(l->arg_count > moments ? l->args[moments] : "")};
    struct side sides[2] = {{.past.c = c}};
    const struct orlop_kv *before, *after;
    struct difference d;
    uint64_t hidden = 0;

    backup_flags_check(c);
    if (line_given(l, "namespace")) {
        subject = subject_of_flags(c);
        sides[0].subject = &subject;
        sides[0].past.contains = ctl_text(c, "/%s", line_text(l, "namespace"));
    }
    sides[0].past.range = key_range_of_prefix(c, subject.prefix);
    sides[1] = sides[0];
    read_sides(sides, moments);
    difference_open(&d, open_side(&sides[0]), open_side(&sides[1]));
    while (difference_next(&d, &before, &after)) {
        if (routine_hides(c, subject.prefix, before, after))
            hidden++;
        else
            difference_print(c, before, after);
    }
    routine_print_count(hidden);
    difference_close(&d);
    past_close(&sides[0].past);
    past_close(&sides[1].past);
    if (line_given(l, "namespace") && !sides[0].has_subject && !sides[1].has_subject)
        ctl_fail(CTL_ERROR, "neither state has the %s; check its name with `kubectl get namespaces`", subject.text);
}
