/* What a snapshot consists of, and its bytes, all integers little-endian:
 *
 *   "orlopsn1", or "orlopsn2" with quick hashes
 *   u16 length, WAL snapshot record {index, term, configuration} | i64 revision | u32 files
 *   per file: u8 length, name | u64 bytes | sha256, or xxh3 and 16 zeros
 *   sha256 of everything before
 *
 * Also what the receiver compares it with: the tables themselves, and the hashes of files. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "storage/kv/kv_store.h"
#include "storage/snapshot/kv_snapshot_private.h"
#include "storage/wal/raft_log_frame.h"

static const struct bytes magic = {(const uint8_t *)"orlopsn1", 8}, quick_magic = {(const uint8_t *)"orlopsn2", 8};

enum { FILE_BYTES_MIN = 1 + 1 + 8 + KV_SHA256_BYTES };

void kv_manifest_copy(const struct kv_manifest *m, struct kv_manifest *out)
{
    *out = *m;
    out->files = mem_alloc(m->file_count * sizeof *m->files);
    memcpy(out->files, m->files, m->file_count * sizeof *m->files);
}

void kv_manifest_deinit(struct kv_manifest *m)
{
    mem_free(m->files);
    *m = (struct kv_manifest){0};
}

uint64_t kv_manifest_bytes(const struct kv_manifest *m)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < m->file_count; i++)
        sum += m->files[i].bytes;
    return sum;
}

bool kv_file_name_ok(struct bytes name)
{
    size_t suffix = strlen(KV_PART_SUFFIX);

    if (name.len == 0 || name.len > KV_FILE_NAME_MAX || name.data[0] == '.')
        return false;
    for (size_t i = 0; i < name.len; i++) {
        uint8_t c = name.data[i];
        bool plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
        if (!plain && c != '.' && c != '-' && c != '_')
            return false;
    }
    return name.len < suffix || memcmp(name.data + name.len - suffix, KV_PART_SUFFIX, suffix) != 0;
}

static int name_cmp(const void *name, const void *file)
{
    return strcmp(name, ((const struct kv_manifest_file *)file)->name);
}

const struct kv_manifest_file *kv_manifest_find(const struct kv_manifest *m, const char *name)
{
    return m->file_count == 0 ? NULL : bsearch(name, m->files, m->file_count, sizeof *m->files, name_cmp);
}

void kv_manifest_encode(const struct kv_manifest *m, struct buf *out)
{
    uint8_t at[SNAPSHOT_BYTES_MAX], sha256[KV_SHA256_BYTES];
    uint16_t at_len = (uint16_t)snapshot_encode(at, &m->at);
    uint32_t count = (uint32_t)m->file_count;
    size_t from = out->len;

    assert(m->file_count <= KV_FILES_MAX);
    buf_append_bytes(out, m->quick ? quick_magic : magic);
    buf_append(out, &at_len, 2);
    buf_append(out, at, at_len);
    buf_append(out, &m->revision, 8);
    buf_append(out, &count, 4);
    for (size_t i = 0; i < m->file_count; i++) {
        const struct kv_manifest_file *f = &m->files[i];

        buf_append_byte(out, (uint8_t)strlen(f->name));
        buf_append_str(out, f->name);
        buf_append(out, &f->bytes, 8);
        buf_append(out, f->hash, KV_SHA256_BYTES);
    }
    digest_sha256(bytes_of(out->data + from, out->len - from), sha256);
    buf_append(out, sha256, sizeof sha256);
}

static bool take(struct bytes *in, void *out, size_t len)
{
    if (in->len < len)
        return false;
    memcpy(out, in->data, len);
    *in = bytes_of(in->data + len, in->len - len);
    return true;
}

static bool take_at(struct bytes *in, struct raft_log_snapshot *at)
{
    uint16_t len;

    if (!take(in, &len, 2) || in->len < len || snapshot_decode(bytes_of(in->data, len), at) != OK)
        return false;
    *in = bytes_of(in->data + len, in->len - len);
    return at->index > 0 && at->term > 0;
}

/* --- one of two hashes ---------------------------------------------------------------------------------- */

static void begin_hash(struct kv_hashing *h, bool quick)
{
    if (quick)
        h->quick = xxh3_new();
    else
        h->digest = digest_sha256_new();
}

static void finish_hash(struct kv_hashing *h, uint8_t out[KV_SHA256_BYTES])
{
    memset(out, 0, KV_SHA256_BYTES);
    if (h->quick != NULL)
        xxh3_finish(h->quick, out);
    else
        digest_finish(h->digest, out);
    h->quick = NULL;
    h->digest = NULL;
}

/* --- decoding ------------------------------------------------------------------------------------------- */

