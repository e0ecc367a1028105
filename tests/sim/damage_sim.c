/* damage_sim -- a store on RocksDB whose files are damaged, or cannot be read for a moment.
 *
 *   damage_sim [--seeds N] [--seed N] [--deaf [--blind]]
 *
 * One rule: every reader gets the right answer or an error. A small store with many table files is
 * made once and asked for everything. Then each seed takes a copy and flips one bit in it, or lets
 * one read fail, and asks again. After a read that failed once all answers are right, and nothing
 * is called damaged. With an odd seed indexes and filters of the files are in pieces, as those of
 * large stores are. The seed also chooses the storage format: 1, 2, or a change to 2 that has
 * converted no old row yet. The last question converts the rest, and then everything back.
 *
 * RocksDB 7.8.3 had a fault that let iterators end early without an error. With --deaf the tables
 * have it, everywhere: no iterator tells of an error. The readers must notice by themselves. Only
 * what nobody has counted is left out then: short tables of meta, which may lie in one block, and
 * old versions of keys that were deleted since. --blind is the canary: they do not look, and must
 * be caught. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/crc32c.h"
#include "base/prng.h"
#include "storage/kv/kv_store.h"

enum {
    KEYS = 1200,
    ROUNDS = 3,
    RUN = 40,
    LEASE = 77,
    VALUE_BYTES_MAX = 900, /* but one value in ten is large enough for a reference */
    FILE_BYTES = 48 << 10,
    PAGE = 100,
    FILES_MAX = 400,
    READS_MAX = 400, /* about as many as all questions need */
};

enum history { ALL_FORMAT_1, ALL_FORMAT_2, CHANGED_LATE, HISTORY_COUNT };
enum { STORES = 2 * HISTORY_COUNT }; /* each with both sizes of cache */

static bool deaf, blind;
static enum history history;
static char root[64];
static size_t cache_bytes; /* every store is large beside a cache of nothing */

/* --- reads that fail ------------------------------------------------------------------------------------- */

static int reads_left = -1; /* until one fails; < 0: none does */

/* In the place of the system's: RocksDB knows it under its old name. */
ssize_t pread_of_rocksdb(int fd, void *out, size_t len, off_t at) __asm__("pread");

ssize_t pread_of_rocksdb(int fd, void *out, size_t len, off_t at)
{
    if (reads_left >= 0 && reads_left-- == 0) {
        errno = EIO;
        return -1;
    }
    return syscall(SYS_pread64, fd, out, len, at);
}

/* --- tables ---------------------------------------------------------------------------------------------- */

struct tables {
    struct kv_backend *backend;
    struct kv_store *store;
    struct kv_backend_ops ops;
};

static err_t no_error(const struct kv_iter *i)
{
    (void)i;
    return OK;
}

static bool nothing_read(const struct kv_iter *i)
{
    (void)i;
    return false;
}

static err_t open_backend(const char *name, bool read_only, struct kv_backend **out)
{
    char path[128], report[1024];
    struct rocksdb_backend_options o = {.record_bytes = 256 << 10,
                                        .path = path,
                                        .cache_bytes = cache_bytes,
                                        .write_buffer_bytes = 256 << 10,
                                        .file_bytes = FILE_BYTES,
                                        .create = !read_only,
                                        .read_only = read_only};

    snprintf(path, sizeof path, "%s/%s", root, name);
    return rocksdb_backend_open(&o, report, sizeof report, out);
}

static err_t tables_open(struct tables *t, const char *name)
{
    struct kv_store_options s = {0};
    char report[1024];
    err_t err;

    *t = (struct tables){0};
    err = open_backend(name, false, &t->backend);
    if (err != OK)
        return err;
    t->ops = *t->backend->ops;
    if (deaf)
        t->ops.iter_error = no_error;
    if (blind)
        t->ops.iter_read_files = nothing_read;
    t->backend->ops = &t->ops;
    s.backend = t->backend;
    return kv_store_open(&s, report, sizeof report, &t->store);
}

static void tables_close(struct tables *t)
{
    kv_store_close(t->store);
    if (t->backend != NULL)
        t->backend->ops->close(t->backend);
}

static void must(err_t err, const char *what)
{
    if (err == OK)
        return;
    fprintf(stderr, "damage_sim: %s: %s\n", what, err_text(err));
    exit(2);
}

static struct bytes key_of(int i, char out[32])
{
    snprintf(out, 32, "/things/%05d", i);
    return bytes_str(out);
}

/* --- questions ------------------------------------------------------------------------------------------- */

struct answer {
    err_t err;
    uint64_t digest;
};

