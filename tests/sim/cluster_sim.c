/* cluster_sim -- the cluster simulator as a program (seeds.h: its command line). Its mutations are those of base/mutant.h. */
#include "tests/sim/cluster_sim.h"

#include "base/mutant.h"

static const char *const cover[] = {
#define CS_COVER_TEXT(name, text) text,
    CS_COVERAGE(CS_COVER_TEXT)
#undef CS_COVER_TEXT
};
static_assert(ARRAY_LEN(cover) <= SEEDS_COVER_MAX, "they are counted there");

#ifdef MUTATIONS
enum mutant mutant_on;

static const struct seeds_mutant mutants[] = {{"NONE", "the members as they are", false},
#define MUTANT_ROW(name, text) {#name, text, false},
                                              MEMBER_MUTANTS(MUTANT_ROW) JOIN_MUTANTS(MUTANT_ROW)
                                                  RESET_MUTANTS(MUTANT_ROW)
#undef MUTANT_ROW
#define MUTANT_ROW(name, text) {#name, text, true},
                                                      LIVENESS_MUTANTS(MUTANT_ROW)
#undef MUTANT_ROW
};
static const enum mutant numbers[] = {MUTANT_NONE,
#define MUTANT_NUMBER(name, text) MUTANT_##name,
                                      MEMBER_MUTANTS(MUTANT_NUMBER) JOIN_MUTANTS(MUTANT_NUMBER)
                                          RESET_MUTANTS(MUTANT_NUMBER) LIVENESS_MUTANTS(MUTANT_NUMBER)
#undef MUTANT_NUMBER
};

static void switch_on(size_t mutant)
{
    mutant_on = numbers[mutant];
}
#endif

static void *open_run(const struct seeds_attempt *a, struct seeds_totals *totals)
{
    struct cs *s = mem_zalloc(sizeof *s);

    s->seed = a->seed;
    s->totals = totals;
    s->liveness = a->liveness;
    s->tracing = a->tracing;
    s->trace_all = a->trace_all;
    tape_init(&s->tape, a->seed, a->replay, a->recording);
    return s;
}

static bool run(void *run, uint64_t seconds)
{
    return cs_run(run, seconds);
}

static _Noreturn void fail(void *run, const char *check, const char *why)
{
    cs_fail(run, check, "%s", why);
}

static void end(void *run, struct seeds_end *out)
{
    const struct cs *s = run;

    *out = (struct seeds_end){.failure = s->failure,
                              .reason = s->reason,
                              .hash = s->hash,
                              .tape = &s->tape,
                              .lines = (const char(*)[SEEDS_LINE_BYTES])s->lines,
                              .line_count = s->line_count,
                              .line_cap = CS_TRACE_LINES};
}

static void print_options(const void *run)
{
    cs_options_print(run);
}

static void close_run(void *run, bool ok)
{
    if (ok)
        cs_close(run);
    if (ok)
        mem_free(run);
}

int main(int argc, char **argv)
{
    return seeds_main(&(struct seeds_simulator){.name = "cluster_sim",
                                                .work = "requests",
                                                .seconds = 30,
                                                .hang_seconds = 300,
                                                .cover = cover,
                                                .cover_count = ARRAY_LEN(cover),
#ifdef MUTATIONS
                                                .mutants = mutants,
                                                .mutant_count = ARRAY_LEN(mutants),
                                                .switch_on = switch_on,
#endif
                                                .open = open_run,
                                                .run = run,
                                                .fail = fail,
                                                .end = end,
                                                .print_options = print_options,
                                                .close = close_run},
                      argc, argv);
}
