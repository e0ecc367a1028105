/* kv_bench -- CPU per operation of the key space alone: no network, no raft, no log.
 *
 *   kv_bench DIR [keys [puts [write buffer MiB [cache MiB [storage format [value bytes]]]]]]
 *
 * 48-byte keys in runs of 100 entries of one put each. Values have 256 bytes that compress well; with a size given they
 * are text that LZ4 compresses about three times. CPU time is that of the calling thread, and of the whole process:
 * RocksDB's flushes and compactions are in it. The bytes written are those of these too. */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/mem.h"
#include "base/prng.h"
#include "storage/kv/kv_store.h"

enum { KEY_BYTES = 48, VALUE_BYTES = 256, RUN = 100, LIST = 500, NOISE_BYTES = 16 << 20 };

struct bench {
    struct kv_backend *backend;
    struct kv_store *store;
    struct kv_view *view;
    struct arena arena;
    struct prng prng;
    uint64_t index;
    unsigned format;
    size_t value_bytes;
    uint8_t *noise;  /* values are slices of it; NULL: they are all alike */
    double own, all; /* CPU at the start of the part: this thread's, the process's */
};

static void check(err_t err, const char *what)
{
    if (err == OK)
        return;
    fprintf(stderr, "kv_bench: %s: %s\n", what, err_text(err));
    exit(1);
}

static double now(clockid_t clock)
{
    struct timespec t;

    clock_gettime(clock, &t);
    return (double)t.tv_sec * 1e6 + (double)t.tv_nsec / 1e3;
}

static void part_begin(struct bench *b)
{
    b->own = now(CLOCK_THREAD_CPUTIME_ID);
    b->all = now(CLOCK_PROCESS_CPUTIME_ID);
}

static void part_end(struct bench *b, const char *what, uint64_t operations)
{
    double own = now(CLOCK_THREAD_CPUTIME_ID) - b->own, all = now(CLOCK_PROCESS_CPUTIME_ID) - b->all;

    printf("%-34s %9.2f us, %9.2f with RocksDB's threads\n", what, own / (double)operations, all / (double)operations);
    fflush(stdout);
}

static long resident_kib(void)
{
    long pages = 0, resident = 0;
    FILE *f = fopen("/proc/self/statm", "r");

    if (f != NULL) {
        if (fscanf(f, "%ld %ld", &pages, &resident) != 2)
            resident = 0;
        fclose(f);
    }
    return resident * 4;
}

static double written_mib(void)
{
    unsigned long long bytes = 0;
    FILE *f = fopen("/proc/self/io", "r");

    if (f != NULL) {
        if (fscanf(f, "rchar: %*u wchar: %llu", &bytes) != 1)
            bytes = 0;
        fclose(f);
    }
    return (double)bytes / (1 << 20);
}

static struct bytes key_of(uint64_t i, char out[KEY_BYTES + 1])
{
    snprintf(out, KEY_BYTES + 1, "/registry/pods/some-namespace/some-pod-%09u", (unsigned)(i % 1000000000));
    return bytes_of(out, KEY_BYTES);
}

/* `key_number` decides which key the i-th put writes. */
static void puts_of(struct bench *b, uint64_t count, uint64_t (*key_number)(struct bench *b, uint64_t i, uint64_t keys),
                    uint64_t keys)
{
    uint8_t value[VALUE_BYTES];

    memset(value, 'v', sizeof value);
    for (uint64_t i = 0; i < count;) {
        kv_run_begin(b->store);
        for (int r = 0; r < RUN && i < count; r++, i++) {
            char key[KEY_BYTES + 1];
            const uint8_t *data = b->noise == NULL ? value : b->noise + prng_below(&b->prng, NOISE_BYTES);
            struct kv_txn t;
            memcpy(value, &i, sizeof i);
            kv_txn_begin(b->store, &t);
            check(kv_txn_put(&t, key_of(key_number(b, i, keys), key), bytes_of(data, b->value_bytes), 0, &b->arena,
                             NULL, NULL, NULL),
                  "put");
            kv_txn_end(&t);
            b->index++;
        }
        kv_view_unref(b->view);
        check(kv_run_commit(b->store, b->index, 1, &b->view), "commit");
        arena_reset(&b->arena);
    }
}