static void add(struct answer *a, struct bytes b)
{
    a->digest = a->digest * 31 + crc32c_update(0, b.data, b.len);
}

static void list(struct kv_view *v, struct kv_range range, int64_t rev, size_t limit, struct answer *a)
{
    struct kv_scan *scan;
    struct kv_pair p;
    size_t n = 0;

    a->err = kv_scan_open(v, range, rev, true, &scan);
    if (a->err != OK)
        return;
    while ((limit == 0 || n < limit) && (a->err = kv_scan_next(scan, &p)) == OK) {
        add(a, p.key);
        add(a, p.value);
        n++;
        if (n == limit)
            a->err = kv_scan_check(scan, p.key);
        if (a->err != OK)
            break;
    }
    if (a->err == ERR_NOT_FOUND)
        a->err = OK;
    kv_scan_close(scan);
}

static const struct kv_range everything = {{(const uint8_t *)"", 1}, {(const uint8_t *)"", 1}};

static void list_all(struct kv_view *v, struct answer *a)
{
    list(v, everything, 0, 0, a);
}

static void list_old(struct kv_view *v, struct answer *a)
{
    list(v, everything, kv_view_compact_rev(v) + 10, 0, a);
}

static void list_some(struct kv_view *v, struct answer *a)
{
    for (int i = 0; i + 50 < KEYS && a->err == OK; i += 90) {
        char from[32], to[32];
        list(v, (struct kv_range){key_of(i, from), key_of(i + 50, to)}, 0, 0, a);
    }
}

static void list_pages(struct kv_view *v, struct answer *a)
{
    for (int i = 0; i < KEYS && a->err == OK; i += 250) {
        char from[32];
        list(v, (struct kv_range){key_of(i, from), everything.end}, 0, PAGE, a);
    }
}

static void count_at(struct kv_view *v, int64_t rev, struct answer *a)
{
    for (int i = 0; i + 300 < KEYS && a->err == OK; i += 111) {
        char from[32], to[32];
        int64_t n = 0;
        a->err = kv_view_count(v, (struct kv_range){key_of(i, from), key_of(i + 300, to)}, rev, &n);
        add(a, bytes_of(&n, sizeof n));
    }
}

static void counts(struct kv_view *v, struct answer *a)
{
    count_at(v, 0, a);
}

static void old_counts(struct kv_view *v, struct answer *a)
{
    count_at(v, kv_view_compact_rev(v) + 10, a);
}

static void gets(struct kv_view *v, struct answer *a)
{
    struct arena arena = {0};

    for (int i = 0; i < KEYS && a->err == OK; i += 7) {
        char key[32];
        struct kv_pair p = {0};
        a->err = kv_view_get(v, key_of(i, key), i % 2 == 0 ? 0 : kv_view_compact_rev(v) + 10, &arena, &p);
        if (a->err == OK)
            add(a, p.value);
        if (a->err == ERR_NOT_FOUND)
            a->err = OK;
    }
    arena_deinit(&arena);
}

static void changes(struct kv_view *v, struct answer *a)
{
    struct kv_history *h;
    struct kv_change c;

    a->err = kv_history_open(v, kv_view_compact_rev(v) + 1, &h);
    if (a->err != OK)
        return;
    while ((a->err = kv_history_next(h, &c)) == OK)
        add(a, c.record);
    if (a->err == ERR_NOT_FOUND)
        a->err = OK;
    kv_history_close(h);
}

static void copy_rows(struct kv_rows *r, struct answer *a)
{
    struct bytes key, value;

    while (a->err == OK && (a->err = kv_rows_next(r, &key, &value)) == OK) {
        add(a, key);
        add(a, value);
    }
    if (a->err == ERR_NOT_FOUND)
        a->err = OK;
    kv_rows_free(r);
}

static void copy(struct kv_view *v, struct answer *a)
{
    copy_rows(kv_rows_of_history(v), a);
}

static void copy_leases(struct kv_view *v, struct answer *a)
{
    copy_rows(kv_rows_of_meta(v, KV_META_LEASE, (struct bytes){0}), a);
}

static void hashes(struct kv_view *v, struct answer *a)
{
    uint32_t hash[2] = {0};
    int64_t compact_rev, hash_rev;

    a->err = kv_view_hash_kv(v, 0, &hash[0], &compact_rev, &hash_rev);
    if (a->err == OK)
        a->err = kv_view_hash_kv(v, kv_view_compact_rev(v) + 10, &hash[1], &compact_rev, &hash_rev);
    add(a, bytes_of(hash, sizeof hash));
}

static void hash_all(struct kv_view *v, struct answer *a)
{
    uint32_t hash = 0;

    a->err = kv_view_hash(v, &hash);
    add(a, bytes_of(&hash, sizeof hash));
}

