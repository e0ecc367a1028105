/* diff -- the changes between two states (past.h) of a prefix or of a Kubernetes namespace. */
#include <inttypes.h>
#include <unistd.h>

#include "base/encoding/printable.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/extra/difference.h"
#include "cmd/orlopctl/extra/routine.h"
#include "cmd/orlopctl/past/past.h"
#include "cmd/orlopctl/past/point.h"
#include "cmd/orlopctl/restore/undo/subject.h"

#define TWO_SNAPSHOTS "To compare two snapshots, write `orlopctl diff --snapshot FIRST --snapshot SECOND`"

struct side {
    struct past past;
    bool is_now;                   /* the running cluster, whatever the flags say about a backup */
    const struct subject *subject; /* of --namespace; or NULL */
    struct pieces all;             /* of the prefix; with a subject, without values if the state is live */
    struct pieces part;            /* of a live state: the namespace's objects of one resource */
    struct key_range part_range;
    bool is_in_part;
    bool has_keys; /* any of the prefix or the subject was seen */
};

/* --- one state -------------------------------------------------------------------------------- */

static const struct orlop_kv *next_covered(void *ctx)
{
    struct side *s = ctx;
    const struct orlop_kv *kv;

    while ((kv = pieces_next(&s->all)) != NULL && s->subject != NULL) {
        const struct object_name name = object_name_of(s->subject->prefix, ctl_from(kv->key));

        if (subject_covers(s->subject, ctl_from(kv->key), &name))
            break;
    }
    s->has_keys |= kv != NULL;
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
    s->past.omits_values = past_is_live(&s->past) && s->subject != NULL;
    past_open(&s->past, &s->all);
    return (struct pieces){.next = s->past.omits_values ? next_live : next_covered, .close = close_all, .ctx = s};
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
    if (!is_moment(text) && access(text, F_OK) == 0)
        ctl_fail(CTL_BAD_ARGUMENTS, "\"%s\" is a file, and neither a revision nor a time. " TWO_SNAPSHOTS, text);
    if (is_number)
        text = ctl_text(c, "%" PRId64, revision); /* a leading zero does not mean octal here */
    else
        s->is_now = strcmp(point_time(c, text), "now") == 0;
    if (!s->is_now)
        past_name(&s->past, text);
}

static size_t count_snapshots(const struct line *l)
{
    const char *const *paths = line_texts(l, "snapshot");
    size_t count = 0;

    for (; paths[count] != NULL; count++)
        if (*paths[count] == '\0')
            ctl_fail(CTL_BAD_ARGUMENTS, "--snapshot is empty");
    return count;
}

/* Returns how many arguments are moments. With one --snapshot, an argument that cannot be a moment is the prefix. */
static size_t count_moments(const struct line *l, size_t snapshots)
{
    const size_t count = snapshots == 0   ? 2
                         : snapshots == 1 ? l->arg_count > 1 || (l->arg_count == 1 && is_moment(l->args[0]))
                                          : 0;

    if (snapshots > 2 || l->arg_count < count || l->arg_count > count + 1)
        ctl_fail(CTL_BAD_ARGUMENTS, "diff takes two revisions or times, and an optional prefix. --snapshot takes the "
                                    "place of the first, and a second --snapshot that of the second");
    if (l->arg_count > count && line_given(l, "namespace"))
        ctl_fail(CTL_BAD_ARGUMENTS, "pass only one of PREFIX and --namespace");
    if (line_given(l, "etcd-prefix") && !line_given(l, "namespace"))
        ctl_fail(CTL_BAD_ARGUMENTS, "--etcd-prefix requires --namespace");
    return count;
}

