#include "server/drivers/health/server_scrub.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/min.h"
#include "base/os/clock.h"
#include "server/dir/layout.h"
#include "server/node/node_pacer.h"
#include "storage/disk/dir_files.h"
#include "storage/rocksdb/kv_scrub.h"

enum {
    FORMAT = 1,
    STATE_WORDS = 6,
    EVERY_S = 7 * 24 * 3600,
    START_DELAY_MS = 10000, /* the member catches up first */
    START_BYTES = 64 << 20,
    SAVE_EVERY_BYTES = 16 << 20,
    RETRY_MS = 2000, /* an error counts if it is still there by then */
    IDLE_MS = 10000,
    HEAL_SPARE_BYTES = 96 << 20, /* for a new WAL, and the replay of the backup's log */
};

struct server_scrub {
    struct runtime *runtime;
    struct node *node;
    const struct server_backup *backup;
    struct logger *logger;
    bool is_pinned;              /* the member's directory cannot be replaced */
    struct runtime_timer *timer; /* NULL: stopped */
    struct scrub_status status;
    uint64_t step_began_ns;
    bool has_failed; /* the step before the last one */
    /* While a step runs, only its thread uses the rest. */
    struct kv_scrub scrub;
    int64_t verified_s, began_s;
    bool began_here, has_whole_pass; /* in this run: the present pass began, and such a pass has ended */
    bool has_file;
    uint64_t saved_bytes;
    err_t err;
    uint64_t free_bytes; /* of the volume, after an error */
};

static void load(struct server_scrub *s)
{
    struct buf file = {0};
    uint64_t words[STATE_WORDS] = {0};

    if (dir_file_read(s->scrub.disk, DIR_SCRUB_PATH, sizeof words, &file) == OK && file.len == sizeof words)
        for (size_t i = 0; i < STATE_WORDS; i++)
            words[i] = be64_decode(file.data + 8 * i);
    buf_deinit(&file);
    s->has_file = words[0] == FORMAT && words[1] <= INT64_MAX && words[2] <= INT64_MAX;
    if (!s->has_file)
        return;
    s->status.verified_unix_s = s->verified_s = (int64_t)words[1];
    s->began_s = (int64_t)words[2];
    s->scrub.at = (struct kv_scrub_position){words[3], words[4], words[5]};
}

/* If this fails, the next run only repeats some work. */
static void save(struct server_scrub *s)
{
    const struct kv_scrub_position *at = &s->scrub.at;
    const uint64_t words[STATE_WORDS] = {
        FORMAT, (uint64_t)s->verified_s, (uint64_t)s->began_s, at->file, at->offset, at->last_file};
    uint8_t file[sizeof words];

    for (size_t i = 0; i < STATE_WORDS; i++)
        be64_encode(file + 8 * i, words[i]);
    s->has_file |= dir_file_write(s->scrub.disk, DIR_SCRUB_PATH, bytes_of(file, sizeof file)) == OK;
    s->saved_bytes = s->scrub.verified_bytes;
}

static void step(void *ctx)
{
    struct server_scrub *s = ctx;
    bool pass_ended;

    if (s->scrub.at.last_file == 0) {
        s->began_s = clock_unix_s();
        s->began_here = true;
    }
    s->err = kv_scrub_step(&s->scrub, &pass_ended);
    if (s->err != OK && s->scrub.disk->ops->free_bytes(s->scrub.disk, &s->free_bytes) != OK)
        s->free_bytes = 0;
    if (pass_ended) {
        s->verified_s = s->began_s;
        s->has_whole_pass = s->began_here;
    }
    if ((pass_ended && s->has_file) || s->scrub.verified_bytes / SAVE_EVERY_BYTES != s->saved_bytes / SAVE_EVERY_BYTES)
        save(s);
}

/* A heal builds a second database beside the damaged one. */
static bool has_room_to_heal(const struct server_scrub *s)
{
    const uint64_t bytes = s->scrub.tables->ops->disk_bytes(s->scrub.tables);

    return s->free_bytes >= bytes + bytes / 4 + HEAL_SPARE_BYTES;
}