static const struct question {
    const char *name;
    void (*ask)(struct kv_view *v, struct answer *a);
    bool uncounted; /* nobody knows how many rows it takes */
} questions[] = {
    {"a list of everything", list_all, false},
    {"an old list", list_old, true},
    {"short lists", list_some, false},
    {"pages", list_pages, false},
    {"counts", counts, false},
    {"old counts", old_counts, true},
    {"single keys", gets, false},
    {"changes", changes, false},
    {"a copy", copy, false},
    {"a copy of the leases", copy_leases, true},
    {"HashKV", hashes, false},
    {"the hash of everything", hash_all, true},
};

enum { QUESTIONS = ARRAY_LEN(questions) };

static void ask_all(struct tables *t, struct answer out[QUESTIONS])
{
    struct kv_view *v = kv_store_view(t->store);

    for (size_t i = 0; i < QUESTIONS; i++) {
        out[i] = (struct answer){0};
        if (!deaf || !questions[i].uncounted)
            questions[i].ask(v, &out[i]);
    }
    kv_view_unref(v);
}

/* --- orders: what is done must be done whole ------------------------------------------------------------- */

static err_t delete_range(struct kv_store *s, struct kv_range range, struct answer *a)
{
    struct arena arena = {0};
    struct kv_pairs pairs;
    struct kv_txn t;
    int64_t count;
    err_t err;

    kv_txn_begin(s, &t);
    err = kv_txn_range(&t, range, 0, 0, false, &arena, &pairs, &count);
    for (size_t i = 0; err == OK && i < pairs.count; i++) {
        add(a, pairs.items[i].key);
        err = kv_txn_delete(&t, pairs.items[i].key, &arena, NULL);
    }
    kv_txn_end(&t);
    arena_deinit(&arena);
    return err;
}

static void convert(struct kv_store *s, struct answer *a)
{
    struct kv_view *view;
    bool done = false;

    if (a->err == OK)
        kv_store_set_format(s, KV_FORMAT_REFERENCES);
    while (a->err == OK && !done)
        a->err = kv_convert_step(s, &done);
    if (a->err != OK)
        return;
    view = kv_store_view(s);
    list_all(view, a);
    kv_view_unref(view);
}

static void change(struct tables *t, struct answer *a)
{
    struct arena arena = {0};
    struct kv_view *view = NULL;
    const int64_t ending[] = {LEASE, LEASE + 1};
    struct bytes *keys;
    size_t count = 0;
    char from[32], to[32];
    bool done = false;

    kv_run_begin(t->store);
    kv_run_end_leases(t->store, ending, ARRAY_LEN(ending));
    a->err = kv_run_lease_keys(t->store, LEASE, &arena, &keys, &count);
    add(a, bytes_of(&count, sizeof count));
    if (a->err == OK)
        a->err = delete_range(t->store, (struct kv_range){key_of(100, from), key_of(900, to)}, a);
    if (a->err == OK)
        a->err = kv_run_compact(t->store, kv_run_revision(t->store) - 30);
    if (a->err == OK)
        a->err = kv_run_commit(t->store, 1000000, 1, &view);
    kv_view_unref(view);
    while (a->err == OK && !done)
        a->err = kv_compact_step(t->store, 500, &done);
    if (a->err == OK) {
        view = kv_store_view(t->store);
        hashes(view, a);
        if (a->err == OK)
            copy(view, a);
        kv_view_unref(view);
    }
    convert(t->store, a);
    arena_deinit(&arena);
}

/* --- the store ------------------------------------------------------------------------------------------- */

static void write_runs(struct kv_store *s, struct prng *random, uint64_t *index, int first_key)
{
    uint8_t value[KV_INLINE_BYTES_MAX + 1 + VALUE_BYTES_MAX];
    struct arena arena = {0};

    for (int i = first_key; i < KEYS; i += RUN) {
        struct kv_view *view;
        kv_run_begin(s);
        for (int k = i; k < i + RUN; k++) {
            struct kv_txn t;
            char key[32];
            size_t len =
                prng_below(random, VALUE_BYTES_MAX) + (prng_below(random, 10) == 0 ? KV_INLINE_BYTES_MAX + 1 : 0);
            for (size_t b = 0; b < len; b++)
                value[b] = (uint8_t)prng_next(random);
            kv_txn_begin(s, &t);
            if (prng_below(random, 8) == 0) {
                err_t err = kv_txn_delete(&t, key_of(k, key), &arena, NULL);
                must(err == ERR_NOT_FOUND ? OK : err, "delete");
            } else {
                must(kv_txn_put(&t, key_of(k, key), bytes_of(value, len), k % 9 == 0 ? LEASE : 0, &arena, NULL, NULL,
                                NULL),
                     "put");
            }
            kv_txn_end(&t);
        }
        kv_run_meta_put(s, KV_META_LEASE, bytes_of(&i, sizeof i), bytes_of(value, 200));
        must(kv_run_commit(s, ++*index, 1, &view), "commit");
        kv_view_unref(view);
    }
    arena_deinit(&arena);
}

