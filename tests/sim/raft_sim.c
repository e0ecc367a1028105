/* raft_sim -- the raft simulator as a program (seeds.h: its command line). Its mutations are those
 * of base/mutant.h: the program that has them has its own copy of raft/, compiled with them. */
#include "tests/sim/raft_sim.h"

#include <assert.h>

#include "base/mem.h"
#include "base/mutant.h"

static const char *const cover[] = {
#define SIM_COVER_TEXT(name, text) text,
    SIM_COVERAGE(SIM_COVER_TEXT)
#undef SIM_COVER_TEXT
};
static_assert(ARRAY_LEN(cover) <= SEEDS_COVER_MAX, "they are counted there");

#ifdef MUTATIONS
#define ROW_WITNESS(name, text) {#name, text, MUTANT_##name, false, true, SEEDS_NO_IMAGES, 0},
static const struct seeds_mutant mutants[] = {RAFT_MUTANTS(SEEDS_MUTANT) WITNESS_RAFT_MUTANTS(ROW_WITNESS)};
#endif

static void *open_run(const struct seeds_attempt *a, struct seeds_totals *totals)
{
    struct sim *sim = mem_zalloc(sizeof *sim);

    sim->seed = a->seed;
    sim->totals = totals;
    sim->has_witness = a->witness;
    sim->tracing = a->tracing;
    sim->trace_all = a->trace_all;
    tape_init(&sim->tape, a->seed, a->replay, a->recording);
    return sim;
}

static bool run(void *run, uint64_t seconds)
{
    return sim_run(run, seconds);
}

__attribute__((noreturn)) static void fail(void *run, const char *check, const char *why)
{
    sim_fail(run, check, "%s", why);
}

/* The state machines are hashes over all that was applied; the rest shows in the number and the
 * time of the events. */
static uint64_t hash_of(const struct sim *sim)
{
    uint64_t hash = sim->order ^ sim->now_us << 20;

    for (size_t i = 0; i < SIM_MEMBERS_MAX; i++)
        hash = (hash ^ sim->members[i].state.hash) * 0x9e3779b97f4a7c15u;
    return hash;
}

static void end(void *run, struct seeds_end *out)
{
    const struct sim *sim = run;

    *out = (struct seeds_end){.failure = sim->failure,
                              .reason = sim->reason,
                              .hash = hash_of(sim),
                              .tape = &sim->tape,
                              .lines = (const char (*)[SEEDS_LINE_BYTES])sim->lines,
                              .line_count = sim->line_count,
                              .line_cap = SIM_TRACE_LINES};
}

static void print_options(const void *run)
{
    sim_options_print(run);
}

static void close_run(void *run, bool ok)
{
    (void)ok; /* sim_close() knows what to leave alone */
    sim_close(run);
    mem_free(run);
}

int main(int argc, char **argv)
{
    return seeds_main(&(struct seeds_simulator){.name = "raft_sim",
                                                .work = "steps",
                                                .seconds = 20,
                                                .hang_seconds = 60,
                                                .cover = cover,
                                                .cover_count = ARRAY_LEN(cover),
#ifdef MUTATIONS
                                                .mutants = mutants,
                                                .mutant_count = ARRAY_LEN(mutants),
#endif
                                                .open = open_run,
                                                .run = run,
                                                .fail = fail,
                                                .end = end,
                                                .print_options = print_options,
                                                .close = close_run},
                      argc, argv);
}
