#include "server/builder/damage.h"

#include <stdio.h>

#include "base/min.h"

/* A separate WAL without its member may be a mistake in the flags, unless the settings of `init` name both. */
enum condition_id damage_of_directory(const struct dir_state *s, const struct installation *where)
{
    const bool is_apart = s->wal[0] == '/';

    switch (s->kind) {
    case DIR_WAL_MISSING:
    case DIR_WAL_OUTDATED:
        return CONDITION_HOST_DAMAGED;
    case DIR_WAL_FOREIGN:
        return s->has_wal_inside ? CONDITION_NONE : CONDITION_HOST_DAMAGED;
    case DIR_WAL_ONLY:
        return is_apart && where->kind != INSTALLED_BY_INIT ? CONDITION_HOST_DATA_LOST : CONDITION_HOST_DAMAGED;
    case DIR_CORRUPT:
        return is_apart ? CONDITION_HOST_DATA_LOST : CONDITION_HOST_DAMAGED;
    default:
        return CONDITION_NONE;
    }
}

void damage_add_step(enum condition_id damage, const struct dir_state *s, const struct installation *where,
                     char report[DIR_REPORT_MAX])
{
    const struct condition c = {damage, .facts = {.path = s->name, .other = s->wal[0] == '/' ? s->wal_name : NULL}};
    struct arena arena = {0};
    const char *step = condition_step(&arena, &c, where);
    const size_t step_len = min_u64(strlen(step) - 1, DIR_REPORT_MAX * 3 / 4); /* an error has no final full stop */
    const size_t len = min_u64(strlen(report), DIR_REPORT_MAX - sizeof ". " - step_len);

    snprintf(report + len, DIR_REPORT_MAX - len, ". %.*s", (int)step_len, step);
    arena_deinit(&arena);
}