static uint64_t in_order(struct bench *b, uint64_t i, uint64_t keys)
{
    (void)b;
    return i % keys;
}

static uint64_t at_random(struct bench *b, uint64_t i, uint64_t keys)
{
    (void)i;
    return prng_below(&b->prng, keys);
}

static uint64_t among_hot(struct bench *b, uint64_t i, uint64_t keys)
{
    (void)i;
    return prng_below(&b->prng, keys < 10000 ? keys : 10000);
}

static void gets(struct bench *b, uint64_t count, uint64_t keys)
{
    for (uint64_t i = 0; i < count; i++) {
        char key[KEY_BYTES + 1];
        struct kv_pair pair;
        check(kv_view_get(b->view, key_of(prng_below(&b->prng, keys), key), 0, &b->arena, &pair), "get");
        arena_reset(&b->arena);
    }
}

static uint64_t scan(struct bench *b, struct kv_range range, int64_t rev, uint64_t max)
{
    struct kv_scan *s;
    struct kv_pair pair;
    uint64_t n = 0;
    err_t err = OK;

    check(kv_scan_open(b->view, range, rev, true, &s), "scan");
    while (n < max && (err = kv_scan_next(s, &pair)) == OK)
        n++;
    if (err != OK && err != ERR_NOT_FOUND)
        check(err, "scan");
    kv_scan_close(s);
    return n;
}

static void reads(struct bench *b, uint64_t keys)
{
    struct kv_range all = {BYTES_LIT("\0"), BYTES_LIT("\0")};
    int64_t rev = kv_view_revision(b->view), count;
    uint64_t n = 0;
    char key[KEY_BYTES + 1];

    gets(b, 20000, keys);
    part_begin(b);
    gets(b, 200000, keys);
    part_end(b, "get, any key", 200000);
    gets(b, 20000, 1000);
    part_begin(b);
    gets(b, 200000, 1000);
    part_end(b, "get, 1000 hot keys", 200000);

    n = scan(b, all, 0, UINT64_MAX);
    part_begin(b);
    n = scan(b, all, 0, UINT64_MAX);
    part_end(b, "scan of everything, per key", n);
    part_begin(b);
    for (n = 0; n < 200000;)
        n += scan(b, (struct kv_range){key_of(prng_below(&b->prng, keys - keys / 10), key), BYTES_LIT("\0")}, 0, LIST);
    part_end(b, "scans of 500, per key", n);
    part_begin(b);
    for (n = 0; n < 200000;)
        n += scan(b, all, 0, LIST);
    part_end(b, "the same scan of 500, per key", n);
    part_begin(b);
    n = scan(b, all, rev - 5000, UINT64_MAX);
    part_end(b, "scan 5000 changes ago, per key", n);
    part_begin(b);
    for (n = 0; n < 2000; n++)
        check(kv_view_count(b->view, (struct kv_range){key_of(prng_below(&b->prng, keys), key), BYTES_LIT("\0")},
                            rev - 500, &count),
              "count");
    part_end(b, "count of a page's rest", n);
}

static void compaction(struct bench *b)
{
    int64_t rev = kv_view_revision(b->view), compact_rev, hash_rev;
    bool done = false;
    uint32_t hash;

    part_begin(b);
    check(kv_view_hash_kv(b->view, 0, &hash, &compact_rev, &hash_rev), "hash");
    part_end(b, "HashKV, per change", (uint64_t)rev);
    kv_run_begin(b->store);
    check(kv_run_compact(b->store, rev), "compact");
    kv_view_unref(b->view);
    check(kv_run_commit(b->store, ++b->index, 1, &b->view), "commit");
    part_begin(b);
    while (!done)
        check(kv_compact_step(b->store, 1000, &done), "compact step");
    part_end(b, "compaction, per change", (uint64_t)rev);
    kv_view_unref(b->view);
    b->view = kv_store_view(b->store);
}