/* `none`: the hash of no bytes. */
static bool take_file(struct bytes *in, const uint8_t none[KV_SHA256_BYTES], struct kv_manifest_file *f)
{
    uint8_t len;

    if (!take(in, &len, 1) || in->len < len || !kv_file_name_ok(bytes_of(in->data, len)))
        return false;
    memcpy(f->name, in->data, len);
    f->name[len] = 0;
    *in = bytes_of(in->data + len, in->len - len);
    if (!take(in, &f->bytes, 8) || !take(in, f->hash, KV_SHA256_BYTES))
        return false;
    return f->bytes > 0 || memcmp(f->hash, none, KV_SHA256_BYTES) == 0;
}

static bool take_files(struct bytes *in, struct kv_manifest *m)
{
    uint64_t left = KV_SNAPSHOT_BYTES_MAX;
    uint8_t none[KV_SHA256_BYTES];
    struct kv_hashing h = {0};
    uint32_t count;

    if (!take(in, &count, 4) || count == 0 || count > KV_FILES_MAX || in->len < (uint64_t)count * FILE_BYTES_MIN)
        return false;
    m->files = mem_zalloc(count * sizeof *m->files);
    begin_hash(&h, m->quick);
    finish_hash(&h, none);
    for (; m->file_count < count; m->file_count++) {
        struct kv_manifest_file *f = &m->files[m->file_count];

        if (!take_file(in, none, f) || f->bytes > left)
            return false;
        left -= f->bytes;
        if (m->file_count > 0 && strcmp(f[-1].name, f->name) >= 0)
            return false;
    }
    return true;
}

err_t kv_manifest_decode(struct bytes in, struct kv_manifest *out)
{
    struct kv_manifest m = {0};
    uint8_t sha256[KV_SHA256_BYTES];

    if (in.len > KV_MANIFEST_BYTES_MAX || in.len < magic.len + sizeof sha256 ||
        (memcmp(in.data, magic.data, magic.len) != 0 && memcmp(in.data, quick_magic.data, magic.len) != 0))
        return ERR_MALFORMED;
    m.quick = memcmp(in.data, quick_magic.data, magic.len) == 0;
    in.len -= sizeof sha256;
    digest_sha256(in, sha256);
    if (memcmp(sha256, in.data + in.len, sizeof sha256) != 0)
        return ERR_MALFORMED;
    in = bytes_of(in.data + magic.len, in.len - magic.len);
    if (!take_at(&in, &m.at) || !take(&in, &m.revision, 8) || m.revision < 1 || !take_files(&in, &m) || in.len > 0) {
        kv_manifest_deinit(&m);
        return ERR_MALFORMED;
    }
    *out = m;
    return OK;
}

/* --- places --------------------------------------------------------------------------------------------- */

err_t kv_place_path(const struct kv_place *p, const char *name, char out[DIR_PATH_MAX])
{
    return dir_path(p->dir, name, out);
}

err_t kv_place_file(const struct kv_place *p, const char *name, const char *file, char out[DIR_PATH_MAX])
{
    return snprintf(out, DIR_PATH_MAX, "%s/%s/%s", p->dir, name, file) < DIR_PATH_MAX ? OK : ERR_CONFIG;
}

/* --- what tables say ------------------------------------------------------------------------------------ */

struct conf_scan {
    struct raft_conf *conf;
    bool damaged;
};

static bool each_conf(void *ctx, struct bytes key, struct bytes value)
{
    struct conf_scan *c = ctx;

    (void)key;
    c->damaged = !conf_decode(value, c->conf);
    return !c->damaged;
}

static err_t read_store(struct kv_store *s, struct raft_log_snapshot *at, int64_t *revision, unsigned *format,
                        char *report, size_t report_size)
{
    struct kv_view *v = kv_store_view(s);
    struct raft_log_snapshot found = {.index = kv_view_applied_index(v), .term = kv_view_term(v)};
    struct conf_scan c = {.conf = &found.conf};
    err_t err = kv_view_meta_scan(v, KV_META_CLUSTER, BYTES_LIT("confState"), each_conf, &c);

    if (err == OK && c.damaged) {
        snprintf(report, report_size, "cannot decode the stored Raft configuration");
        err = ERR_CORRUPT;
    } else if (err != OK) {
        snprintf(report, report_size, "cannot read the Raft configuration: %s", err_text(err));
    }
    if (err == OK) {
        *at = found;
        *revision = kv_view_revision(v);
        *format = kv_view_format(v);
    }
    kv_view_unref(v);
    return err;
}

