/* `orlopctl recover` at the end of a run: some members survive, and sometimes the WAL of a lost one serves as the backup.
 *
 * The model says what may be lost: only entries that neither a ranked survivor nor the backup had committed. */
#include "admin/recovery/ranking.h"
#include "base/mem.h"
#include "base/revision_raise.h"
#include "base/version.h"
#include "server/node/catch_up.h"
#include "server/node/health/node_survivor.h"
#include "tests/lib/fake/disk_memory.h"
#include "tests/sim/cluster_sim.h"

enum { BATCH_ENTRIES = 7, CLOCK_MS_MAX = 1 << 30 };

struct backup { /* the committed entries in a member's WAL */
    struct buf storage;
    struct raft_log_entry *entries;
    size_t count;
};

static uint32_t draw(struct cs *s, uint32_t bound)
{
    return tape_draw(&s->tape, TAPE_FAULT, bound);
}

static void read_wal(const struct cs_member *m, uint64_t last, struct backup *b)
{
    struct raft_log *log = stage_log(m->booted.stage);
    struct raft_log_stats stats;

    raft_log_stats(log, &stats);
    last = last < stats.last_index ? last : stats.last_index;
    if (stats.first_index > last ||
        raft_log_read(log, stats.first_index, last + 1, SIZE_MAX, &b->storage, &b->entries, &b->count) != OK)
        b->count = 0;
}

static void backup_deinit(struct backup *b)
{
    buf_deinit(&b->storage);
    mem_free(b->entries);
}

static err_t fetch(void *ctx, uint64_t last, const struct entry_sink *sink, char *report, size_t size)
{
    const struct backup *b = ctx;
    size_t at = 0;
    err_t err = OK;

    (void)report, (void)size;
    while (at < b->count && b->entries[at].index < last)
        at++;
    for (; at < b->count && err == OK; at += BATCH_ENTRIES)
        err = sink->take(sink->ctx, b->entries + at, b->count - at < BATCH_ENTRIES ? b->count - at : BATCH_ENTRIES);
    return err;
}

struct scene {
    struct arena arena;
    struct recovery_source sources[CS_MEMBERS_MAX];
    struct cs_member *survivors[CS_MEMBERS_MAX], *lost;
    size_t count;
};

/* The reports are as they would be once the survivors have noticed the loss. */
static void draw_survivors(struct cs *s, bool all, struct scene *n)
{
    for (struct cs_member *m = s->members; m < s->members + s->member_count; m++) {
        struct survivor report;

        if (!cs_loss_has_data(m))
            continue;
        if (!all && draw(s, 5) >= 2) {
            n->lost = n->lost == NULL || cs_member_kept_index(m) > cs_member_kept_index(n->lost) ? m : n->lost;
            continue;
        }
        report = node_survivor(m->node, &n->arena);
        report.leader = 0;
        for (size_t i = 0; i < report.member_count; i++)
            report.members[i].connected = false;
        n->sources[n->count] = source_of_member(&report);
        n->survivors[n->count++] = m;
    }
}

static void check_recovered(struct cs_member *m, uint64_t kept, uint64_t unix_ms)
{
    struct cs *s = m->sim;
    struct kv_view *view = m->booted.first->view;
    struct backup wal = {0};

    cs_member_check_alone(m);
    CS_CHECK(s, "F2 kept", kv_view_revision(view) >= s->model.commits[kept - 1].rev + REVISION_BUMP_OF_RESTORE,
             "%s recovered at revision %" PRId64 ", without entry %" PRIu64 " or without the bump", m->name,
             kv_view_revision(view), kept);
    CS_CHECK(s, "F5 revisions", kv_view_compact_rev(view) == kv_view_revision(view),
             "%s would serve a watch from a lost revision", m->name);
    CS_CHECK(s, "F5 revisions", kv_view_revision(view) >= revision_of_time(unix_ms, 0),
             "%s would reuse the revisions of an earlier recovery from another survivor", m->name);
    CS_CHECK(s, "F6 rejoin", m->booted.first->cluster->recovered, "%s would not let the lost members rejoin", m->name);
    read_wal(m, kept, &wal);
    for (const struct raft_log_entry *e = wal.entries; e < wal.entries + wal.count; e++)
        cs_model_entry(s, &(struct raft_entry){.term = e->term, .index = e->index, .type = e->type, .data = e->data});
    backup_deinit(&wal);
}

