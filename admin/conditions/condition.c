#include "admin/conditions/condition.h"

#include <assert.h>
#include <ctype.h>

#include "admin/conditions/catalogue.h"
#include "base/buf.h"
#include "base/encoding/text.h"
#include "base/os/shell.h"

struct writer {
    struct arena *arena;
    const struct condition_facts *facts;
    const struct installation *where;
    struct buf out;
    const char *command; /* the template of the command that is being written; NULL: none is */
    const char *operand; /* of that command, if it must follow "--" at the end; or NULL */
};

const char *condition_code(const struct condition *c)
{
    return catalogue_entry(c->id)->code;
}

enum condition_level condition_level(const struct condition *c)
{
    return c->level == LEVEL_USUAL ? catalogue_entry(c->id)->level : c->level;
}

const char *condition_level_name(enum condition_level level)
{
    static const char *const names[] = {[LEVEL_NOTE] = "note",
                                        [LEVEL_GOOD] = "good",
                                        [LEVEL_UNKNOWN] = "unknown",
                                        [LEVEL_WARN] = "warn",
                                        [LEVEL_BAD] = "bad"};

    assert(level != LEVEL_USUAL);
    return names[level];
}

/* --- templates -------------------------------------------------------------------------------- */

static bool is_known(const char *fact)
{
    return fact != NULL && *fact != '\0';
}