/* Reading a backup can take minutes. So times are fixed before it, and "now" is taken after it. */
static void read_sides(struct side sides[2], size_t snapshots, size_t moments)
{
    struct ctl *c = sides[0].past.c;

    for (size_t i = 0; i < 2; i++) {
        if (i < snapshots)
            past_name_snapshot(&sides[i].past, line_texts(&c->line, "snapshot")[i]);
        else
            name_side(&sides[i], moments > 0 ? c->line.args[i - snapshots] : "now");
    }
    if (!sides[0].is_now && !sides[1].is_now)
        past_read_both(&sides[0].past, &sides[1].past);
    else if (!sides[0].is_now || !sides[1].is_now)
        past_read(&sides[sides[0].is_now].past);
    for (size_t i = 0; i < 2; i++)
        if (sides[i].is_now)
            sides[i].past.revision = ctl_revision_now(c);
}

static void select_keys(struct side sides[2], struct subject *subject)
{
    struct ctl *c = sides[0].past.c;
    const bool has_namespace = line_given(&c->line, "namespace");

    if (has_namespace)
        *subject = subject_of_flags(c);
    for (struct side *s = sides; s < sides + 2; s++) {
        s->past.range = key_range_of_prefix(c, subject->prefix);
        s->subject = has_namespace ? subject : NULL;
        s->past.contains = has_namespace ? ctl_text(c, "/%s", line_text(&c->line, "namespace")) : NULL;
    }
}

/* Two snapshots are compared without a server. So the cluster's prefix is known only once they have been read. */
static void read_to_find_prefix(struct side sides[2], struct subject *subject)
{
    struct ctl *c = sides[0].past.c;
    struct pieces keys;

    sides[0].past.range = sides[1].past.range = key_range_of_prefix(c, BYTES_LIT("/"));
    read_sides(sides, 2, 0);
    past_open(&sides[1].past, &keys);
    line_set(&c->line, "etcd-prefix", subject_find_prefix(c, keys));
    select_keys(sides, subject);
}

/* Two times of day can be in the reverse order, and an undo needs the revision. */
static void tell_states(const struct side sides[2], size_t moments)
{
    const struct line *l = &sides[0].past.c->line;
    int64_t revision;

    if (moments < 2 || !line_read_int(l->args[0], 10, &revision) || !line_read_int(l->args[1], 10, &revision))
        printable_fprintf(stderr, "Comparing %s with %s.\n", past_text(&sides[0].past), past_text(&sides[1].past));
}

static void print_changes(struct side sides[2], struct bytes prefix)
{
    struct ctl *c = sides[0].past.c;
    const struct orlop_kv *before, *after;
    struct difference d;
    uint64_t hidden = 0;

    difference_open(&d, open_side(&sides[0]), open_side(&sides[1]));
    while (difference_next(&d, &before, &after)) {
        if (routine_hides(c, prefix, before, after))
            hidden++;
        else
            difference_print(c, before, after);
    }
    routine_print_count(hidden);
    difference_close(&d);
}

void ctl_diff(struct ctl *c)
{
    const struct line *l = &c->line;
    const size_t snapshots = count_snapshots(l), moments = count_moments(l, snapshots);
    const char *prefix = l->arg_count > moments ? l->args[moments] : "";
    struct subject subject = {.prefix = bytes_str(prefix)};
    struct side sides[2] = {{.past.c = c}, {.past.c = c}};

    backup_flags_check(c);
    if (snapshots == 2 && line_given(l, "namespace") && !line_given(l, "etcd-prefix")) {
        read_to_find_prefix(sides, &subject);
    } else {
        select_keys(sides, &subject);
        read_sides(sides, snapshots, moments);
    }
    tell_states(sides, moments);
    print_changes(sides, subject.prefix);
    past_close(&sides[0].past);
    past_close(&sides[1].past);
    if (sides[0].has_keys || sides[1].has_keys)
        return;
    if (line_given(l, "namespace"))
        ctl_fail(CTL_ERROR, "neither state has the %s; check its name with `kubectl get namespaces`", subject.text);
    if (*prefix != '\0')
        ctl_fail(CTL_ERROR, "neither state has a key that begins with \"%s\"; check the prefix with `orlopctl ls`%s",
                 prefix, snapshots == 1 ? ". " TWO_SNAPSHOTS : "");
}
