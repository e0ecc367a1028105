/* What follows the end of a member's run. */
#include <criterion/criterion.h>

#include "server/start/next_step.h"
#include "tests/unit/support/leak_check.h"

TestSuite(next_step, .fini = leak_check);

#define FIRST   {0}
#define LATER   {.has_run = true, .has_served = true}
#define EMFILED {.has_run = true, .has_served = true, .shortage = ERR_TOO_MANY_FILES}

Test(next_step, follows_from_the_end_and_the_earlier_runs)
{
    static const struct {
        const char *name;
        struct earlier_runs earlier;
        struct server_end end;
        enum next_action action, if_told_to_stop;
        err_t cause;
    } rows[] = {
        {"a stop", FIRST, {.reason = SERVER_STOPPED}, NEXT_STOP, NEXT_STOP, OK},
        {"a shortage during a stop", LATER, {SERVER_STOPPED, .cause = ERR_DENIED}, NEXT_STOP, NEXT_STOP, OK},
        {"a failed sync", LATER, {SERVER_FATAL, .cause = ERR_IO}, NEXT_FAIL, NEXT_FAIL, OK},
        {"a received snapshot", FIRST, {.reason = SERVER_REOPEN}, NEXT_REOPEN, NEXT_STOP, OK},
        {"a read-only database", LATER, {SERVER_REOPEN, .cause = ERR_NO_SPACE}, NEXT_REOPEN, NEXT_STOP, OK},
        {"a corrupt database", LATER, {SERVER_CORRUPT, .cause = ERR_CORRUPT}, NEXT_HEAL, NEXT_HEAL, OK},
        {"put back", LATER, {.reason = SERVER_PUT_BACK}, NEXT_RAISE, NEXT_RAISE, OK},
        {"removed", FIRST, {.reason = SERVER_REMOVED}, NEXT_REJOIN, NEXT_STOP, OK},
        {"diverged", LATER, {.reason = SERVER_DIVERGED}, NEXT_REJOIN, NEXT_STOP, OK},

        {"short before a sole member has served",
         FIRST,
         {SERVER_SHORT, .cause = ERR_DENIED},
         NEXT_REFUSE,
         NEXT_REFUSE,
         ERR_DENIED},
        {"short after that", FIRST, {SERVER_SHORT, ERR_DENIED, .has_served = true}, NEXT_PAUSE, NEXT_STOP, ERR_DENIED},
        {"short while it waits for others",
         FIRST,
         {SERVER_SHORT, ERR_DENIED, .needs_others = true},
         NEXT_PAUSE,
         NEXT_STOP,
         ERR_DENIED},
        {"short after a reopen",
         {.has_run = true},
         {SERVER_SHORT, .cause = ERR_DENIED},
         NEXT_PAUSE,
         NEXT_STOP,
         ERR_DENIED},

        {"a first start without space",
         FIRST,
         {SERVER_NOT_STARTED, .cause = ERR_NO_SPACE},
         NEXT_REFUSE,
         NEXT_REFUSE,
         ERR_NO_SPACE},
        {"a reopen without space",
         LATER,
         {SERVER_NOT_STARTED, .cause = ERR_NO_SPACE},
         NEXT_PAUSE,
         NEXT_STOP,
         ERR_NO_SPACE},
        {"a reopen whose replay fails a flush",
         LATER,
         {SERVER_NOT_STARTED, .cause = ERR_REOPEN},
         NEXT_PAUSE,
         NEXT_STOP,
         ERR_REOPEN},
        {"a reopen without its key",
         LATER,
         {SERVER_NOT_STARTED, .cause = ERR_CONFIG},
         NEXT_REFUSE,
         NEXT_REFUSE,
         ERR_CONFIG},
        {"the same without descriptors",
         EMFILED,
         {SERVER_NOT_STARTED, .cause = ERR_CONFIG},
         NEXT_PAUSE,
         NEXT_STOP,
         ERR_TOO_MANY_FILES},
        {"corruption is no lack of descriptors",
         EMFILED,
         {SERVER_NOT_STARTED, .cause = ERR_CORRUPT},
         NEXT_REFUSE,
         NEXT_REFUSE,
         ERR_CORRUPT},
        {"nor is a running member's I/O error", EMFILED, {SERVER_FATAL, .cause = ERR_IO}, NEXT_FAIL, NEXT_FAIL, OK},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct next_step next = next_step(rows[i].earlier, &rows[i].end, false);

        cr_expect_eq(next.action, rows[i].action, "%s", rows[i].name);
        cr_expect_eq(next.cause, rows[i].cause, "%s", rows[i].name);
        cr_expect_eq(next_step(rows[i].earlier, &rows[i].end, true).action, rows[i].if_told_to_stop, "%s",
                     rows[i].name);
    }
}

static struct next_step after(struct next_step last, enum server_end_reason reason, err_t cause)
{
    return next_step(last.runs, &(struct server_end){.reason = reason, .cause = cause}, false);
}

Test(next_step, a_rejoin_stays_due_across_pauses)
{
    struct next_step next = after((struct next_step){0}, SERVER_DIVERGED, OK);

    next = after(next, SERVER_NOT_STARTED, ERR_NO_SPACE);
    cr_expect(next.action == NEXT_PAUSE && next.runs.rejoin == REJOIN_AS_DIVERGED);
}

Test(next_step, a_lack_of_descriptors_is_remembered_until_a_run_ends_otherwise)
{
    struct next_step next = after((struct next_step){0}, SERVER_REOPEN, ERR_TOO_MANY_FILES);

    for (int attempt = 0; attempt < 2; attempt++) {
        next = after(next, SERVER_NOT_STARTED, ERR_IO);
        cr_expect(next.action == NEXT_PAUSE && next.cause == ERR_TOO_MANY_FILES);
    }
    next = after(next, SERVER_REOPEN, OK);
    cr_expect_eq(after(next, SERVER_NOT_STARTED, ERR_IO).action, NEXT_REFUSE);
}
