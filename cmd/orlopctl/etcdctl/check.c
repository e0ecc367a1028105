/* check -- writes a known load and says whether the cluster bears it. What it wrote is removed
 * again. */
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/cli/progress.h"
#include "base/mem.h"
#include "base/os/shell.h"
#include "base/prng.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/http.h"
#include "cmd/orlopctl/print/print.h"

enum { TICK_MS = 5, KEY_BYTES = 256, VALUE_BYTES = 1024 };
#define SLOWEST_MAX   0.5 /* seconds that perf lets pass */
#define DEVIATION_MAX 0.1

struct load {
    const char *names[3];
    unsigned clients; /* requests under way */
    double rate;      /* perf: per second */
    uint64_t pairs;   /* datascale */
};
static const struct load loads[] = {
    {{"s", "small", "S"}, 50, 150, 10000},
    {{"m", "medium", "M"}, 200, 1000, 100000},
    {{"l", "large", "L"}, 500, 8000, 1000000},
    {{"xl", "xLarge", "XL"}, 1000, 15000, 3000000},
};

static const struct load *load_of(const struct ctl *c)
{
    const char *name = line_text(&c->line, "load");

    for (size_t i = 0; i < ARRAY_LEN(loads); i++) {
        for (size_t n = 0; n < 3; n++) {
            if (strcmp(name, loads[i].names[n]) == 0)
                return &loads[i];
        }
    }
    ctl_fail(CTL_BAD_FEATURE, "unknown load option %s", name);
}

/* --- writing ---------------------------------------------------------------------------------- */

struct run {
    struct ctl *c;
    const char *prefix;
    struct prng prng;
    unsigned under_way;
    uint64_t done;
    double slowest, sum, squares; /* of latencies, in seconds */
    const char *error;            /* the first one */
};

struct write {
    struct run *run;
    struct orlop_stream *stream;
    int64_t began_ms;
};

static void written(void *ctx, struct orlop_reply *reply)
{
    struct write *w = ctx;
    struct run *run = w->run;
    double seconds = (double)(ctl_now_ms() - w->began_ms) / 1000;

    if (orlop_code(reply) != ORLOP_OK && run->error == NULL)
        run->error =
            (const char *)arena_copy(&run->c->arena, bytes_of(orlop_text(reply), strlen(orlop_text(reply)) + 1)).data;
    run->under_way--;
    run->done++;
    run->slowest = seconds > run->slowest ? seconds : run->slowest;
    run->sum += seconds;
    run->squares += seconds * seconds;
    orlop_reply_free(reply);
    orlop_close(w->stream);
    mem_free(w);
}

static void start_write(struct run *run)
{
    struct write *w = mem_zalloc(sizeof *w);
    char key[KEY_BYTES], value[VALUE_BYTES];
    int len = snprintf(key, sizeof key, "%s%016" PRIx64, run->prefix, prng_next(&run->prng));
    struct orlop_request *r;

    memset(value, 'v', sizeof value);
    for (size_t i = len < 0 || len > KEY_BYTES ? KEY_BYTES : (size_t)len; i < KEY_BYTES; i++)
        key[i] = 'k';
    *w = (struct write){.run = run, .began_ms = ctl_now_ms()};
    r = orlop_put(run->c->client, (struct orlop_bytes){key, sizeof key}, (struct orlop_bytes){value, sizeof value});
    run->under_way++;
    w->stream = orlop_open(orlop_with(r, ORLOP_TIMEOUT_MS, ctl_timeout_ms(run->c)), written, w);
}

static void begin(struct ctl *c, struct run *run)
{
    struct orlop_reply *reply;

    *run = (struct run){.c = c, .prefix = line_text(&c->line, "prefix")};
    if (*run->prefix == '\0' || strlen(run->prefix) > KEY_BYTES / 2)
        ctl_fail(CTL_BAD_ARGUMENTS, "--prefix must be 1 to %d bytes long", KEY_BYTES / 2);
    prng_init(&run->prng, (uint64_t)ctl_now_ms());
    reply = orlop_call(
        orlop_with(orlop_with(orlop_get(ctl_client(c), orlop_str(run->prefix)), ORLOP_PREFIX, 1), ORLOP_COUNT_ONLY, 1));
    if (orlop_code(reply) != ORLOP_OK)
        ctl_fail(CTL_ERROR, "%s", orlop_text(reply));
    if (orlop_count(reply) > 0)
        ctl_fail(CTL_INTERRUPTED,
                 "prefix %s already has keys; choose another --prefix, or delete them with: orlopctl del --prefix %s",
                 run->prefix, shell_operand(&c->arena, run->prefix));
    orlop_reply_free(reply);
    ctl_catch_signals(c);
}