/* A sole voter stops serving to heal, so it must be able to finish. */
static bool can_heal(const struct server_scrub *s)
{
    struct server_backup_stats backup;

    if (!node_is_alone(s->node))
        return true;
    if (s->backup == NULL || node_cluster(s->node)->member_count > 1)
        return false;
    server_backup_stats(s->backup, &backup);
    return !backup.failing && backup.age == BACKUP_AGE_KNOWN && !s->is_pinned && has_room_to_heal(s);
}

static void report_failure(struct server_scrub *s)
{
    struct scrub_status *status = &s->status;
    const bool is_new = status->problem[0] == '\0';

    status->is_damaged = s->err == ERR_CORRUPT || s->err == ERR_IO;
    snprintf(status->problem, sizeof status->problem, DIR_KV_PATH "/%06" PRIu64 ".sst, from offset %" PRIu64 ": %s",
             s->scrub.at.file, s->scrub.at.offset, err_text(s->err));
    if (is_new)
        log_error(s->logger,
                  status->is_damaged ? "a table file is damaged; check the disk" : "cannot verify a table file",
                  F_STR("error", status->problem));
    if (status->is_damaged && can_heal(s))
        s->scrub.tables->ops->note_damage(s->scrub.tables);
}

static void step_done(void *ctx)
{
    struct server_scrub *s = ctx;
    uint64_t pause_ms = RETRY_MS;

    if (s->err == OK) {
        s->status = (struct scrub_status){.verified_unix_s = s->verified_s};
        pause_ms = pacer_pause_ms(node_pacer(s->node), PACER_OPTIONAL, runtime_fresh_ns() - s->step_began_ns);
    } else if (s->has_failed) {
        report_failure(s);
        pause_ms = err_passes(s->err) ? RETRY_MS : IDLE_MS;
    }
    s->has_failed = s->err != OK;
    runtime_timer_set(s->timer, runtime_now_ms(s->runtime) + min_u64(pause_ms, IDLE_MS));
}

/* After the clock was set back, the age of the last pass is unknown. */
static bool is_due(const struct server_scrub *s)
{
    const int64_t age_s = clock_unix_s() - s->verified_s;

    return s->verified_s == 0 || age_s < 0 || age_s >= EVERY_S || s->has_failed ||
           (!s->has_whole_pass && s->scrub.verified_bytes < START_BYTES);
}

static void timer_fired(void *ctx)
{
    struct server_scrub *s = ctx;

    if (is_due(s)) {
        s->step_began_ns = runtime_fresh_ns();
        runtime_offload(s->runtime, step, step_done, s);
    } else {
        kv_scrub_close_file(&s->scrub);
        runtime_timer_set(s->timer, runtime_now_ms(s->runtime) + IDLE_MS);
    }
}

struct server_scrub *server_scrub_new(struct runtime *runtime, struct node *node, const struct server_store *store,
                                      const struct server_backup *backup, struct logger *logger)
{
    struct server_scrub *s = mem_alloc(sizeof *s);

    *s = (struct server_scrub){
        .runtime = runtime,
        .node = node,
        .backup = backup,
        .logger = logger,
        .is_pinned = data_dir_state(store->dir)->is_pinned,
        .timer = runtime_timer_new(runtime, timer_fired, s),
        .scrub = {.tables = stage_tables(store->booted.stage), .disk = data_dir_disk(store->dir)}};
    load(s);
    runtime_timer_set(s->timer, runtime_now_ms(runtime) + START_DELAY_MS);
    return s;
}

void server_scrub_free(struct server_scrub *s)
{
    if (s == NULL)
        return;
    runtime_timer_free(s->timer);
    kv_scrub_close_file(&s->scrub);
    mem_free(s);
}

const struct scrub_status *server_scrub_status(const struct server_scrub *s)
{
    return &s->status;
}