static void at_rest(struct bench *b, uint64_t keys)
{
    const struct bytes all = {0};

    check(kv_store_flush(b->store), "flush");
    for (int t = 0; t < KV_TABLE_COUNT; t++)
        check(b->backend->ops->compact_tables(b->backend, (enum kv_table)t, all, all), "merge");
    printf("at rest                            %9.1f MiB for %.1f MiB of values\n",
           (double)b->backend->ops->disk_bytes(b->backend) / (1 << 20), (double)(keys * b->value_bytes) / (1 << 20));
}

/* Phrases from a small vocabulary, each followed by a random number. */
static uint8_t *noise_new(struct prng *prng, size_t bytes)
{
    enum { PHRASES = 24, PHRASE_BYTES = 28, NUMBER_BYTES = 4 };
    uint8_t *noise = mem_alloc(bytes), phrases[PHRASES][PHRASE_BYTES];
    size_t phrase = 0;

    for (size_t i = 0; i < sizeof phrases; i++)
        phrases[i / PHRASE_BYTES][i % PHRASE_BYTES] = (uint8_t)prng_next(prng);
    for (size_t i = 0; i < bytes; i++) {
        const size_t at = i % (PHRASE_BYTES + NUMBER_BYTES);

        if (at == 0)
            phrase = (size_t)prng_below(prng, PHRASES);
        noise[i] = at < PHRASE_BYTES ? phrases[phrase][at] : (uint8_t)prng_next(prng);
    }
    return noise;
}

static void open_all(struct bench *b, const struct rocksdb_backend_options *o)
{
    struct kv_store_options store = {.heads_bytes_max = 16 << 20};
    char report[256];

    check(rocksdb_backend_open(o, report, sizeof report, &b->backend), report);
    store.backend = b->backend;
    check(kv_store_open(&store, report, sizeof report, &b->store), report);
    kv_store_set_format(b->store, b->format);
    b->view = kv_store_view(b->store);
}

static void close_all(struct bench *b)
{
    kv_view_unref(b->view);
    kv_store_close(b->store);
    b->backend->ops->close(b->backend);
}

int main(int argc, char **argv)
{
    uint64_t keys = argc > 2 ? strtoull(argv[2], NULL, 10) : 100000,
             count = argc > 3 ? strtoull(argv[3], NULL, 10) : 200000;
    struct rocksdb_backend_options o = {.path = argc > 1 ? argv[1] : NULL,
                                        .write_buffer_bytes = (argc > 4 ? strtoull(argv[4], NULL, 10) : 4) << 20,
                                        .cache_bytes = (argc > 5 ? strtoull(argv[5], NULL, 10) : 8) << 20,
                                        .record_bytes = 32 << 20,
                                        .create = true};
    struct bench b = {.format = argc > 6 ? (unsigned)strtoul(argv[6], NULL, 10) : KV_FORMAT_NEWEST,
                      .value_bytes = argc > 7 ? strtoul(argv[7], NULL, 10) : VALUE_BYTES};

    if (o.path == NULL || keys == 0 || b.format < KV_FORMAT_INLINE || b.format > KV_FORMAT_NEWEST) {
        fprintf(stderr,
                "usage: kv_bench DIR [keys [puts [write buffer MiB [cache MiB [storage format [value bytes]]]]]]\n");
        return 1;
    }
    prng_init(&b.prng, 1);
    if (argc > 7)
        b.noise = noise_new(&b.prng, NOISE_BYTES + b.value_bytes);
    open_all(&b, &o);
    printf("resident after open                %9ld KiB\n", resident_kib());
    part_begin(&b);
    puts_of(&b, keys, in_order, keys);
    part_end(&b, "put, new keys in order", keys);
    part_begin(&b);
    puts_of(&b, count, at_random, keys);
    part_end(&b, "put, any key", count);
    part_begin(&b);
    puts_of(&b, count, among_hot, keys);
    part_end(&b, "put, 10000 hot keys", count);
    printf("written by the puts                %9.1f MiB\n", written_mib());
    reads(&b, keys);
    compaction(&b);
    at_rest(&b, keys);
    printf("resident at the end                %9ld KiB\n", resident_kib());
    part_begin(&b);
    close_all(&b);
    open_all(&b, &o);
    part_end(&b, "close and open", 1);
    close_all(&b);
    arena_deinit(&b.arena);
    mem_free(b.noise);
    return 0;
}