/* Removes what was written, also after Ctrl-C, and compacts and defragments if it is asked for. */
static void clean_up(struct run *run)
{
    struct ctl *c = run->c;
    const Etcdserverpb__DeleteRangeResponse *m =
        ctl_call(c, orlop_with(orlop_delete(c->client, orlop_str(run->prefix)), ORLOP_PREFIX, 1),
                 &etcdserverpb__delete_range_response__descriptor);

    if (line_has(&c->line, "auto-compact") && m->header != NULL)
        orlop_reply_free(orlop_call(orlop_with(orlop_compact(c->client, m->header->revision), ORLOP_PHYSICAL, 1)));
    if (line_has(&c->line, "auto-defrag"))
        ctl_defrag_each(c, ctl_endpoints(c));
    if (c->signal != 0)
        ctl_fail(CTL_INTERRUPTED, "interrupted");
    if (run->error != NULL)
        ctl_fail(CTL_ERROR, "%s", run->error);
}

/* --- perf ------------------------------------------------------------------------------------- */

static void wait_for_writes(struct run *run)
{
    int signal = run->c->signal;

    run->c->signal = 0; /* or nothing would wait any more */
    while (run->under_way > 0)
        ctl_next(run->c, run->c->client, NULL, TICK_MS);
    if (signal != 0)
        run->c->signal = signal;
}

void ctl_check_perf(struct ctl *c)
{
    const struct load *load = load_of(c);
    struct progress progress = {.what = "writing"};
    const char *duration = line_text(&c->line, "duration");
    int64_t duration_ms = line_ms(&c->line, "duration");
    double throughput, deviation, mean;
    int64_t began_ms, elapsed_ms;
    uint64_t started = 0;
    struct run run;
    bool fast, even, steady;

    begin(c, &run);
    began_ms = ctl_now_ms();
    while ((elapsed_ms = ctl_now_ms() - began_ms) < duration_ms && c->signal == 0) {
        for (; run.under_way < load->clients && (double)started < (double)elapsed_ms * load->rate / 1000; started++)
            start_write(&run);
        progress_show(&progress, duration, (double)elapsed_ms / (double)duration_ms);
        ctl_next(c, c->client, NULL, TICK_MS);
    }
    progress_end(&progress);
    throughput = (double)run.done / ((double)elapsed_ms / 1000);
    wait_for_writes(&run);
    clean_up(&run);
    mean = run.sum / (double)run.done;
    deviation = sqrt(fmax(0, run.squares / (double)run.done - mean * mean));
    fast = throughput > 0.9 * load->rate;
    even = run.slowest <= SLOWEST_MAX;
    steady = deviation <= DEVIATION_MAX;
    printf("%s %.0f writes/s\n", fast ? "PASS: Throughput is" : "FAIL: Throughput too low:", throughput);
    printf("%s %fs\n", even ? "PASS: Slowest request took" : "FAIL: Slowest request took too long:", run.slowest);
    printf("%s %fs\n", steady ? "PASS: Stddev is" : "FAIL: Stddev too high:", deviation);
    puts(fast && even && steady ? "PASS" : "FAIL");
    ctl_end(c, fast && even && steady ? CTL_OK : CTL_ERROR);
}

/* --- datascale -------------------------------------------------------------------------------- */

/* What the server says about itself: the bytes of memory it has. */
static double server_memory(struct ctl *c)
{
    static const char name[] = "\nprocess_resident_memory_bytes ";
    struct buf page = {0};
    const char *value, *endpoint = ctl_endpoints(c)[0], *why = http_get(c, endpoint, "/metrics", &page);
    double bytes;

    if (why != NULL)
        ctl_fail(CTL_BAD_CONNECTION, "cannot read /metrics of %s: %s", endpoint, why);
    value = strstr((const char *)page.data, name);
    if (value == NULL)
        ctl_fail(CTL_ERROR, "cannot measure memory use: the server's /metrics does not report it");
    bytes = strtod(value + strlen(name), NULL);
    buf_deinit(&page);
    return bytes;
}

void ctl_check_datascale(struct ctl *c)
{
    const struct load *load = load_of(c);
    struct progress progress = {.what = "writing"};
    uint64_t started = 0;
    struct run run;
    double before, after;
    char total[32];

    begin(c, &run);
    before = server_memory(c);
    printf("Start data scale check for work load [%" PRIu64 " key-value pairs, %d bytes per key-value, %u concurrent "
           "clients].\n",
           load->pairs, VALUE_BYTES, load->clients);
    fflush(stdout);
    snprintf(total, sizeof total, "%" PRIu64, load->pairs);
    while (run.done < load->pairs && c->signal == 0 && run.error == NULL) {
        for (; run.under_way < load->clients && started < load->pairs; started++)
            start_write(&run);
        progress_show(&progress, total, (double)run.done / (double)load->pairs);
        ctl_next(c, c->client, NULL, TICK_MS);
    }
    progress_end(&progress);
    wait_for_writes(&run);
    after = server_memory(c);
    clean_up(&run);
    printf("PASS: Approximate system memory used : %.2f MB.\n", fmax(0, after - before) / 1024 / 1024);
}