static void make_store(void)
{
    const struct bytes all = {0};
    struct tables t;
    struct prng random;
    uint64_t index = 0;

    prng_init(&random, 1);
    must(tables_open(&t, "whole"), "make a store");
    for (int round = 0; round < ROUNDS; round++) {
        struct kv_view *view;
        bool done = false;
        if (history == ALL_FORMAT_2 || (history == CHANGED_LATE && round == ROUNDS - 1))
            kv_store_set_format(t.store, KV_FORMAT_REFERENCES);
        write_runs(t.store, &random, &index, history == CHANGED_LATE && round == ROUNDS - 1 ? KEYS / 2 : 0);
        if (round == 1) {
            kv_run_begin(t.store);
            must(kv_run_compact(t.store, kv_run_revision(t.store) - KEYS / 2), "compact");
            must(kv_run_commit(t.store, ++index, 1, &view), "commit");
            kv_view_unref(view);
            while (!done)
                must(kv_compact_step(t.store, 1000, &done), "compaction");
        }
        must(kv_store_flush(t.store), "flush");
        for (int table = 0; round < 2 && table < KV_TABLE_COUNT; table++)
            must(t.backend->ops->compact_tables(t.backend, (enum kv_table)table, all, all), "merge files");
    }
    tables_close(&t);
}

static void copy_store(void)
{
    char command[256];

    snprintf(command, sizeof command, "rm -rf %s/copy && cp -r %s/whole %s/copy", root, root, root);
    if (system(command) != 0)
        must(ERR_IO, command);
}

/* --- faults ---------------------------------------------------------------------------------------------- */

/* The table files of the copy, in the order of their names. */
static int name_cmp(const void *a, const void *b)
{
    return strcmp(a, b);
}

static size_t table_files(char names[FILES_MAX][32])
{
    char path[128];
    struct dirent *entry;
    size_t count = 0;
    DIR *dir;

    snprintf(path, sizeof path, "%s/copy", root);
    dir = opendir(path);
    while (dir != NULL && (entry = readdir(dir)) != NULL && count < FILES_MAX)
        if (strstr(entry->d_name, ".sst") != NULL)
            snprintf(names[count++], 32, "%.31s", entry->d_name);
    if (dir != NULL)
        closedir(dir);
    qsort(names, count, sizeof names[0], name_cmp);
    return count;
}

/* At the beginning, anywhere, among the blocks about others, in the footer. */
static off_t some_place(struct prng *random, off_t bytes)
{
    static const off_t from_end[] = {2000, 53};
    uint64_t where = prng_below(random, 5);

    if (where < 2 || bytes < from_end[0])
        return (off_t)prng_below(random, bytes < 4000 ? (uint64_t)bytes : 4000);
    if (where == 2)
        return (off_t)prng_below(random, (uint64_t)bytes);
    return bytes - 1 - (off_t)prng_below(random, (uint64_t)from_end[where - 3]);
}

static void flip_bit(struct prng *random, char *what, size_t what_size)
{
    static char names[FILES_MAX][32];
    size_t count = table_files(names);
    const char *name = names[prng_below(random, count)];
    char path[192];
    struct stat st;
    uint8_t byte;
    off_t at;
    int fd;

    snprintf(path, sizeof path, "%s/copy/%s", root, name);
    fd = open(path, O_RDWR | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &st) != 0)
        must(ERR_IO, path);
    at = some_place(random, st.st_size);
    if (pread(fd, &byte, 1, at) != 1)
        must(ERR_IO, path);
    byte ^= (uint8_t)(1u << prng_below(random, 8));
    if (pwrite(fd, &byte, 1, at) != 1)
        must(ERR_IO, path);
    close(fd);
    snprintf(what, what_size, "a bit of %s at byte %lld of %lld", name, (long long)at, (long long)st.st_size);
}

/* What `orloputl check` asks: every bit of a table file counts. */
static bool is_found(void)
{
    struct kv_backend *b;
    char report[1024];
    err_t err = open_backend("copy", true, &b);

    if (err != OK)
        return true;
    err = b->ops->verify(b, NULL, report, sizeof report);
    b->ops->close(b);
    return err == ERR_CORRUPT;
}

