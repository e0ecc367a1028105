/* problems -- keeps the member's newest list of problems, and returns it to the program. */
#include "admin/health/problems.h"

#include "base/mem.h"
#include "base/os/clock.h"
#include "client/embedded/server_private.h"
#include "client/embedded/sharing.h"
#include "client/orlop_private.h"

void embedded_note_problems(void *ctx, struct bytes list)
{
    struct orlop_server *s = ctx;

    pthread_mutex_lock(&s->lock);
    if (s->ready)
        s->served_ms = clock_monotonic_ms();
    s->has_new_problems |= !bytes_eq(list, buf_bytes(&s->problems));
    buf_clear(&s->problems);
    buf_append_bytes(&s->problems, list);
    pthread_mutex_unlock(&s->lock);
}

/* With the lock held. Every start takes a moment, so waiting is a problem only once it has lasted. */
static enum condition_id why_not_running(struct orlop_server *s, char *why, size_t why_size)
{
    const enum orlop_code code = embedded_state(s, why, why_size);

    if (code == ORLOP_UNAVAILABLE)
        return CONDITION_EMBEDDED_FAILED;
    if (code == ORLOP_OK)
        s->served_ms = clock_monotonic_ms();
    return clock_monotonic_ms() >= s->served_ms + PROBLEMS_LASTING_MS ? CONDITION_EMBEDDED_WAITS : CONDITION_NONE;
}

/* The texts are in `arena` and `list`. */
static size_t collect(struct orlop_server *s, struct arena *arena, struct buf *list,
                      struct listed_problem out[PROBLEMS_MAX + 1])
{
    const struct installation where = {.kind = INSTALLED_EMBEDDED, .place = s->data_dir};
    char why[2 * WHY_BYTES];
    struct condition c = {.facts.reason = why};

    pthread_mutex_lock(&s->lock);
    c.id = why_not_running(s, why, sizeof why);
    if (s->sharing == NULL || s->owning)
        buf_append_bytes(list, buf_bytes(&s->problems));
    else if (!s->closed)
        sharing_read_problems(s->sharing, list);
    pthread_mutex_unlock(&s->lock);
    if (c.id == CONDITION_NONE)
        return problems_decode(buf_bytes(list), out);
    out[0] = (struct listed_problem){condition_code(&c), condition_text(arena, &c), condition_step(arena, &c, &where),
                                     condition_level(&c)};
    return 1 + problems_decode(buf_bytes(list), out + 1);
}

static const char *put_string(char **next, const char *string)
{
    const char *copy = *next;

    *next = stpcpy(*next, string) + 1;
    return copy;
}

/* One block holds the array and then the strings. See EMBEDDED_PROBLEM_LEVEL for the byte before each code. */
static struct orlop_problem *publish(const struct listed_problem *found, size_t count)
{
    size_t bytes = count * sizeof(struct orlop_problem);
    struct orlop_problem *problems;
    char *next;

    for (const struct listed_problem *p = found; p < found + count; p++)
        bytes += 1 + strlen(p->code) + 1 + strlen(p->text) + 1 + strlen(p->advice) + 1;
    problems = mem_alloc(bytes);
    next = (char *)(problems + count);
    for (size_t i = 0; i < count; i++) {
        *next++ = found[i].level == LEVEL_BAD ? ORLOP_PROBLEM_BAD : ORLOP_PROBLEM_WARN;
        problems[i].code = put_string(&next, found[i].code);
        problems[i].text = put_string(&next, found[i].text);
        problems[i].advice = put_string(&next, found[i].advice);
    }
    return problems;
}

struct orlop_problem *embedded_problems(struct orlop_server *s, size_t *count)
{
    MEMORY_OF(s);
    struct listed_problem found[PROBLEMS_MAX + 1];
    struct arena arena = {0};
    struct buf list = {0};
    struct orlop_problem *problems;

    *count = collect(s, &arena, &list, found);
    problems = *count == 0 ? NULL : publish(found, *count);
    buf_deinit(&list);
    arena_deinit(&arena);
    return problems;
}
