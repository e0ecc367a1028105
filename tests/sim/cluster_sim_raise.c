/* After a recovery at the end of a run: the only member is booted, and its disk is reverted, several times.
 *
 * Clients may have seen the revision of each start, and one more for each millisecond of that run. */
#include "base/revision_raise.h"
#include "server/node/catch_up.h"
#include "server/node/health/node_survivor.h"
#include "storage/kv/kv_origin.h"
#include "tests/lib/fake/disk_memory.h"
#include "tests/sim/cluster_sim.h"

enum { BOOTS = 4, RUN_MS_MAX = 1 << 30 }; /* a longer rise takes more entries than one, but few */

struct stored {
    struct log_end end;
    int64_t compact_rev;
    struct kv_origin origin;
};

static uint32_t draw(struct cs *s, uint32_t bound)
{
    return tape_draw(&s->tape, TAPE_FAULT, bound);
}

static struct stored read_stored(struct cs_member *m)
{
    struct boot_options o = cs_member_boot_options(m);
    struct arena arena = {0};
    struct stored found;
    char report[512] = "";
    err_t err;

    o.catch_up = true;
    err = boot_open(&o, report, sizeof report, &m->booted);
    CS_CHECK(m->sim, "F1 alone", err == OK, "%s does not restart: %s (%s)", m->name, report, err_text(err));
    found.end = booted_survivor(&m->booted, &arena).end;
    found.compact_rev = kv_view_compact_rev(m->booted.first->view);
    err = kv_origin_get(m->booted.first->view, &found.origin);
    CS_CHECK(m->sim, "F1 alone", err == OK, "%s cannot read its origin: %s", m->name, err_text(err));
    arena_deinit(&arena);
    boot_close(&m->booted, false);
    return found;
}

/* A recovery calls this just before its own write. */
static err_t fail_next_sync(void *disk, uint64_t last, const struct entry_sink *sink, char *report, size_t size)
{
    (void)last, (void)sink, (void)report, (void)size;
    disk_memory_faults(disk)->fail_sync = true;
    return OK;
}

/* The power fails afterwards, or with `is_cut` during the write. */
static void raise_at_boot(struct cs_member *m, uint64_t unix_ms, bool is_cut)
{
    const struct log_end end = read_stored(m).end;
    const struct recovery r = {
        end.term, end.index, is_cut ? fail_next_sync : NULL, m->disk, .is_automatic = true, .is_for_boot = true};
    struct boot_options o = cs_member_boot_options(m);
    char report[512] = "";
    err_t err;

    o.recovery = &r;
    o.unix_ms = unix_ms;
    err = boot_open(&o, report, sizeof report, &m->booted);
    CS_TRACE(m->sim, "%s boots at %" PRIu64 " ms: %s %s", m->name, unix_ms, err_text(err), report);
    CS_CHECK(m->sim, "F1 alone", (err != OK) == is_cut, "%s boots with: %s (%s)", m->name, report, err_text(err));
    if (err == OK)
        boot_close(&m->booted, false);
    disk_memory_crash(m->disk);
}

void cs_raise_check_boots(struct cs_member *m, uint64_t unix_ms)
{
    struct cs *s = m->sim;
    const struct stored first = read_stored(m);
    struct disk *image = disk_memory_copy(m->disk);
    const bool is_clock_set = revision_is_behind_clock(0, unix_ms);
    int64_t seen = first.end.revision;

    CS_CHECK(s, "F7 origin",
             first.origin.first_revision - first.origin.revision == REVISION_BUMP_OF_RESTORE &&
                 first.origin.revision < REVISION_BUMP_OF_RESTORE,
             "%s has recorded a recovery from revision %" PRIu64, m->name, first.origin.revision);
    /* An unset clock first has to pass the recovery's bump. Until then, only the first revert is safe. */
    unix_ms += (uint64_t)(first.end.revision - revision_of_time(unix_ms, 0)) / 10;
    for (int i = 0; i < BOOTS; i++) {
        const uint32_t run_ms = 1 + draw(s, draw(s, 2) == 0 ? RUN_MS_MAX : 1000);
        struct stored now;

        seen += run_ms;
        unix_ms += run_ms;
        if (draw(s, 2) == 1) {
            disk_destroy(m->disk);
            m->disk = m->tables.disk = disk_memory_copy(image);
        }
        if (draw(s, 3) == 1)
            raise_at_boot(m, unix_ms++, true); /* its write may survive */
        raise_at_boot(m, unix_ms, false);
        now = read_stored(m);
        CS_CHECK(
            s, "F5 revisions",
            now.compact_rev == now.end.revision && (now.end.revision > seen || seen >= revision_of_time(unix_ms, 0)),
            "%s boots at revision %" PRId64 ", but its clients have seen %" PRId64, m->name, now.end.revision, seen);
        CS_CHECK(s, "F5 revisions", !is_clock_set || now.end.revision == revision_of_time(unix_ms, 0),
                 "%s boots at revision %" PRId64 ", which is not the clock's", m->name, now.end.revision);
        CS_CHECK(s, "F7 origin", now.origin.index == first.origin.index, "%s takes a boot for a recovery", m->name);
        seen = now.end.revision > seen ? now.end.revision : seen;
    }
    disk_destroy(image);
}