/* The member is stopped as by the server, so its WAL keeps what was written. The power fails after the recovery. */
static bool recover(struct cs_member *m, const struct log_end *end, struct backup *backup, uint64_t kept)
{
    const struct recovery r = {end->term, end->index, backup->count > 0 ? fetch : NULL, .ctx = backup};
    const uint64_t drawn_ms = draw(m->sim, CLOCK_MS_MAX);
    /* Most clocks are not set, because the first rise to a real date takes thousands of entries. */
    const uint64_t unix_ms = drawn_ms + (drawn_ms % 8 == 7 ? UINT64_C(1000) * ORLOP_RELEASE_UNIX_S : 0);
    struct boot_options o = cs_member_boot_options(m);
    char report[512] = "";
    err_t err;

    o.recovery = &r;
    o.unix_ms = unix_ms;
    err = boot_open(&o, report, sizeof report, &m->booted);
    CS_TRACE(m->sim, "%s recovers up to entry %" PRIu64 ": %s %s", m->name, kept, err_text(err), report);
    if (err == ERR_CONFIG || err == ERR_NOT_FOUND) /* an unwritten tail, a removal, or a gap before the backup */
        return false;
    CS_CHECK(m->sim, "F1 alone", err == OK, "%s does not recover: %s (%s)", m->name, report, err_text(err));
    boot_close(&m->booted, false);
    disk_memory_crash(m->disk);
    o = cs_member_boot_options(m);
    o.catch_up = true;
    err = boot_open(&o, report, sizeof report, &m->booted);
    CS_CHECK(m->sim, "F1 alone", err == OK, "%s does not restart: %s (%s)", m->name, report, err_text(err));
    check_recovered(m, kept, unix_ms);
    boot_close(&m->booted, false);
    cs_raise_check_boots(m, unix_ms);
    return true;
}

static uint64_t kept_by_survivors(const struct scene *n)
{
    const struct recovery_input in = {.sources = n->sources, .source_count = n->count};
    uint64_t kept = 0;

    for (size_t i = 0; i < n->count; i++)
        if (*n->sources[i].report.unusable == '\0' && !n->sources[i].is_damaged &&
            !source_is_removed(&in, &n->sources[i]) && cs_member_kept_index(n->survivors[i]) > kept)
            kept = cs_member_kept_index(n->survivors[i]);
    return kept;
}

static struct ranking rank(struct cs *s, struct scene *n)
{
    const struct ranking r =
        ranking_make(&n->arena, &(struct recovery_input){.sources = n->sources, .source_count = n->count});

    CS_CHECK(s, "F4 refused", !ranking_acts(&r) || r.running_voters <= r.voters / 2,
             "a recovery is planned although %zu of %zu voters run", r.running_voters, r.voters);
    CS_CHECK(s, "F2 kept", r.member == NULL || r.member->report.end.index >= kept_by_survivors(n),
             "%s ranks first, but lacks entry %" PRIu64, r.member->name, kept_by_survivors(n));
    return r;
}

void cs_recover_check_ranking(struct cs *s)
{
    struct scene n = {0};

    draw_survivors(s, true, &n);
    rank(s, &n);
    arena_deinit(&n.arena);
}

/* Returns the last index that the backup adds; 0: it does not rank first. */
static uint64_t draw_backup(struct cs *s, const struct scene *n, const struct log_end *best, struct backup *b)
{
    const struct raft_log_entry *last;

    if (n->lost != NULL && draw(s, 4) != 0)
        read_wal(n->lost, cs_member_kept_index(n->lost), b);
    last = b->count > 0 ? &b->entries[b->count - 1] : NULL;
    if (last != NULL && log_end_is_newer(&(struct log_end){.term = last->term, .index = last->index}, best))
        return last->index;
    b->count = 0;
    return 0;
}

const struct cs_member *cs_recover(struct cs *s, bool power_loss)
{
    struct scene n = {0};
    struct backup backup = {0};
    struct cs_member *m = NULL;
    struct ranking r;
    uint64_t kept, from_backup = 0;

    draw_survivors(s, false, &n);
    r = rank(s, &n);
    kept = kept_by_survivors(&n);
    if (r.member != NULL &&
        kept > 0) { /* also after a refusal: an operator may stop the survivors that are not the best */
        m = n.survivors[r.member - n.sources];
        from_backup = draw_backup(s, &n, &r.member->report.end, &backup);
    }
    for (struct cs_member *each = s->members; each < s->members + s->member_count; each++)
        if (each->up)
            cs_member_crash(each, power_loss && each != m);
    if (m != NULL && recover(m, &r.member->report.end, &backup, from_backup > kept ? from_backup : kept))
        cs_cover(s, from_backup > 0 ? CS_COVER_RECOVERED_FROM_BACKUP : CS_COVER_RECOVERED);
    backup_deinit(&backup);
    arena_deinit(&n.arena);
    return m;
}