/* --- seeds ----------------------------------------------------------------------------------------------- */

struct totals {
    unsigned right, errors, refused, wrong;
};

static void judge(struct totals *n, uint64_t seed, const char *what, const char *name, const struct answer *a,
                  const struct answer *want, bool must_answer)
{
    if (a->err == OK && a->digest == want->digest) {
        n->right++;
    } else if (a->err != OK && !must_answer) {
        n->errors++;
    } else {
        n->wrong++;
        printf("seed %llu: FAILED: %s: %s gives %s\n", (unsigned long long)seed, what, name,
               a->err == OK ? "a wrong answer" : err_text(a->err));
    }
}

static void run_seed(uint64_t seed, const struct answer want[QUESTIONS + 1], struct totals *n)
{
    struct answer got[QUESTIONS], changed = {0};
    struct prng random;
    struct tables t;
    char what[128] = "a read that fails once";
    bool passing;
    err_t err;

    prng_init(&random, seed);
    passing = !deaf && prng_below(&random, 3) == 0;
    copy_store();
    if (passing)
        reads_left = (int)prng_below(&random, READS_MAX);
    else
        flip_bit(&random, what, sizeof what);
    if (!passing && !is_found())
        judge(n, seed, what, "a check", &(struct answer){.digest = 1}, &want[0], true);
    err = tables_open(&t, "copy");
    if (err != OK && passing) {
        tables_close(&t);
        err = tables_open(&t, "copy");
    }
    if (err == OK) {
        for (int again = 0; again <= passing; again++) {
            ask_all(&t, got);
            for (size_t i = 0; i < QUESTIONS; i++)
                judge(n, seed, what, questions[i].name, &got[i], &want[i], again != 0);
        }
        change(&t, &changed);
        judge(n, seed, what, "a range delete with a compaction", &changed, &want[QUESTIONS], passing);
    } else if (passing) {
        judge(n, seed, what, "the second start", &(struct answer){.err = err}, &want[0], true);
    } else {
        n->refused++;
    }
    tables_close(&t);
    reads_left = -1;
}

static void answers_wanted(struct answer want[QUESTIONS + 1])
{
    struct tables t;

    copy_store();
    must(tables_open(&t, "copy"), "open the copy");
    ask_all(&t, want);
    want[QUESTIONS] = (struct answer){0};
    change(&t, &want[QUESTIONS]);
    for (size_t i = 0; i <= QUESTIONS; i++)
        must(want[i].err, i < QUESTIONS ? questions[i].name : "a range delete");
    tables_close(&t);
}

static bool is_canary_caught(const struct totals *n)
{
    return blind && n->wrong > 0;
}

/* On a store of their own. */
static void run_seeds(uint64_t first, uint64_t end, struct totals *n)
{
    struct answer want[QUESTIONS + 1];
    char command[128];

    snprintf(root, sizeof root, "/tmp/damage_sim-XXXXXX");
    if (mkdtemp(root) == NULL)
        must(ERR_IO, root);
    make_store();
    answers_wanted(want);
    for (uint64_t seed = first; seed < end && !is_canary_caught(n); seed += STORES)
        run_seed(seed, want, n);
    snprintf(command, sizeof command, "rm -rf %s", root);
    must(system(command) == 0 ? OK : ERR_IO, command);
}

int main(int argc, char **argv)
{
    uint64_t first = 1, seeds = 100;
    struct totals n = {0};

    for (int i = 1; i < argc; i++) {
        deaf = deaf || strcmp(argv[i], "--deaf") == 0;
        blind = blind || strcmp(argv[i], "--blind") == 0;
        if (strcmp(argv[i], "--seeds") == 0 && i + 1 < argc)
            seeds = strtoull(argv[i + 1], NULL, 10);
        if (strcmp(argv[i], "--seed") == 0 && i + 1 < argc) {
            first = strtoull(argv[i + 1], NULL, 10);
            seeds = 1;
        }
    }
    setvbuf(stdout, NULL, _IOLBF, 0);
    for (uint64_t seed = first; seed < first + seeds && seed < first + STORES && !is_canary_caught(&n); seed++) {
        history = (enum history)(seed / 2 % HISTORY_COUNT);
        cache_bytes = seed % 2 != 0 ? 0 : 1 << 20;
        run_seeds(seed, first + seeds, &n);
    }
    printf("%llu seeds, %u right answers, %u errors, %u starts refused, %u wrong answers\n", (unsigned long long)seeds,
           n.right, n.errors, n.refused, n.wrong);
    return n.wrong > 0;
}
