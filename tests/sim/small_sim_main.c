#include "tests/sim/small_sim.h"

#include <assert.h>
#include <setjmp.h>
#include <stdio.h>

#include "base/mem.h"

enum { HANG_SECONDS = 60 };

struct run {
    struct sim *sim;
    struct tape tape;
    const char *failure;
    char reason[1024];
    jmp_buf failed;
};

static struct run *running; /* a process runs one seed at a time */

__attribute__((noreturn)) static void fail_run(void *run, const char *check, const char *why)
{
    struct run *r = run;

    r->failure = check;
    snprintf(r->reason, sizeof r->reason, "%s", why);
    longjmp(r->failed, 1);
}

void fail(struct sim *s, const char *check, const char *why)
{
    assert(running->sim == s);
    fail_run(running, check, why);
}

static void *open_run(const struct seeds_attempt *a, struct seeds_totals *totals)
{
    struct run *r = mem_zalloc(sizeof *r);

    tape_init(&r->tape, a->seed, a->replay, a->recording);
    r->sim = small_sim.open(a, &r->tape, totals);
    return r;
}

static bool simulate(void *run, uint64_t seconds)
{
    running = run;
    if (setjmp(running->failed) != 0)
        return false;
    small_sim.simulate(running->sim, seconds);
    return true;
}

static void end(void *run, struct seeds_end *out)
{
    const struct run *r = run;

    *out = (struct seeds_end){
        .failure = r->failure, .reason = r->reason, .hash = small_sim.hash(r->sim), .tape = &r->tape, .line_cap = 1};
}

static void print_options(const void *run)
{
    small_sim.print_options(((const struct run *)run)->sim);
}

static void close_run(void *run, bool ok)
{
    struct run *r = run;

    small_sim.close(r->sim, ok);
    tape_deinit(&r->tape);
    mem_free(r);
}

int main(int argc, char **argv)
{
    return seeds_main(&(struct seeds_simulator){.name = small_sim.name,
                                                .work = small_sim.work,
                                                .seconds = small_sim.seconds,
                                                .hang_seconds = HANG_SECONDS,
                                                .cover = small_sim.cover,
                                                .cover_count = small_sim.cover_count,
                                                .mutants = small_sim.mutants,
                                                .mutant_count = small_sim.mutant_count,
                                                .open = open_run,
                                                .run = simulate,
                                                .fail = fail_run,
                                                .end = end,
                                                .print_options = print_options,
                                                .close = close_run},
                      argc, argv);
}
