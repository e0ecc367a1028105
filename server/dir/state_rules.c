#include "server/dir/state.h"

#include <stdio.h>

#define CREATES_TO_START [DIR_START] = DIR_CREATE, [DIR_JOIN] = DIR_CREATE
#define KEEPS            [DIR_JOIN] = DIR_KEEP, [DIR_REPLACE] = DIR_KEEP
#define IN_USE           [DIR_RESTORE] = CONDITION_DIR_NOT_EMPTY

/* An intent without an action is refused: for its own reason, or else for `why`. Without either, the detail says it all. */
static const struct {
    enum dir_action actions[DIR_INTENT_COUNT];
    enum condition_id why, why_for[DIR_INTENT_COUNT];
} rules[DIR_KIND_COUNT] = {
    [DIR_EMPTY] = {{CREATES_TO_START, [DIR_FORM] = DIR_CREATE, [DIR_RESTORE] = DIR_CREATE, [DIR_REPLACE] = DIR_CREATE},
                   .why = CONDITION_DIR_NO_MEMBER},
    [DIR_FOREIGN] = {{CREATES_TO_START, [DIR_FORM] = DIR_CREATE},
                     CONDITION_DIR_NO_MEMBER,
                     {[DIR_RESTORE] = CONDITION_DIR_HAS_OTHER_FILES, [DIR_REPLACE] = CONDITION_DIR_NOT_OURS}},
    [DIR_UNFINISHED] = {{CREATES_TO_START, [DIR_RESTORE] = DIR_CREATE, [DIR_REPLACE] = DIR_CREATE},
                        CONDITION_DIR_INTERRUPTED,
                        {[DIR_READ] = CONDITION_DIR_NO_DATA_YET}},
    [DIR_KEPT] = {{CREATES_TO_START, [DIR_RESTORE] = DIR_CREATE, [DIR_REPLACE] = DIR_CREATE},
                  CONDITION_DIR_ONLY_KEPT_DATA,
                  {[DIR_READ] = CONDITION_DIR_NO_MEMBER}},
    [DIR_UNWRITTEN] = {{DIR_USE, DIR_CREATE, DIR_CREATE, DIR_CREATE, DIR_CREATE, DIR_USE}, .why = CONDITION_NONE},
    [DIR_MEMBER] = {{KEEPS, [DIR_START] = DIR_USE, [DIR_READ] = DIR_USE}, .why = CONDITION_DIR_NOT_EMPTY},
    [DIR_REMOVED] = {{KEEPS, [DIR_READ] = DIR_USE}, CONDITION_DIR_OF_REMOVED_MEMBER, {IN_USE}},
    [DIR_WAL_ONLY] = {{KEEPS}, CONDITION_DIR_WAL_WITHOUT_MEMBER, {[DIR_RESTORE] = CONDITION_DIR_WAL_NOT_EMPTY}},
    [DIR_WAL_MISSING] = {{KEEPS}, CONDITION_DIR_WAL_IS_MISSING, {IN_USE}},
    [DIR_WAL_FOREIGN] = {{KEEPS}, CONDITION_DIR_WAL_OF_OTHER, {IN_USE}},
    [DIR_WAL_OUTDATED] = {{KEEPS}, CONDITION_DIR_WAL_IS_OUTDATED, {IN_USE}},
    [DIR_MIXED] = {{KEEPS}, CONDITION_DIR_IS_MIXED, {IN_USE}},
    [DIR_CORRUPT] = {{KEEPS}, CONDITION_NONE, {IN_USE}},
    [DIR_NEWER] = {{[DIR_REPLACE] = DIR_KEEP}, CONDITION_NONE, {IN_USE}},
    [DIR_ETCD] = {{[DIR_START] = DIR_IMPORT, [DIR_READ] = DIR_IMPORT},
                  CONDITION_DIR_OF_ETCD,
                  {IN_USE, [DIR_REPLACE] = CONDITION_DIR_MAY_RUN_ETCD}},
    [DIR_ETCD_SPLIT] = {{[DIR_READ] = DIR_IMPORT},
                        CONDITION_DIR_OF_ETCD,
                        {IN_USE, [DIR_REPLACE] = CONDITION_DIR_MAY_RUN_ETCD}},
    [DIR_ETCD_RAN] = {{[DIR_REPLACE] = DIR_KEEP}, CONDITION_DIR_USED_BY_BOTH, {IN_USE}},
    [DIR_INSIDE_MEMBER] = {{DIR_REFUSE}, .why = CONDITION_DIR_IS_MEMBER},
};

static const char *what_kept_data_lacks(const struct dir_state *s)
{
    return strstr(s->detail, DIR_KEPT_BY_IMPORT) != NULL ? "A " DIR_KEPT_BY_IMPORT
                                                           " lacks every write since the conversion that kept it"
                                                         : "That data lacks every write since it was set aside";
}

static enum condition_id why_refused(const struct dir_state *s, enum dir_intent intent)
{
    const enum condition_id own = rules[s->kind].why_for[intent];

    if (own != CONDITION_NONE)
        return s->kind == DIR_FOREIGN && s->is_wal_used ? CONDITION_DIR_WAL_NOT_EMPTY : own;
    if (s->kind == DIR_WAL_FOREIGN && s->has_wal_inside && !s->is_kept)
        return CONDITION_DIR_WAL_IS_INSIDE;
    return rules[s->kind].why;
}

static struct condition refusal(const struct dir_state *s, enum dir_intent intent)
{
    const enum condition_id id = why_refused(s, intent);
    /* The detail of another state says why it cannot be used, which is not the point. */
    const bool has_detail = id != CONDITION_DIR_NOT_EMPTY || s->kind == DIR_MEMBER;

    return (struct condition){id, .facts = {.path = s->name,
                                            .other = s->wal_name,
                                            .reason = has_detail ? s->detail : NULL,
                                            .what = what_kept_data_lacks(s)}};
}

enum dir_action dir_decide(const struct dir_state *s, enum dir_intent intent, const struct installation *where,
                           char message[DIR_REPORT_MAX])
{
    const enum dir_action action = rules[s->kind].actions[intent];
    const struct condition why = refusal(s, intent);
    struct arena arena = {0};

    message[0] = '\0';
    if (action == DIR_REFUSE)
        snprintf(message, DIR_REPORT_MAX, "%s",
                 why.id == CONDITION_NONE ? s->detail
                 : s->is_kept             ? condition_text(&arena, &why)
                                          : condition_message(&arena, &why, where));
    arena_deinit(&arena);
    return action;
}
