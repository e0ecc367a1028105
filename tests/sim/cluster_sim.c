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
/* With a witness, the kind of images, and a seed. After a change to the simulator, --mutation NAME finds a new one. */
#define CATCH_LATER_MEMBER_UNTRUSTED true, SEEDS_IMAGES, 100131
#define CATCH_REMOVED_VOTER_AWAITED  true, SEEDS_IMAGES, 201750
#define CATCH_NON_VOTER_ADMITS       true, SEEDS_RESTORES, 13
#define CATCH_OPEN_CHANGE_IGNORED    false, SEEDS_IMAGES, 406
#define CATCH_NEW_WITNESS_IGNORED    true, SEEDS_IMAGES, 21

/* By the modes that catch them. */
#define ROW_LIVENESS(name, text) {#name, text, MUTANT_##name, true, false, SEEDS_NO_IMAGES, 0},
#define ROW_WITNESS(name, text)  {#name, text, MUTANT_##name, false, true, SEEDS_NO_IMAGES, 0},
#define ROW_BOTH(name, text)     {#name, text, MUTANT_##name, true, true, SEEDS_NO_IMAGES, 0},
#define ROW_RESTORES(name, text) {#name, text, MUTANT_##name, false, false, SEEDS_RESTORES, 0},
#define ROW_RARE(name, text)     {#name, text, MUTANT_##name, false, CATCH_##name},
/* clang-format off */
static const struct seeds_mutant mutants[] = {
    MEMBER_MUTANTS(SEEDS_MUTANT)
    JOIN_MUTANTS(SEEDS_MUTANT)
    RESET_MUTANTS(SEEDS_MUTANT)
    LIVENESS_MUTANTS(ROW_LIVENESS)
    WITNESS_MEMBER_MUTANTS(ROW_WITNESS)
    WITNESS_LIVENESS_MUTANTS(ROW_BOTH)
    ROLLBACK_MUTANTS(ROW_BOTH)
    LINEAGE_MUTANTS(ROW_RESTORES)
    IMAGE_MUTANTS(ROW_RESTORES)
    RARE_IMAGE_MUTANTS(ROW_RARE)
    {"IMAGE_PULSE_IGNORED", "the witness elects a restored image", MUTANT_PULSE_IGNORED, false, true, SEEDS_RESTORES, 0},
    {"IMAGE_NOT_FENCED", "a restored image counts at once", MUTANT_PREDECESSOR_NOT_FENCED, false, false, SEEDS_RESTORES, 0},
    {"CLONE_NOT_FENCED", "a clone counts at once", MUTANT_PREDECESSOR_NOT_FENCED, false, false, SEEDS_CLONES, 0},
};
/* clang-format on */
#endif

static void *open_run(const struct seeds_attempt *a, struct seeds_totals *totals)
{
    struct cs *s = mem_zalloc(sizeof *s);

    s->seed = a->seed;
    s->totals = totals;
    s->has_witness = a->witness;
    s->liveness = a->liveness && a->images == SEEDS_NO_IMAGES;
    s->image_use = a->images;
    s->tracing = a->tracing;
    s->trace_all = a->trace_all;
    tape_init(&s->tape, a->seed, a->replay, a->recording);
    return s;
}

static bool run(void *run, uint64_t seconds)
{
    return cs_run(run, seconds);
}

__attribute__((noreturn)) static void fail(void *run, const char *check, const char *why)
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
                              .lines = (const char (*)[SEEDS_LINE_BYTES])s->lines,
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
#endif
                                                .open = open_run,
                                                .run = run,
                                                .fail = fail,
                                                .end = end,
                                                .print_options = print_options,
                                                .close = close_run},
                      argc, argv);
}