err_t kv_tables_read(const struct kv_place *p, const char *name, struct raft_log_snapshot *at, int64_t *revision,
                     unsigned *format, char *report, size_t report_size)
{
    struct kv_store_options o = {0};
    struct kv_store *s = NULL;
    err_t err = p->open(p->ctx, name, true, report, report_size, &o.backend);

    if (err != OK)
        return err;
    err = kv_store_open(&o, report, report_size, &s);
    if (err == OK)
        err = read_store(s, at, revision, format, report, report_size);
    kv_store_close(s);
    o.backend->ops->close(o.backend);
    return err;
}

static bool conf_eq(const struct raft_conf *a, const struct raft_conf *b)
{
    return a->voter_count == b->voter_count && a->learner_count == b->learner_count &&
           memcmp(a->voters, b->voters, a->voter_count * sizeof *a->voters) == 0 &&
           memcmp(a->learners, b->learners, a->learner_count * sizeof *a->learners) == 0;
}

err_t kv_tables_compare(const struct kv_place *p, const char *name, const struct kv_manifest *m, unsigned *format,
                        char *report, size_t report_size)
{
    struct raft_log_snapshot at;
    int64_t revision;
    err_t err = kv_tables_read(p, name, &at, &revision, format, report, report_size);

    if (err != OK)
        return err;
    if (at.index == m->at.index && at.term == m->at.term && revision == m->revision && conf_eq(&at.conf, &m->at.conf))
        return OK;
    snprintf(report, report_size,
             "the database has index %llu, term %llu, revision %lld, %u voters and %u learners, but its manifest has "
             "index %llu, term %llu, revision %lld, %u voters and %u learners",
             (unsigned long long)at.index, (unsigned long long)at.term, (long long)revision, at.conf.voter_count,
             at.conf.learner_count, (unsigned long long)m->at.index, (unsigned long long)m->at.term,
             (long long)m->revision, m->at.conf.voter_count, m->at.conf.learner_count);
    return ERR_CORRUPT;
}

/* --- hashes of files ------------------------------------------------------------------------------------ */

err_t kv_hashing_start(struct kv_hashing *h, struct disk *d, const char *path, uint64_t bytes, bool quick)
{
    err_t err;

    *h = (struct kv_hashing){.disk = d, .bytes = bytes};
    err = d->ops->open(d, path, DISK_READ_ONLY, &h->file);
    if (err != OK)
        return err;
    begin_hash(h, quick);
    return OK;
}

void kv_hashing_stop(struct kv_hashing *h)
{
    if (h->file != NULL)
        h->disk->ops->close(h->disk, h->file);
    digest_free(h->digest);
    xxh3_free(h->quick);
    buf_deinit(&h->space);
    kv_table_blocks_free(h->blocks);
    *h = (struct kv_hashing){0};
}

err_t kv_hashing_check_blocks(struct kv_hashing *h, bool *known)
{
    err_t err = kv_table_blocks_open(h->disk, h->file, h->bytes, &h->blocks);

    *known = h->blocks != NULL;
    return err;
}

/* What is wrong is read once more: it may have been a fault of a moment. */
static err_t read_some(struct kv_hashing *h, size_t len, size_t *got)
{
    uint8_t *space;
    err_t err = OK;

    buf_clear(&h->space);
    space = buf_reserve(&h->space, len);
    for (int tries = 0; err == OK && tries < 2; tries++) {
        err = h->disk->ops->read(h->disk, h->file, h->at, space, len, got);
        if (err != OK || h->blocks == NULL || kv_table_blocks_good(h->blocks, h->at, bytes_of(space, *got)))
            return err;
    }
    return err == OK ? ERR_CORRUPT : err;
}

/* One read; 0 bytes at the end of the file. */
static err_t hash_some(struct kv_hashing *h, size_t len, size_t *got)
{
    err_t err = read_some(h, len, got);

    if (err == OK) {
        if (h->quick != NULL)
            xxh3_add(h->quick, bytes_of(h->space.data, *got));
        else
            digest_add(h->digest, bytes_of(h->space.data, *got));
        h->at += *got;
    }
    return err;
}

err_t kv_hashing_step(struct kv_hashing *h, size_t *budget, bool *done, uint8_t out[KV_SHA256_BYTES])
{
    err_t err = OK;

    *done = false;
    while (err == OK && *budget > 0) {
        size_t len = *budget < KV_HASH_BYTES ? *budget : KV_HASH_BYTES, got = 0;

        if (h->blocks != NULL)
            len = kv_table_blocks_next(h->blocks, h->at, len);
        err = hash_some(h, len, &got);
        *budget -= got < *budget ? got : *budget;
        if (err == OK && got < len) {
            *done = true;
            break;
        }
    }
    if (*done && h->at != h->bytes)
        err = ERR_CORRUPT;
    if (err == OK && *done)
        finish_hash(h, out);
    if (err != OK || *done)
        kv_hashing_stop(h);
    return err;
}
