#include "admin/health/problems.h"

#include "base/encoding/text.h"
#include "base/err.h"

enum { STRINGS_PER_PROBLEM = 3, BYTE_WARN = 'w', BYTE_BAD = 'b' };

/* Each one is taken only once, because a rule can have several findings, such as for two certificates. */
static struct problem take(struct problems *known, const struct verdict_finding *f, uint64_t now_ms)
{
    for (size_t i = 0; i < known->count; i++) {
        const struct problem p = known->items[i];

        if (p.code != NULL && strcmp(p.code, f->code) == 0 && p.member == f->member) {
            known->items[i].code = NULL;
            return p;
        }
    }
    return (struct problem){.code = f->code, .member = f->member, .since_ms = now_ms};
}

static void append(struct buf *list, struct buf *levels, const struct verdict_finding *f, const char *text)
{
    const size_t before = list->len;

    buf_append(list, f->code, strlen(f->code) + 1);
    buf_append(list, text, strlen(text) + 1);
    buf_append(list, f->help, strlen(f->help) + 1);
    if (list->len + levels->len < PROBLEMS_LIST_BYTES_MAX)
        buf_append_byte(levels, f->level == LEVEL_BAD ? BYTE_BAD : BYTE_WARN);
    else
        list->len = before;
}

/* The findings are sorted by level, so the problems come first, in the order of `p`. */
static void list_lasting(struct problems *p, uint64_t lasting_before_ms, const struct verdict *v, struct logger *logger,
                         struct buf *list)
{
    const struct verdict_finding *f = v->findings;
    struct buf levels = {0};

    for (struct problem *problem = p->items; problem < p->items + p->count; problem++, f = f->next) {
        const char *text = f->who == NULL ? f->text : text_printf(v->arena, "member %s: %s", f->who, f->text);

        if (!problem->is_logged && problem->since_ms >= lasting_before_ms)
            continue;
        if (!problem->is_logged)
            log_error(logger, "the store has a problem", F_STR("code", f->code), F_STR("problem", text),
                      F_STR("advice", f->help));
        problem->is_logged = true;
        append(list, &levels, f, text);
    }
    buf_append_bytes(list, buf_bytes(&levels));
    buf_deinit(&levels);
}

void problems_note(struct problems *p, uint64_t now_ms, const struct verdict *v, struct logger *logger,
                   struct buf *list)
{
    struct problems known = *p;
    uint64_t lasting_before_ms = now_ms < PROBLEMS_LASTING_MS ? 0 : now_ms - PROBLEMS_LASTING_MS + 1;

    p->count = 0;
    for (const struct verdict_finding *f = v->findings; f != NULL && f->level >= LEVEL_WARN && p->count < PROBLEMS_MAX;
         f = f->next)
        p->items[p->count++] = take(&known, f, now_ms);
    for (size_t i = 0; i < known.count; i++) {
        if (known.items[i].code == NULL || !known.items[i].is_logged)
            continue;
        log_info(logger, "a problem of the store has ended", F_STR("code", known.items[i].code));
        lasting_before_ms = UINT64_MAX;
    }
    list_lasting(p, lasting_before_ms, v, logger, list);
}

size_t problems_decode(struct bytes list, struct listed_problem out[PROBLEMS_MAX])
{
    const char *strings[PROBLEMS_MAX * STRINGS_PER_PROBLEM];
    size_t found = 0, start = 0;

    for (size_t i = 0; i < list.len && found < ARRAY_LEN(strings); i++) {
        if (list.data[i] != '\0')
            continue;
        strings[found++] = (const char *)list.data + start;
        start = i + 1;
    }
    for (size_t i = 0; i < found / STRINGS_PER_PROBLEM; i++) {
        const char **own = &strings[i * STRINGS_PER_PROBLEM];
        const bool is_bad = start + i < list.len && list.data[start + i] == BYTE_BAD;

        out[i] = (struct listed_problem){own[0], own[1], own[2], is_bad ? LEVEL_BAD : LEVEL_WARN};
    }
    return found / STRINGS_PER_PROBLEM;
}
