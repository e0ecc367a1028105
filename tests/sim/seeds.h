/* seeds -- the command line that the simulators have in common.
 *
 *   [--seeds N] [--seed S]          N seeds from S on (100 from 1; S alone: this one; --for alone: as many as fit)
 *   [--seconds T]                   T simulated seconds of faults each
 *   [--for W] [--jobs N]            ends after W seconds of real time; in N processes, not in as many as there are cores
 *   [--trace] [--shrink]            prints every event; makes a failing run smaller before it prints its end
 *   [--liveness]                    every seed in the liveness mode, not one in four; for a simulator that has one
 *   [--witness]                     every seed has two voters and a witness
 *   [--images]                      every seed restores and clones disk images; for a simulator that has this mode
 *   [--mutation NAME | --mutations] one deliberate mistake, or the table of all
 *   [--hints FILE]                  an earlier table, if the file exists: each mutant's seed in it is tried first
 *
 * Every 50th seed runs twice, and must leave the same trace. A failure prints its seed, options and
 * last events, the others go on, and the status is 1 in the end. Mutations exist in the programs
 * *_mutants only.
 *
 * A run belongs to its simulator, which draws all its decisions from the tape of the attempt. It
 * ends by itself, or with a failed check: a failed assertion, a crash and a run that hangs are
 * such, too. */
#ifndef ORLOP_TESTS_SIM_SEEDS_H
#define ORLOP_TESTS_SIM_SEEDS_H

#include "base/mutant.h"
#include "tests/sim/tape.h"

enum { SEEDS_LINE_BYTES = 240, SEEDS_COVER_MAX = 160 };

enum seeds_images { SEEDS_NO_IMAGES, SEEDS_RESTORES, SEEDS_CLONES, SEEDS_IMAGES /* both */ };

struct seeds_attempt { /* one run of a seed */
    uint64_t seed, seconds;
    const struct tape_values *replay; /* NULL: the seed decides everything */
    bool liveness, witness, recording, tracing, trace_all;
    enum seeds_images images;
};

struct seeds_totals { /* over all runs */
    uint64_t seeds, virtual_us;
    uint64_t repeated; /* with the same trace */
    uint64_t work;     /* what seeds_simulator.work says */
    uint64_t cover[SEEDS_COVER_MAX];
};

struct seeds_end {                /* of a run; borrowed from it */
    const char *failure, *reason; /* the check that failed, and why */
    uint64_t hash;                /* of all that happened */
    const struct tape *tape;      /* with what was recorded */
    /* the trace: a ring of `line_cap`, of `line_count` ever written */
    const char (*lines)[SEEDS_LINE_BYTES];
    size_t line_count, line_cap;
};

struct seeds_mutant {
    const char *name, *text;
    enum mutant number;
    bool liveness, witness; /* only these modes can catch it */
    enum seeds_images images;
    uint64_t seed; /* that catches it, if too few do for the search to meet one; else 0 */
};

/* For a list of base/mutant.h, whose mutants need no special mode. */
#define SEEDS_MUTANT(id, what) {.name = #id, .text = (what), .number = MUTANT_##id},

struct seeds_simulator {
    const char *name, *work; /* of the program; of what it does: "requests" */
    uint64_t seconds;        /* without --seconds */
    unsigned hang_seconds;   /* of real time, after which a run has failed */
    const char *const *cover;
    size_t cover_count;
    const struct seeds_mutant *mutants; /* NULL: built without */
    size_t mutant_count;

    /* which are borrowed */
    void *(*open)(const struct seeds_attempt *a, struct seeds_totals *totals);
    /* false: a check failed */
    bool (*run)(void *run, uint64_t seconds);
    /* inside of run() */
    void (*fail)(void *run, const char *check, const char *why) __attribute__((noreturn));
    void (*end)(void *run, struct seeds_end *out);
    void (*print_options)(const void *run);
    void (*close)(void *run, bool ok); /* not ok: what it holds may be half-built */
};

int seeds_main(const struct seeds_simulator *s, int argc, char **argv);

#endif