static const char *fact_of(const struct condition_facts *facts, struct bytes wanted)
{
#define X(name)                                                                                                        \
    if (bytes_eq(wanted, BYTES_LIT(#name)))                                                                            \
        return facts->name;
    CONDITION_FACTS(X)
#undef X
    assert(false); /* the template names neither a fact nor a phrase */
    return NULL;
}

/* `at` is the opening brace. */
static struct bytes name_at(const char *at)
{
    return bytes_of(at + 1, strcspn(at + 1, "}"));
}

static bool knows_facts_of_part(const struct writer *w, const char *part)
{
    for (const char *at = part; *at != ']'; at++)
        if (*at == '{' && !is_known(fact_of(w->facts, name_at(at))))
            return false;
    return true;
}

/* Whether the next word of the command is an argument of our own tools, and not the value of a flag. */
static bool expects_operand(const struct writer *w)
{
    const uint8_t *const text = w->out.data;

    if (w->command == NULL || text_after(w->command, "orlop") == NULL || text[w->out.len - 1] != ' ')
        return false;
    return ((const uint8_t *)memrchr(text, ' ', w->out.len - 1) ?: text)[1] != '-';
}

static void write_value(struct writer *w, struct bytes name, const char *value)
{
    if (is_known(value) && *value == '-' && expects_operand(w)) {
        w->operand = value;
        w->out.len--; /* the space before it */
        return;
    }
    if (is_known(value))
        buf_append_str(&w->out, w->command == NULL ? value : shell_word(w->arena, value));
    else
        for (size_t i = 0; i < name.len; i++)
            buf_append_byte(&w->out, (uint8_t)toupper(name.data[i]));
}

static void write_kubectl(struct writer *w)
{
    buf_append_str(&w->out, "kubectl -n ");
    write_value(w, BYTES_LIT("namespace"), w->where->place);
    buf_append_byte(&w->out, ' ');
}

/* Returns the part of the command that is left to write. */
static const char *begin_command(struct writer *w, const char *command)
{
    w->command = command;
    buf_append_byte(&w->out, '`');
    if (w->where->kind != INSTALLED_BY_CHART)
        return command;
    if (text_after(command, "kubectl ") != NULL) {
        write_kubectl(w);
        return text_after(command, "kubectl ");
    }
    if (text_after(command, "orlopctl ") != NULL || text_after(command, "orloputl ") != NULL) {
        write_kubectl(w);
        buf_append_str(&w->out, "exec ");
        write_value(w, BYTES_LIT("pod"), w->where->pod);
        buf_append_str(&w->out, " -- ");
    }
    return command;
}

static void end_command(struct writer *w)
{
    if (w->where->kind == INSTALLED_EMBEDDED && text_after(w->command, "orlopctl ") != NULL) {
        buf_append_str(&w->out, " --endpoints ");
        write_value(w, BYTES_LIT("data-dir"), w->where->place);
    }
    if (w->operand != NULL)
        buf_printf(&w->out, " %s", shell_operand(w->arena, w->operand));
    buf_append_byte(&w->out, '`');
    w->command = w->operand = NULL;
}

/* Writes the first character, fact or mark of a template without phrases, and returns the rest. */
static const char *write_next(struct writer *w, const char *at)
{
    switch (*at) {
    case '{':
        write_value(w, name_at(at), fact_of(w->facts, name_at(at)));
        return strchr(at, '}') + 1;
    case '[':
        return knows_facts_of_part(w, at) ? at + 1 : strchr(at, ']');
    case ']':
        return at + 1;
    case '`':
        if (w->command == NULL)
            return begin_command(w, at + 1);
        end_command(w);
        return at + 1;
    default:
        buf_append_byte(&w->out, (uint8_t)*at);
        return at + 1;
    }
}

static void write_flag(struct buf *out, struct bytes flag, enum installation_kind kind)
{
    if (kind != INSTALLED_BY_INIT) {
        buf_append_bytes(out, flag);
        return;
    }
    buf_append_str(out, "ETCD_");
    for (size_t i = strlen("--"); i < flag.len; i++)
        buf_append_byte(out, flag.data[i] == '-' ? '_' : (uint8_t)toupper(flag.data[i]));
}

/* Replaces the phrases and flags. */
static const char *for_installation(struct arena *a, const char *template, enum installation_kind kind)
{
    struct buf out = {0};

    for (const char *at = template; *at != '\0'; at++) {
        const char *phrase = *at == '{' ? catalogue_phrase(name_at(at), kind) : NULL;

        if (phrase == NULL && text_after(at, "{--") == NULL) {
            buf_append_byte(&out, (uint8_t)*at);
            continue;
        }
        if (phrase != NULL)
            buf_append_str(&out, phrase);
        else
            write_flag(&out, name_at(at), kind);
        at = strchr(at, '}');
    }
    return arena_take_text(a, &out);
}

static const char *render(struct arena *a, const char *template, const struct condition_facts *facts,
                          const struct installation *where)
{
    struct writer w = {.arena = a, .facts = facts, .where = where};

    for (const char *at = for_installation(a, template, where->kind); *at != '\0';)
        at = write_next(&w, at);
    assert(w.command == NULL);
    return arena_take_text(a, &w.out);
}

const char *condition_text(struct arena *a, const struct condition *c)
{
    return render(a, catalogue_entry(c->id)->text, &c->facts, &(struct installation){INSTALLED_BY_HAND});
}

const char *condition_step(struct arena *a, const struct condition *c, const struct installation *where)
{
    const struct catalogue_entry *e = catalogue_entry(c->step_from ?: c->id);

    return render(a, e->steps[where->kind] ?: e->steps[INSTALLED_BY_HAND], &c->facts, where);
}

const char *condition_message(struct arena *a, const struct condition *c, const struct installation *where)
{
    const char *step = condition_step(a, c, where);

    return text_printf(a, "%s. %.*s", condition_text(a, c), (int)strlen(step) - 1, step);
}

/* --- causes ----------------------------------------------------------------------------------- */

static bool lists(const char *codes, const char *code)
{
    for (const char *at = codes ?: ""; *at != '\0'; at += strspn(at, " ")) {
        const size_t len = strcspn(at, " ");

        if (bytes_eq(bytes_of(at, len), bytes_str(code)))
            return true;
        at += len;
    }
    return false;
}

bool condition_hides(const struct condition *cause, const struct condition *effect)
{
    const struct catalogue_entry *c = catalogue_entry(cause->id), *e = catalogue_entry(effect->id);
    const bool same_member = is_known(cause->facts.name) && strcmp(cause->facts.name, effect->facts.name ?: "") == 0;

    return (c->hides_cluster && !e->is_local) || lists(c->hides, e->code) ||
           (same_member && lists(c->hides_own, e->code)) ||
           (e->follows_outage && c->topic == TOPIC_SERVICE && condition_level(cause) >= LEVEL_WARN);
}
