#include "admin/managed/orloputl.h"

#include <assert.h>

#include "base/encoding/text.h"
#include "base/os/subprocess.h"

enum { WORDS_MAX = 12 };

/* The message becomes the caller's error, so the warnings that orloputl printed first go to its end. */
static const char *error_first(struct arena *a, const char *printed)
{
    static const char mark[] = "\nError: ";
    const char *error = strstr(printed, mark);

    return error == NULL ? printed : text_printf(a, "%s\n%.*s", error + strlen(mark), (int)(error - printed), printed);
}

enum orloputl_code orloputl_run(struct orloputl *u, const char *const *words)
{
    const char *all[WORDS_MAX] = {subprocess_sibling(u->arena, "orloputl")};
    struct subprocess p = {.words = all,
                           .environment = u->environment,
                           .timeout_ms = u->timeout_ms,
                           .stop = u->stop,
                           .shows_errors = u->shows_messages,
                           .waiting = u->waiting,
                           .ctx = u->ctx};
    bool ok;

    for (size_t i = 0; words[i] != NULL; i++) {
        assert(i + 2 < WORDS_MAX);
        all[i + 1] = words[i];
    }
    ok = subprocess_run(u->arena, &p);
    u->message = u->shows_messages && p.exit_status >= 0 ? "" : error_first(u->arena, p.error);
    u->out = p.out;
    if (ok)
        return ORLOPUTL_OK;
    if ((p.exit_status >= ORLOPUTL_NOTHING_LEFT && p.exit_status <= ORLOPUTL_NEEDS_USERS) ||
        p.exit_status == ORLOPUTL_MISUSED)
        return (enum orloputl_code)p.exit_status;
    return ORLOPUTL_FAILED;
}
