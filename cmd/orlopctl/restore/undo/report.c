/* The plan as a diff. A write is printed as `diff` would show it afterwards, and any other line begins with its fate:
 *
 *   + KEY    ~ KEY    - KEY    is created, overwritten or deleted
 *   = stays KEY: why           differs, but the command does not ask to change it
 *   ! left out KEY: why        would break a rule
 *
 * JSON has one line for each, in the form of `diff`, with the members "fate" and "note". */
#include <inttypes.h>

#include "base/os/shell.h"
#include "cmd/orlopctl/extra/difference.h"
#include "cmd/orlopctl/print/object_view.h"
#include "cmd/orlopctl/print/print.h"
#include "cmd/orlopctl/restore/undo/plan.h"

#define TEXT(b) (int)(b).len, (const char *)(b).data

static const char *const fate_names[] = {[FATE_WRITE] = "write", [FATE_STAYS] = "stays", [FATE_BLOCKED] = "left out"};

/* --- the command for the old content ---------------------------------------------------------- */

static void append_typed_flags(struct ctl *c, struct buf *out)
{
    static const char *const flags[] = {"endpoints",      "cluster-name",   "root",
                                        "cacert",         "cert",           "key",
                                        "snapshot",       "backup-target",  "backup-key-file",
                                        "backup-history", "cluster",        "backup-s3-instance-role",
                                        "bucket-as-of",   "allow-diverged", "allow-unencrypted"};

    for (size_t i = 0; i < ARRAY_LEN(flags); i++)
        if (line_typed(&c->line, flags[i]))
            buf_printf(out, " --%s=%s", flags[i], shell_word(&c->arena, line_text(&c->line, flags[i])));
}

/* With a revision, `get` reads the backup only if a flag selects it. */
const char *plan_old_content(struct plan *p, const struct plan_object *o)
{
    const struct past *past = p->past;
    const char *key = ctl_text(p->c, "%.*s", TEXT(o->key));
    struct buf out = {0};

    buf_printf(&out, "orlopctl get %s -w object", shell_word(&p->c->arena, key));
    if (past->time != NULL)
        buf_printf(&out, " --rev=%s", shell_word(&p->c->arena, past->time));
    else if (!past->is_snapshot)
        buf_printf(&out, " --rev=%" PRId64, o->is_forerunner ? o->then.mod_revision - 1 : past->revision);
    append_typed_flags(p->c, &out);
    if (!past_is_live(past) && !past->is_snapshot && past->time == NULL && backup_flags_given(&p->c->line) == NULL) {
        p->cluster = p->cluster ?: past->source.facts.cluster ?: ctl_text(p->c, "%" PRIx64, past_cluster_id(p->c));
        buf_printf(&out, " --cluster=%s", p->cluster);
    }
    return arena_take_text(&p->c->arena, &out);
}

/* --- lines ------------------------------------------------------------------------------------ */

void plan_list_key(struct ctl *c, const struct orlop_kv *now, const struct orlop_kv *then)
{
    difference_print_fated(c, now, then, (struct difference_fate){.name = fate_names[FATE_WRITE]});
}

/* NULL: the key is missing in that version. */
static const struct orlop_kv *pair_of(struct plan *p, const struct plan_object *o, const struct plan_version *v)
{
    struct orlop_kv *kv = arena_alloc(&p->scratch, sizeof *kv);

    *kv = (struct orlop_kv){.key = ctl_bytes(o->key),
                            .value = ctl_bytes(v == &o->then ? plan_new_value(p, o) : plan_read(p, v)),
                            .create_revision = v->create_revision,
                            .mod_revision = v->mod_revision,
                            .version = v->version,
                            .lease = v->lease};
    return v->exists ? kv : NULL;
}

/* It is added here, so that such an object does not count as one that needs attention. */
static const char *note_of(const struct plan_object *o)
{
    if (o->note != NULL || o->action == ACTION_DELETE ||
        (o->then.meta.readable && (!o->now.exists || o->now.meta.readable)))
        return o->note;
    return "it is encrypted or cannot be decoded, so it is written as it was, without a check of its owners";
}

/* The fields are those that the write would change. */
static void print_unwritten(struct plan *p, const struct plan_object *o)
{
    struct buf fields = {0};

    printf("%c %s ", o->fate == FATE_STAYS ? '=' : '!', fate_names[o->fate]);
    print_short(ctl_bytes(o->key));
    printf(": %s", printable_text(&p->scratch, bytes_str(o->note)));
    if (!o->merges || !object_view_change(&fields, (struct object_change){o->key, plan_read(p, &o->now),
                                                                          plan_new_value(p, o), .is_plan = true}))
        buf_append_byte(&fields, '\n');
    fwrite(fields.data, 1, fields.len, stdout);
    buf_deinit(&fields);
}

static void print_line(struct plan *p, const struct plan_object *o)
{
    const char *note = note_of(o);

    if (p->c->format != CTL_SIMPLE || o->fate == FATE_WRITE) {
        difference_print_fated(p->c, pair_of(p, o, &o->now), pair_of(p, o, &o->then),
                               (struct difference_fate){fate_names[o->fate], note});
        if (p->c->format == CTL_SIMPLE && note != NULL)
            printf("    note: %s\n", printable_text(&p->scratch, bytes_str(note)));
    } else {
        print_unwritten(p, o);
    }
    arena_reset(&p->scratch);
}

uint64_t plan_list(struct plan *p, uint64_t *room)
{
    uint64_t unlisted = 0;

    PLAN_EACH(o, p) {
        if (o->fate == FATE_WRITE && (*room > 0 || o->note != NULL))
            print_line(p, o);
        else
            unlisted += o->fate == FATE_WRITE;
        *room -= o->fate == FATE_WRITE && *room > 0;
    }
    PLAN_EACH(o, p) {
        if (o->fate == FATE_SKIPPED && !o->then.meta.readable && !o->expired && object_is(&o->name, "pods"))
            fprintf(stderr, "This pod is encrypted, and returns only if it had a controller: %s\n",
                    print_key(p->c, o->key));
        if (o->fate == FATE_STAYS)
            print_line(p, o);
    }
    PLAN_EACH(o, p)
        if (o->fate == FATE_BLOCKED)
            print_line(p, o);
    fflush(stdout);
    return unlisted;
}

void plan_list_problems(struct plan *p)
{
    PLAN_EACH(o, p)
        if (o->fate == FATE_BLOCKED || (o->fate == FATE_WRITE && o->note != NULL))
            print_line(p, o);
    fflush(stdout);
}
