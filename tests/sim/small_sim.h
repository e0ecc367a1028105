/* small_sim -- the program around a simulator that keeps no trace and has no modes. seeds.h has its command line.
 *
 * Such a simulator defines `small_sim`, and ends a run whose check has failed with fail(). */
#ifndef ORLOP_TESTS_SIM_SMALL_SIM_H
#define ORLOP_TESTS_SIM_SMALL_SIM_H

#include "tests/sim/seeds.h"

struct sim; /* the state of a run, which the simulator defines */

struct small_sim {
    const char *name, *work; /* as in struct seeds_simulator */
    uint64_t seconds;
    const char *const *cover;
    size_t cover_count;
    const struct seeds_mutant *mutants;
    size_t mutant_count;

    struct sim *(*open)(const struct seeds_attempt *a, struct tape *tape, struct seeds_totals *totals); /* borrows */
    void (*simulate)(struct sim *s, uint64_t seconds);
    uint64_t (*hash)(const struct sim *s); /* equal for two runs of a seed */
    void (*print_options)(const struct sim *s);
    void (*close)(struct sim *s, bool ok); /* not ok: what it holds may be half-built */
};

extern const struct small_sim small_sim;

__attribute__((noreturn)) void fail(struct sim *s, const char *check, const char *why); /* copies `why` */
#define CHECK(s, condition, why) ((condition) ? (void)0 : fail(s, #condition, why))

#endif
