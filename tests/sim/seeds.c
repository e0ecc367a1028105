#include "tests/sim/seeds.h"

#include <inttypes.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/err.h"
#include "base/mem.h"
#include "base/value.h"

enum {
    SHRINK_SECONDS = 120,
    TRACE_TAIL = 100,
    REPEAT_EVERY = 50,
    LIVENESS_EVERY = 4,
    JOBS_MAX = 64,
    FAILURES_MAX = 20, /* enough to look at */
    PROGRESS_SECONDS = 10,
    CHECK_BYTES = 64,
};

struct arguments {
    const struct seeds_simulator *simulator;
    uint64_t seed, seeds, seconds, wall_seconds, jobs;
    bool trace, shrink, mutations, liveness, witness;
    enum seeds_images images;
    const char *mutation, *hints;
};

enum mutant mutant_on;

/* The run at hand, for assertions and signals. A test program of one thread may have this. */
static struct {
    const struct seeds_simulator *simulator;
    void *run; /* NULL: none */
} current;

/* An assertion of what is simulated is a failed check like any other. Called by assert(). */
_Noreturn void __assert_fail(const char *expression, const char *file, unsigned line, const char *function);
_Noreturn void __assert_fail(const char *expression, const char *file, unsigned line, const char *function)
{
    const char *name = strrchr(file, '/');
    char why[300];

    snprintf(why, sizeof why, "%s:%u: %s: %s", name == NULL ? file : name + 1, line, function, expression);
    if (current.run == NULL) {
        fprintf(stderr, "%s\n", why);
        abort();
    }
    current.simulator->fail(current.run, "X1 assert", why);
}

static void on_signal(int number)
{
    char why[32];

    if (current.run == NULL)
        _exit(2);
    snprintf(why, sizeof why, "signal %d", number);
    current.simulator->fail(current.run, number == SIGALRM ? "LV2 hang" : "X1 crash", why);
}

