#include "server/witness/fitness.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/min.h"
#include "base/os/thread.h"

#define TEST_NAME "witness/test/exclusive"

enum { FIRST_RACES = 8, PAUSE_MS = 60000, PAUSE_MS_MAX = 3600000 };

static err_t refuse(struct backup_target *t, const char *why)
{
    snprintf(t->report, sizeof t->report, "%s", why);
    return ERR_CONFIG;
}

err_t fitness_test_condition(struct backup_target *t)
{
    err_t err = backup_target_create_bytes(t, TEST_NAME, BYTES_LIT("1"));

    if (err == OK)
        err = backup_target_create_bytes(t, TEST_NAME, BYTES_LIT("2"));
    if (err != OK)
        return err == ERR_EXISTS ? OK : err;
    return refuse(t,
                  "the store overwrites an object in spite of If-None-Match, so it could vote for both servers; use a "
                  "store with conditional writes");
}

struct writer {
    struct backup_target *target;
    const char *name;
    char content; /* differs, or a store could take the others for repetitions */
    err_t err;
    pthread_t thread;
};

static void *create(void *arg)
{
    struct writer *w = arg;

    w->err = backup_target_create_bytes(w->target, w->name, bytes_of(&w->content, 1));
    return NULL;
}

static err_t race(struct fitness *f, struct backup_target *t)
{
    char name[64];
    struct writer own = {.target = t, .name = name, .content = '0'}, rivals[FITNESS_RIVALS];
    size_t started = 0, winners;

    snprintf(name, sizeof name, "witness/test/%016" PRIx64, prng_next(&f->names));
    for (; started < FITNESS_RIVALS; started++) {
        struct writer *w = &rivals[started];

        *w = (struct writer){.target = f->rivals[started], .name = name, .content = (char)('1' + started)};
        if (thread_start(&w->thread, create, w) != OK)
            break;
    }
    create(&own);
    winners = own.err == OK;
    for (size_t i = 0; i < started; i++) {
        pthread_join(rivals[i].thread, NULL);
        winners += rivals[i].err == OK;
    }
    f->unfit = winners > 1;
    if (own.err != OK && own.err != ERR_EXISTS)
        return own.err;
    (void)t->ops->remove(t, name); /* a leftover does no harm */
    f->races++;
    return OK;
}

/* A repetition that cannot be made says nothing against the store. */
static err_t run_tests(struct fitness *f, struct backup_target *t, uint64_t now_ms)
{
    err_t err = fitness_test_condition(t);

    if (err == ERR_CONFIG)
        f->races = 0;
    if (err == OK)
        err = race(f, t);
    while (err == OK && !f->unfit && f->races < FIRST_RACES)
        err = race(f, t);
    f->pause_ms = err != OK || f->pause_ms == 0 ? PAUSE_MS : min_u64(2 * f->pause_ms, PAUSE_MS_MAX);
    f->tested_until_ms = now_ms + f->pause_ms;
    return f->races < FIRST_RACES ? err : OK;
}

err_t fitness_check(struct fitness *f, struct backup_target *t, uint64_t now_ms, bool urgent)
{
    const bool due = f->races < FIRST_RACES || (!urgent && now_ms >= f->tested_until_ms);
    const err_t err = due && !f->unfit ? run_tests(f, t, now_ms) : OK;

    return f->unfit ? refuse(t, FITNESS_NOT_ATOMIC) : err;
}
