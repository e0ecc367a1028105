/* problems -- the findings that have lasted, for a member that no operator watches. Pure: time is an argument.
 *
 *   absent --found--> new --found in every verdict for PROBLEMS_LASTING_MS--> lasting: logged once, and listed
 *      ^---------------+-------------------not found---------------------------+
 *
 * When a lasting problem ends, the new ones count as lasting at once: it may have turned into one of them, and an alert
 * must not end meanwhile. A problem is identified by its code and its member, because the figures in its text change.
 *
 * A list has the code, text and advice of each problem, each with its zero byte, and then one byte for each level. */
#ifndef ORLOP_ADMIN_HEALTH_PROBLEMS_H
#define ORLOP_ADMIN_HEALTH_PROBLEMS_H

#include "admin/health/verdict.h"
#include "base/logger.h"

enum { PROBLEMS_LASTING_MS = 10000, PROBLEMS_MAX = 64, PROBLEMS_LIST_BYTES_MAX = 8000 };

struct problems { /* starts zeroed */
    struct problem {
        const char *code;
        uint64_t member, since_ms;
        bool is_logged;
    } items[PROBLEMS_MAX];
    size_t count;
};

/* Call it every few seconds. Writes the lasting problems to the empty `list`, the worst first, as far as they fit. */
void problems_note(struct problems *p, uint64_t now_ms, const struct verdict *v, struct logger *logger,
                   struct buf *list);

struct listed_problem {
    const char *code, *text, *advice;
    enum condition_level level; /* LEVEL_WARN or LEVEL_BAD */
};
/* Returns their number. The texts are borrowed from `list`. */
size_t problems_decode(struct bytes list, struct listed_problem out[PROBLEMS_MAX]);

#endif
