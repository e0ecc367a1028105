/* condition -- something that orlop tells an operator, as a value: which condition, how bad, and its facts.
 *
 * The catalogue (catalogue.h) turns it into one sentence and one next step, for the kind of installation. Nothing else
 * words a condition or its advice, and no program reads these texts. Pure.
 *
 *     const struct condition c = {CONDITION_MEMBER_DOWN, .facts = {.name = "m3", .reason = why}};
 *
 *     condition_text(arena, &c)           "unreachable: connection refused"
 *     condition_step(arena, &c, &where)   "Run `systemctl start orlop` on that server. If ..." */
#ifndef ORLOP_ADMIN_CONDITIONS_CONDITION_H
#define ORLOP_ADMIN_CONDITIONS_CONDITION_H

#include "admin/conditions/installation.h"
#include "base/arena.h"

enum condition_id {
    CONDITION_NONE,
#define CONDITION(id, ...) CONDITION_##id,
#include "admin/conditions/entries/all.inc"
#undef CONDITION
    CONDITION_COUNT
};

/* From LEVEL_WARN on, a condition is a problem. LEVEL_GOOD is only the level of a verdict that has at most notes. */
enum condition_level { LEVEL_USUAL, LEVEL_NOTE, LEVEL_GOOD, LEVEL_UNKNOWN, LEVEL_WARN, LEVEL_BAD };

#define CONDITION_FACTS(X)                                                                                             \
    X(name)    /* of the member or address that it is about */                                                         \
    X(id)      /* of that member, or of its cluster */                                                                 \
    X(other)   /* other members, or the other one of two things */                                                     \
    X(reason)  /* an error that was met, without advice */                                                             \
    X(what)    /* which of several like things, such as a certificate */                                               \
    X(history) /* of the backup */                                                                                     \
    X(count) X(total) X(percent) X(size) X(duration) X(time) X(revision) X(version) X(flag) X(path) X(url)

struct condition_facts { /* all borrowed; NULL or "": unknown */
#define X(name) const char *name;
    CONDITION_FACTS(X)
#undef X
};

struct condition {
    enum condition_id id;
    struct condition_facts facts;
    enum condition_level level;  /* LEVEL_USUAL: that of its entry */
    enum condition_id step_from; /* a more exact diagnosis, whose step is the next one; may be CONDITION_NONE */
};

const char *condition_code(const struct condition *c); /* static; for programs, so it never changes */
enum condition_level condition_level(const struct condition *c);
const char *condition_level_name(enum condition_level level);
/* What is wrong, in lower case and without a full stop. It reads well after "NAME: ". */
const char *condition_text(struct arena *a, const struct condition *c);
/* What to do, in whole sentences, with commands in backticks. */
const char *condition_step(struct arena *a, const struct condition *c, const struct installation *where);
/* Both, for an error message: "text. Step". Like other errors it has no final full stop. */
const char *condition_message(struct arena *a, const struct condition *c, const struct installation *where);
/* Whether `effect` merely follows from `cause`, so that its step would mislead. */
bool condition_hides(const struct condition *cause, const struct condition *effect);

#endif