static double wall(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

/* --- one run ------------------------------------------------------------------------------------------------------ */

/* With a mutant, every seed runs in the mode that can catch it. */
static struct seeds_attempt attempt_of(const struct arguments *args, uint64_t seed)
{
    const bool mixed = args->mutation == NULL;

    return (struct seeds_attempt){.seed = seed,
                                  .seconds = args->seconds,
                                  .liveness = args->liveness || (mixed && seed % LIVENESS_EVERY == 0),
                                  .witness = args->witness,
                                  .images = args->images};
}

/* The caller closes it. */
static void *attempt(const struct arguments *args, const struct seeds_attempt *a, struct seeds_totals *totals, bool *ok,
                     struct seeds_end *end)
{
    const struct seeds_simulator *s = args->simulator;
    void *run = s->open(a, totals);

    current.simulator = s;
    current.run = run;
    alarm(s->hang_seconds);
    *ok = s->run(run, a->seconds);
    alarm(0);
    current.run = NULL;
    s->end(run, end);
    return run;
}

/* --- shrinking ---------------------------------------------------------------------------------------------------- */

struct shrinking {
    const struct arguments *args;
    struct seeds_attempt attempt;
    struct tape_values *tape; /* TAPE_STREAMS of them */
    const char *check;        /* it must still fail by this one */
    double until;
};

static bool still_fails(const struct shrinking *s)
{
    struct seeds_totals totals = {0};
    struct seeds_end end;
    bool ok, same;
    void *run = attempt(s->args, &s->attempt, &totals, &ok, &end);

    same = !ok && strcmp(end.failure, s->check) == 0;
    s->args->simulator->close(run, ok);
    return same;
}

static void cut_ends(const struct shrinking *s)
{
    for (size_t t = 0; t < TAPE_STREAMS; t++)
        for (size_t piece = s->tape[t].count / 2; piece > 0 && wall() < s->until; piece /= 2) {
            s->tape[t].count -= piece;
            if (!still_fails(s))
                s->tape[t].count += piece;
        }
}

static bool all_zero(const uint32_t *items, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (items[i] != 0)
            return false;
    return true;
}

static void zero_range(const struct shrinking *s, uint32_t *items, size_t count)
{
    uint32_t *kept;

    if (all_zero(items, count))
        return;
    kept = mem_realloc_array(NULL, count, sizeof *kept);
    memcpy(kept, items, count * sizeof *kept);
    memset(items, 0, count * sizeof *kept);
    if (!still_fails(s))
        memcpy(items, kept, count * sizeof *kept);
    mem_free(kept);
}

static void zero_ranges(const struct shrinking *s)
{
    for (size_t divisor = 2; divisor <= 4096; divisor *= 2)
        for (size_t t = 0; t < TAPE_STREAMS; t++) {
            const struct tape_values *v = &s->tape[t];
            size_t step = v->count / divisor + 1;
            for (size_t from = 0; from < v->count && wall() < s->until; from += step)
                zero_range(s, v->items + from, from + step <= v->count ? step : v->count - from);
        }
}

static void shrink(const struct shrinking *s)
{
    if (!still_fails(s)) {
        printf("the recorded tape does not fail again: the run is not deterministic\n");
        return;
    }
    cut_ends(s);
    zero_ranges(s);
    cut_ends(s);
}

/* Leaves in `tape` a small one that fails by `check`. */
static void make_small(const struct arguments *args, uint64_t seed, const char *check, struct tape_values *tape)
{
    struct seeds_attempt recorded = attempt_of(args, seed), replayed = recorded;
    struct seeds_totals totals = {0};
    struct seeds_end end;
    bool ok;
    void *run;

    recorded.recording = true;
    replayed.replay = tape;
    run = attempt(args, &recorded, &totals, &ok, &end);
    for (size_t t = 0; t < TAPE_STREAMS; t++)
        tape_values_copy(&tape[t], &end.tape->recorded[t]);
    args->simulator->close(run, ok);
    shrink(&(struct shrinking){
        .args = args, .attempt = replayed, .tape = tape, .check = check, .until = wall() + SHRINK_SECONDS});
}

/* --- a failure ---------------------------------------------------------------------------------------------------- */

static void print_tail(const struct seeds_end *end)
{
    size_t from = end->line_count > TRACE_TAIL ? end->line_count - TRACE_TAIL : 0;

    printf("  -- the last %zu of %zu events\n", end->line_count - from, end->line_count);
    for (size_t i = from; i < end->line_count; i++)
        printf("  %s\n", end->lines[i % end->line_cap]);
}

/* Runs the seed again with its trace, made smaller when asked. */
static void explain(const struct arguments *args, uint64_t seed, const char *check)
{
    struct seeds_attempt a = attempt_of(args, seed);
    struct tape_values tape[TAPE_STREAMS] = {0};
    struct seeds_totals totals = {0};
    struct seeds_end end;
    bool ok;
    void *run;

    a.tracing = true;
    if (args->shrink) {
        make_small(args, seed, check, tape);
        a.replay = tape;
    }
    run = attempt(args, &a, &totals, &ok, &end);
    args->simulator->print_options(run);
    print_tail(&end);
    if (ok || strcmp(end.failure, check) != 0)
        printf("  NOT DETERMINISTIC: now %s\n", ok ? "it passes" : end.failure);
    args->simulator->close(run, ok);
    for (size_t t = 0; t < TAPE_STREAMS; t++)
        tape_values_deinit(&tape[t]);
}

/* The same seed again: the same trace. */
static bool repeats(const struct arguments *args, const struct seeds_attempt *a, uint64_t hash)
{
    struct seeds_totals totals = {0};
    struct seeds_end end;
    bool ok, same;
    void *run = attempt(args, a, &totals, &ok, &end);

    same = ok && end.hash == hash;
    if (!same)
        printf("seed %" PRIu64 ": FAILED: not deterministic: trace %016" PRIx64 ", then %016" PRIx64 "\n", a->seed,
               hash, end.hash);
    args->simulator->close(run, ok);
    return same;
}

static void print_failure(const struct arguments *args, uint64_t seed, const struct seeds_end *end)
{
    printf("seed %" PRIu64 ": FAILED: %s: %s\n", seed, end->failure, end->reason);
    printf("  run alone: %s --seed %" PRIu64 " --seconds %" PRIu64 "%s%s%s%s%s [--trace] [--shrink]\n",
           args->simulator->name, seed, args->seconds, args->liveness ? " --liveness" : "",
           args->witness ? " --witness" : "", args->images == SEEDS_IMAGES ? " --images" : "",
           args->mutation == NULL ? "" : " --mutation ", args->mutation == NULL ? "" : args->mutation);
    if (!args->trace)
        explain(args, seed, end->failure);
}

static bool run_seed(const struct arguments *args, uint64_t seed, struct seeds_totals *totals)
{
    struct seeds_attempt a = attempt_of(args, seed);
    struct seeds_end end;
    bool ok;
    void *run;
    uint64_t hash;

    a.tracing = a.trace_all = args->trace;
    run = attempt(args, &a, totals, &ok, &end);
    hash = end.hash;
    if (args->trace)
        args->simulator->print_options(run);
    if (!ok)
        print_failure(args, seed, &end);
    args->simulator->close(run, ok);
    if (!ok || args->trace || seed % REPEAT_EVERY != 0)
        return ok;
    ok = repeats(args, &a, hash);
    totals->repeated += ok;
    return ok;
}

/* --- many seeds, on all cores ------------------------------------------------------------------------------------- */

/* Shared by the workers, which are processes: one that failed leaves a heap that nothing more
 * should run on. */
struct board {
    _Atomic uint64_t next; /* to be taken: a seed or a mutant */
    _Atomic uint64_t failures;
    uint64_t end; /* of what is to be taken */
    double start, until;
    struct seeds_totals totals[JOBS_MAX]; /* by worker */
};

static struct board *board_new(const struct arguments *args, uint64_t first, uint64_t end)
{
    struct board *b = mmap(NULL, sizeof *b, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);

    if (b == MAP_FAILED) {
        perror("mmap");
        exit(2);
    }
    b->next = first;
    b->end = end;
    b->start = wall();
    b->until = args->wall_seconds == 0 ? 1e18 : b->start + (double)args->wall_seconds;
    return b;
}

static bool take(struct board *b, uint64_t *out)
{
    if (wall() > b->until || b->failures >= FAILURES_MAX)
        return false;
    *out = atomic_fetch_add(&b->next, 1);
    return *out < b->end;
}

typedef void work_fn(const struct arguments *args, struct board *b, size_t worker);

static pid_t start_worker(const struct arguments *args, struct board *b, work_fn *work, size_t worker)
{
    pid_t pid;

    fflush(stdout);
    pid = fork();
    if (pid != 0)
        return pid;
    work(args, b, worker);
    fflush(stdout);
    _exit(0);
}

/* In as many processes as there are cores, until nothing is left. `work` returns then, and exits
 * with 1 after a failure: another process goes on in its place. */
static void run_workers(const struct arguments *args, struct board *b, work_fn *work)
{
    long cores = sysconf(_SC_NPROCESSORS_ONLN);
    size_t jobs = args->jobs != 0 ? args->jobs : cores > 0 ? (size_t)cores : 1;
    pid_t workers[JOBS_MAX], ended;
    int status;

    jobs = jobs < JOBS_MAX ? jobs : JOBS_MAX;
    for (size_t i = 0; i < jobs; i++)
        workers[i] = start_worker(args, b, work, i);
    while ((ended = wait(&status)) > 0) {
        if (status == 0)
            continue;
        if (!WIFEXITED(status) || WEXITSTATUS(status) != 1)
            printf("a worker has crashed: wait status %d\n", status);
        b->failures++;
        for (size_t i = 0; i < jobs; i++)
            if (workers[i] == ended)
                workers[i] = start_worker(args, b, work, i);
    }
}

static struct seeds_totals sum(const struct board *b)
{
    struct seeds_totals sum = {0};

    for (size_t i = 0; i < JOBS_MAX; i++) {
        const struct seeds_totals *t = &b->totals[i];
        sum.seeds += t->seeds;
        sum.virtual_us += t->virtual_us;
        sum.repeated += t->repeated;
        sum.work += t->work;
        for (size_t k = 0; k < SEEDS_COVER_MAX; k++)
            sum.cover[k] += t->cover[k];
    }
    return sum;
}

static void work_on_seeds(const struct arguments *args, struct board *b, size_t worker)
{
    double said = wall();
    uint64_t seed;

    while (take(b, &seed)) {
        if (!run_seed(args, seed, &b->totals[worker])) {
            fflush(stdout);
            _exit(1);
        }
        if (worker == 0 && wall() - said > PROGRESS_SECONDS) {
            struct seeds_totals t = sum(b);
            said = wall();
            printf("%.0f s: %" PRIu64 " seeds, %.0f simulated seconds, %" PRIu64 " failures\n", said - b->start,
                   t.seeds, (double)t.virtual_us / 1e6, b->failures);
            fflush(stdout);
        }
    }
}

static double core_seconds(void)
{
    struct rusage used;

    getrusage(RUSAGE_CHILDREN, &used);
    return (double)(used.ru_utime.tv_sec + used.ru_stime.tv_sec) +
           (double)(used.ru_utime.tv_usec + used.ru_stime.tv_usec) / 1e6;
}

static void print_totals(const struct seeds_simulator *s, const struct board *b)
{
    struct seeds_totals t = sum(b);
    double core = core_seconds(), simulated = (double)t.virtual_us / 1e6;

    for (size_t i = 0; i < s->cover_count; i++)
        printf("  %-72s %12" PRIu64 "%s\n", s->cover[i], t.cover[i], t.cover[i] == 0 ? "  NEVER" : "");
    printf("  %-72s %12" PRIu64 "\n", "runs repeated with the same trace", t.repeated);
    printf("%s: %" PRIu64 " seeds, %.0f simulated seconds, %.2f million %s, %" PRIu64
           " failures; %.0f s, of a core %.0f s: %.0f times real time on one\n",
           s->name, t.seeds, simulated, (double)t.work / 1e6, s->work, b->failures, wall() - b->start, core,
           simulated / core);
}

static int run_seeds(const struct arguments *args)
{
    struct board *b = board_new(args, args->seed, args->seed + args->seeds);

    if (args->seeds == 1) { /* in this process, for a debugger */
        bool ok = run_seed(args, args->seed, &b->totals[0]);
        if (ok)
            printf("seed %" PRIu64 ": passes\n", args->seed);
        return ok ? 0 : 1;
    }
    run_workers(args, b, work_on_seeds);
    print_totals(args->simulator, b);
    return b->failures == 0 ? 0 : 1;
}

/* --- mutations ---------------------------------------------------------------------------------------------------- */

/* The seed that an earlier table names for the mutant; 0: none. */
static uint64_t hint_of(const struct arguments *args, const struct seeds_mutant *m)
{
    FILE *table = args->hints == NULL ? NULL : fopen(args->hints, "re");
    const size_t len = strlen(m->name);
    char line[SEEDS_LINE_BYTES];
    uint64_t seed = 0;

    if (table == NULL)
        return 0;
    while (fgets(line, sizeof line, table) != NULL)
        if (strncmp(line, m->name, len) == 0 && line[len] == ' ')
            seed = strtoull(line + len, NULL, 10);
    fclose(table);
    return seed;
}

static bool catches(const struct arguments *args, const struct seeds_mutant *m, uint64_t seed, char check[CHECK_BYTES])
{
    const struct seeds_attempt a = {
        .seed = seed, .seconds = args->seconds, .liveness = m->liveness, .witness = m->witness, .images = m->images};
    struct seeds_totals totals = {0};
    struct seeds_end end;
    bool ok;
    void *run = attempt(args, &a, &totals, &ok, &end);

    snprintf(check, CHECK_BYTES, "%s", end.failure);
    args->simulator->close(run, ok);
    return !ok;
}

/* A seed that catches it; 0: it survives. A hint changes only the order of the seeds, so it cannot change the verdict. */
static uint64_t hunt(const struct arguments *args, const struct seeds_mutant *m, char check[CHECK_BYTES])
{
    const uint64_t hint = hint_of(args, m), end = args->seed + args->seeds;

    if (m->seed != 0 && catches(args, m, m->seed, check))
        return m->seed;
    if (hint >= args->seed && hint < end && catches(args, m, hint, check))
        return hint;
    for (uint64_t seed = args->seed; seed < end; seed++)
        if (catches(args, m, seed, check))
            return seed;
    return 0;
}

static void work_on_mutants(const struct arguments *args, struct board *b, size_t worker)
{
    uint64_t mutant;

    while (take(b, &mutant)) {
        const struct seeds_mutant *m = &args->simulator->mutants[mutant];
        char check[CHECK_BYTES] = "";
        uint64_t seed;

        if ((args->liveness && !m->liveness) || (args->witness && !m->witness) ||
            (args->images != SEEDS_NO_IMAGES && m->images == SEEDS_NO_IMAGES))
            continue;
        mutant_on = m->number;
        b->totals[worker].work++;
        seed = hunt(args, m, check);
        b->failures += seed == 0;
        printf("%-24s %8" PRIu64 "  %-24s %s\n", m->name, seed, seed == 0 ? "SURVIVES" : check, m->text);
        fflush(stdout);
    }
}

static int run_mutations(const struct arguments *args)
{
    const struct seeds_simulator *s = args->simulator;
    struct board *b;

    if (s->mutant_count == 0) {
        fprintf(stderr, "%s: mutations are in %s_mutants\n", s->name, s->name);
        return 2;
    }
    b = board_new(args, 0, s->mutant_count);
    printf("%-24s %8s  %-24s %s\n", "mutant", "seed", "caught by", "what is wrong");
    run_workers(args, b, work_on_mutants);
    printf("%s: %" PRIu64 " mutants, %" PRIu64 " survive %" PRIu64 " seeds\n", s->name, sum(b).work, b->failures,
           args->seeds);
    return b->failures == 0 ? 0 : 1;
}

static bool choose_mutant(struct arguments *args)
{
    const struct seeds_simulator *s = args->simulator;

    for (size_t i = 0; i < s->mutant_count; i++)
        if (strcmp(args->mutation, s->mutants[i].name) == 0) {
            args->liveness = args->liveness || s->mutants[i].liveness;
            args->witness = args->witness || s->mutants[i].witness;
            if (args->images == SEEDS_NO_IMAGES)
                args->images = s->mutants[i].images;
            mutant_on = s->mutants[i].number;
            return true;
        }
    return false;
}

/* --- arguments ---------------------------------------------------------------------------------------------------- */

static uint64_t *number_named(struct arguments *a, const char *option)
{
    const struct {
        const char *name;
        uint64_t *number;
    } numbers[] = {{"--seeds", &a->seeds},
                   {"--seed", &a->seed},
                   {"--seconds", &a->seconds},
                   {"--for", &a->wall_seconds},
                   {"--jobs", &a->jobs}};

    for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
        if (strcmp(option, numbers[i].name) == 0)
            return numbers[i].number;
    return NULL;
}

static bool parse(int argc, char **argv, struct arguments *a)
{
    for (int i = 1; i < argc; i++) {
        uint64_t *number = number_named(a, argv[i]);
        if (number != NULL && (++i == argc || value_parse_uint(argv[i], UINT64_MAX, number) != NULL))
            return false;
        if (number != NULL)
            continue;
        if (strcmp(argv[i], "--trace") == 0)
            a->trace = true;
        else if (strcmp(argv[i], "--shrink") == 0)
            a->shrink = true;
        else if (strcmp(argv[i], "--liveness") == 0)
            a->liveness = true;
        else if (strcmp(argv[i], "--witness") == 0)
            a->witness = true;
        else if (strcmp(argv[i], "--images") == 0)
            a->images = SEEDS_IMAGES;
        else if (strcmp(argv[i], "--mutations") == 0)
            a->mutations = true;
        else if (strcmp(argv[i], "--mutation") == 0 && i + 1 < argc)
            a->mutation = argv[++i];
        else if (strcmp(argv[i], "--hints") == 0 && i + 1 < argc)
            a->hints = argv[++i];
        else
            return false;
    }
    return true;
}

static void fill_in(struct arguments *a)
{
    if (a->seeds == 0)
        a->seeds = a->seed != 0 ? 1 : a->wall_seconds != 0 ? UINT32_MAX : 100;
    if (a->seed == 0)
        a->seed = 1;
}

int seeds_main(const struct seeds_simulator *s, int argc, char **argv)
{
    struct arguments args = {.simulator = s, .seconds = s->seconds};

    if (!parse(argc, argv, &args)) {
        fprintf(stderr,
                "usage: %s [--seeds N] [--seed S] [--seconds T] [--for W] [--jobs N]\n"
                "       [--liveness] [--witness] [--images] [--trace] [--shrink]\n"
                "       [--mutation NAME | --mutations [--hints FILE]]\n",
                s->name);
        return 2;
    }
    fill_in(&args);
    signal(SIGALRM, on_signal);
    signal(SIGSEGV, on_signal);
    signal(SIGFPE, on_signal);
    if (args.mutation != NULL && !choose_mutant(&args)) {
        fprintf(stderr, "%s: there is no mutation %s in this program\n", s->name, args.mutation);
        return 2;
    }
    return args.mutations ? run_mutations(&args) : run_seeds(&args);
}
