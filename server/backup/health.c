#include "server/backup/health.h"

#include <stdio.h>
#include <string.h>

#include "base/min.h"

enum {
    ROOM_AGAIN_MS = 1000,
    ROOM_IDLE_MS = 10000,
    PROBE_AGAIN_MS = 2000,
    PROBE_MISSES_MAX = 2,    /* a network file system may show a new directory late */
    MISSING_REPORTS_MAX = 3, /* a leader that was just elected has no report either */
    SAMPLE_MS_MAX = 3600 * 1000,
    SAMPLES_PER_VERIFICATION = 24,
};

enum role { LEADER = 1, FOLLOWER = 2, BOTH = LEADER | FOLLOWER };

static const struct {
    enum role counts_for;
    enum log_level level;
    const char *text;            /* NULL: the cause is the whole reason, and the leader has logged it */
    enum condition_id condition; /* CONDITION_NONE: it needs no advice of its own */
} kinds[BACKUP_FAULT_COUNT] = {
    [BACKUP_FAULT_SETTINGS] = {BOTH, LOG_ERROR, "this member cannot use the backup's settings",
                               CONDITION_BACKUP_BAD_SETTINGS},
    [BACKUP_FAULT_SILENT] = {LEADER, LOG_WARN, "the backup target is not responding", CONDITION_NONE},
    [BACKUP_FAULT_KEY] = {LEADER, LOG_ERROR, "this member cannot read the backup, and makes none while it leads",
                          CONDITION_NONE},
    [BACKUP_FAULT_UPLOAD] = {LEADER, LOG_WARN, "the backup target is unavailable", CONDITION_NONE},
    [BACKUP_FAULT_LISTING] = {LEADER, LOG_WARN, "the backup target is unavailable for reading", CONDITION_NONE},
    [BACKUP_FAULT_UNMOUNTED] =
        {BOTH, LOG_WARN, "the backup target was on another file system, and is now on that of the data directory",
         CONDITION_BACKUP_UNMOUNTED},
    [BACKUP_FAULT_BASE] = {LEADER, LOG_WARN, "base backup failed", CONDITION_NONE},
    [BACKUP_FAULT_VANISHED] = {BOTH, LOG_WARN,
                               "parts of the backup have disappeared from the target; starting a new base backup",
                               CONDITION_NONE},
    [BACKUP_FAULT_DOUBT] = {LEADER, LOG_WARN, "the backup is in doubt until a new base backup is verified",
                            CONDITION_NONE},
    [BACKUP_FAULT_RETENTION] = {LEADER, LOG_WARN, "cannot delete expired backup files", CONDITION_NONE},
    [BACKUP_FAULT_NOT_CHOSEN] = {LEADER, LOG_WARN, "--auto-restore would not restore this cluster",
                                 CONDITION_BACKUP_NOT_RESTORED},
    [BACKUP_FAULT_UNLISTED_VOTER] = {BOTH, LOG_WARN,
                                     "--auto-restore would not restore this cluster; list every voter in "
                                     "--initial-cluster",
                                     CONDITION_NONE},
    [BACKUP_FAULT_OF_LEADER] = {BOTH, LOG_DEBUG, NULL, CONDITION_NONE},
    [BACKUP_FAULT_OTHER_KEY] = {FOLLOWER, LOG_ERROR, "this member's keys do not match the leader's backup",
                                CONDITION_BACKUP_OTHER_KEY},
    [BACKUP_FAULT_OTHER_TARGET] = {FOLLOWER, LOG_WARN, "this member's backup target does not show the leader's backup",
                                   CONDITION_BACKUP_OTHER_TARGET},
    [BACKUP_FAULT_PLAIN_LEADER] = {FOLLOWER, LOG_WARN, "the leader makes no encrypted backup",
                                   CONDITION_BACKUP_PLAIN_LEADER},
    [BACKUP_WARNING_LOST] = {BOTH, LOG_WARN, "the backup target no longer holds this cluster's earlier backups",
                             CONDITION_BACKUP_EMPTIED},
    [BACKUP_WARNING_DAMAGED] = {LEADER, LOG_WARN, "objects of older restore points are missing from the backup target",
                                CONDITION_BACKUP_OLD_POINTS_LOST},
    [BACKUP_WARNING_NOT_CURRENT] = {LEADER, LOG_WARN, "a restore of this cluster would need --history",
                                    CONDITION_BACKUP_NOT_CHOSEN},
    [BACKUP_WARNING_GAP] = {LEADER, LOG_WARN, "the backup has a gap", CONDITION_BACKUP_GAP},
    [BACKUP_WARNING_OUTLIVED] = {LEADER, LOG_INFO, "the backup target keeps a history that has ended",
                                 CONDITION_BACKUP_KEPT},
    [BACKUP_WARNING_SHARED] = {LEADER, LOG_INFO, "the backup target also has unrelated clusters", CONDITION_NONE},
    [BACKUP_WARNING_OF_LEADER] = {FOLLOWER, LOG_DEBUG, NULL, CONDITION_NONE},
};

static uint64_t sample_every_ms(const struct backup_health *h)
{
    return min_u64(h->o.verify_every_ms / SAMPLES_PER_VERIFICATION, SAMPLE_MS_MAX);
}

void backup_health_init(struct backup_health *h, const struct backup_health_options *o, uint64_t now_ms)
{
    *h = (struct backup_health){.o = *o};
    h->sample_ms = now_ms + sample_every_ms(h);
}

/* --- faults ------------------------------------------------------------------------------------------------------- */

static bool has(const struct backup_health *h, enum backup_fault f)
{
    return h->faults[f].reason[0] != '\0';
}

static void clear(struct backup_health *h, enum backup_fault f)
{
    h->faults[f].reason[0] = '\0';
}

static enum condition_id condition_for(const struct backup_health *h, enum backup_fault f)
{
    if (f == BACKUP_WARNING_NOT_CURRENT && h->rival.other[0] != '\0')
        return h->rival.is_concurrent ? CONDITION_BACKUP_SECOND_WRITER : CONDITION_BACKUP_ROLLED_BACK;
    if ((f == BACKUP_FAULT_UPLOAD || f == BACKUP_FAULT_LISTING) && h->lacks_directory)
        return CONDITION_BACKUP_TARGET_EMPTY;
    if (f != BACKUP_FAULT_UPLOAD && f != BACKUP_FAULT_BASE)
        return kinds[f].condition;
    if (h->doubt != BACKUP_NO_DOUBT)
        return CONDITION_BACKUP_FULL_IN_DOUBT;
    if (h->room == ERR_DENIED)
        return CONDITION_BACKUP_FULL_AND_LOCKED;
    return h->room == ERR_NOT_FOUND ? CONDITION_BACKUP_FULL : CONDITION_NONE;
}

static struct condition condition_of(const struct backup_health *h, enum backup_fault f)
{
    const enum condition_id usual =
        f < BACKUP_WARNING_NOT_CURRENT ? CONDITION_BACKUP_FAILING : CONDITION_BACKUP_WARNING;

    return (struct condition){h->faults[f].condition ?: usual, .facts = {.reason = h->faults[f].cause,
                                                                         .url = h->o.target,
                                                                         .history = h->rival.own,
                                                                         .other = h->rival.other,
                                                                         .time = h->rival.ended}};
}

static const char *advice_for(const struct backup_health *h, enum backup_fault f, struct arena *arena)
{
    const struct condition c = condition_of(h, f);

    return h->faults[f].condition == CONDITION_NONE ? "" : condition_step(arena, &c, &h->o.installation);
}

/* A cause can contain an object's name, and so differ at every attempt. */
static void raise_fault(struct backup_health *h, uint64_t now_ms, enum backup_fault f, const char *cause)
{
    const char *text = kinds[f].text, *advice;
    char reason[BACKUP_REASON_BYTES];
    struct arena arena = {0};

    cause = cause != NULL ? cause : "";
    h->faults[f].condition = condition_for(h, f);
    snprintf(h->faults[f].cause, sizeof h->faults[f].cause, "%s%s%.700s", text != NULL ? text : "",
             text != NULL && *cause != '\0' ? ": " : "", cause);
    advice = advice_for(h, f, &arena);
    /* Advice is never cut, because it has commands. */
    if (*advice == '\0' || snprintf(reason, sizeof reason, "%s. %s", h->faults[f].cause, advice) >= (int)sizeof reason)
        memcpy(reason, h->faults[f].cause, sizeof reason);
    if (text != NULL &&
        (!has(h, f) || (now_ms >= h->faults[f].since_ms + LOG_LIMIT_MS && strcmp(reason, h->faults[f].reason) != 0))) {
        const struct log_field fields[] = {F_STR("target", h->o.target), F_STR("error", cause),
                                           F_STR("advice", advice)};

        h->faults[f].since_ms = now_ms;
        if (logger_enabled(h->o.logger, kinds[f].level))
            h->o.logger->write(h->o.logger, kinds[f].level, LOG_CALLER, text, fields, *advice != '\0' ? 3 : 2);
    }
    memcpy(h->faults[f].reason, reason, sizeof reason);
    arena_deinit(&arena);
}

static void set(struct backup_health *h, uint64_t now_ms, enum backup_fault f, bool present, const char *cause)
{
    if (present)
        raise_fault(h, now_ms, f, cause);
    else
        clear(h, f);
}

/* --- events ------------------------------------------------------------------------------------------------------- */

static void on_request(struct backup_health *h, uint64_t now_ms, enum backup_fault f, const struct backup_event *e)
{
    h->lacks_directory = e->err == ERR_NOT_FOUND && h->o.installation.kind == INSTALLED_BY_INIT &&
                         strncmp(h->o.target, "file://", strlen("file://")) == 0;
    if (e->err == OK && (has(h, f) || has(h, BACKUP_FAULT_SILENT)))
        log_info(h->o.logger, "the backup target is available again", F_STR("target", h->o.target));
    clear(h, BACKUP_FAULT_SILENT);
    set(h, now_ms, BACKUP_FAULT_KEY, e->err == ERR_CONFIG, e->detail);
    set(h, now_ms, f, e->err != OK && e->err != ERR_CONFIG, e->detail);
}

static void doubt(struct backup_health *h, uint64_t now_ms, const char *cause)
{
    h->doubt = BACKUP_SUSPECT;
    raise_fault(h, now_ms, BACKUP_FAULT_DOUBT, cause);
}

static void trust(struct backup_health *h)
{
    h->doubt = BACKUP_NO_DOUBT;
    clear(h, BACKUP_FAULT_DOUBT);
}

/* A repair that fails its verification is not repeated at once: it has just uploaded everything. */
static void on_verified(struct backup_health *h, uint64_t now_ms, const struct backup_event *e)
{
    if (e->err != OK)
        h->verify_ms = 0;
    if (e->err == OK && h->doubt == BACKUP_REPAIRING)
        trust(h);
    else if (e->err == ERR_CORRUPT && h->doubt == BACKUP_NO_DOUBT)
        doubt(h, now_ms, e->detail);
    else if (e->err == ERR_CORRUPT)
        raise_fault(h, now_ms, BACKUP_FAULT_DOUBT, e->detail);
}

/* The leader's report replaces what this member found while it led. A doubt stays until the leader has resolved it. */
static void on_leader_report(struct backup_health *h, uint64_t now_ms, const struct backup_event *e)
{
    const bool has_reason = e->detail != NULL && e->detail[0] != '\0';

    for (enum backup_fault f = 0; f < BACKUP_FAULT_COUNT; f++)
        if (kinds[f].counts_for == LEADER && f != BACKUP_FAULT_DOUBT)
            clear(h, f);
    clear(h, BACKUP_FAULT_VANISHED);
    clear(h, BACKUP_FAULT_PLAIN_LEADER);
    h->missing_reports = 0;
    set(h, now_ms, BACKUP_FAULT_OF_LEADER, e->err != OK, e->detail);
    set(h, now_ms, BACKUP_WARNING_OF_LEADER, e->err == OK && has_reason, e->detail);
    h->leader_writer = e->err == OK ? e->writer : 0;
    if (e->err == OK)
        trust(h);
}

static void on_probe(struct backup_health *h, uint64_t now_ms, const struct backup_event *e)
{
    h->found_writer = e->err == OK ? h->probed_writer : 0;
    h->probe_misses = e->err == OK ? 0 : h->probe_misses + 1;
    h->probe_ms = now_ms + PROBE_AGAIN_MS;
    set(h, now_ms, BACKUP_FAULT_OTHER_KEY, h->probe_misses >= PROBE_MISSES_MAX && e->err == ERR_CONFIG, e->detail);
    set(h, now_ms, BACKUP_FAULT_OTHER_TARGET, h->probe_misses >= PROBE_MISSES_MAX && e->err != ERR_CONFIG, e->detail);
}

void backup_health_step(struct backup_health *h, uint64_t now_ms, const struct backup_event *e)
{
    switch (e->kind) {
    case BACKUP_ON_CURRENT:
        clear(h, BACKUP_FAULT_VANISHED);
        clear(h, BACKUP_FAULT_OF_LEADER);
        break;
    case BACKUP_ON_SETTINGS:
        set(h, now_ms, BACKUP_FAULT_SETTINGS, e->err != OK, e->detail);
        break;
    case BACKUP_ON_SILENCE:
        raise_fault(h, now_ms, BACKUP_FAULT_SILENT, NULL);
        break;
    case BACKUP_ON_UPLOAD:
        on_request(h, now_ms, BACKUP_FAULT_UPLOAD, e);
        break;
    case BACKUP_ON_LISTING:
        on_request(h, now_ms, BACKUP_FAULT_LISTING, e);
        break;
    case BACKUP_ON_MOUNT:
        set(h, now_ms, BACKUP_FAULT_UNMOUNTED, e->err != OK, NULL);
        break;
    case BACKUP_ON_VANISHED:
        raise_fault(h, now_ms, BACKUP_FAULT_VANISHED, NULL);
        break;
    case BACKUP_ON_EMPTIED:
        clear(h, BACKUP_WARNING_LOST);
        raise_fault(h, now_ms, BACKUP_WARNING_LOST, NULL);
        break;
    case BACKUP_ON_DOUBT:
        doubt(h, now_ms, e->detail);
        break;
    case BACKUP_ON_BASE:
        set(h, now_ms, BACKUP_FAULT_BASE, e->err != OK, e->detail);
        break;
    case BACKUP_ON_VERIFIED:
        on_verified(h, now_ms, e);
        break;
    case BACKUP_ON_RETENTION:
        set(h, now_ms, BACKUP_FAULT_RETENTION, e->err != OK, e->detail);
        break;
    case BACKUP_ON_ROOM:
        h->room = e->err;
        h->room_ms = now_ms + (e->err == OK ? ROOM_AGAIN_MS : ROOM_IDLE_MS);
        break;
    case BACKUP_ON_OLD_POINTS:
        set(h, now_ms, BACKUP_WARNING_DAMAGED, e->err != OK, e->detail);
        break;
    case BACKUP_ON_CHOICE:
        set(h, now_ms, h->o.auto_restores ? BACKUP_FAULT_NOT_CHOSEN : BACKUP_WARNING_NOT_CURRENT, e->err != OK,
            e->detail);
        set(h, now_ms, BACKUP_WARNING_SHARED, e->err == OK && e->detail != NULL && *e->detail != '\0', e->detail);
        break;
    case BACKUP_ON_GAP:
        set(h, now_ms, BACKUP_WARNING_GAP, *e->detail != '\0', e->detail);
        break;
    case BACKUP_ON_OUTLIVED:
        snprintf(h->kept, sizeof h->kept, "%s", e->detail);
        set(h, now_ms, BACKUP_WARNING_OUTLIVED, *e->detail != '\0', e->detail);
        break;
    case BACKUP_ON_VOTERS:
        set(h, now_ms, BACKUP_FAULT_UNLISTED_VOTER, e->err != OK, e->detail);
        break;
    case BACKUP_ON_LEADER_REPORT:
        on_leader_report(h, now_ms, e);
        break;
    case BACKUP_ON_NO_REPORT: /* a leader without a target makes none */
        set(h, now_ms, BACKUP_FAULT_PLAIN_LEADER, h->o.encrypts && ++h->missing_reports >= MISSING_REPORTS_MAX, NULL);
        break;
    case BACKUP_ON_PROBE:
        on_probe(h, now_ms, e);
        break;
    }
}

/* The warning of lost backups ends when they would have expired anyway. */
struct backup_verdict backup_health_verdict(const struct backup_health *h, uint64_t now_ms, bool leads)
{
    struct backup_verdict v = {.reason = "", .kept = leads && has(h, BACKUP_WARNING_OUTLIVED) ? h->kept : ""};

    for (enum backup_fault f = 0; f < BACKUP_FAULT_COUNT; f++) {
        if (!has(h, f) || (kinds[f].counts_for & (leads ? LEADER : FOLLOWER)) == 0 ||
            (f == BACKUP_WARNING_LOST && now_ms >= h->faults[f].since_ms + h->o.retention_ms))
            continue;
        v.failing = f < BACKUP_WARNING_NOT_CURRENT;
        v.reason = h->faults[f].reason;
        if (f != BACKUP_WARNING_OUTLIVED)
            v.condition = condition_of(h, f);
        break;
    }
    return v;
}

/* --- jobs --------------------------------------------------------------------------------------------------------- */

/* Retention waits for a verified base backup, so a verification is due at least once per retention period. */
static struct backup_job_plan start_base(struct backup_health *h, const struct backup_situation *s)
{
    const bool put_all = h->doubt != BACKUP_NO_DOUBT;
    const bool verify = h->o.verify_every_ms != 0 && !s->accused && s->role != BACKUP_BASE_AT_STOP &&
                        (put_all || s->now_ms >= h->verify_ms);

    if (put_all)
        h->doubt = BACKUP_REPAIRING;
    if (verify)
        h->verify_ms = s->now_ms + min_u64(h->o.verify_every_ms, h->o.retention_ms);
    return (struct backup_job_plan){.kind = BACKUP_JOB_BASE, .put_all = put_all, .verify = verify};
}

struct backup_job_plan backup_health_next_job(struct backup_health *h, const struct backup_situation *s)
{
    const bool is_blocked = s->is_paused || has(h, BACKUP_FAULT_UPLOAD) || has(h, BACKUP_FAULT_BASE);

    if (!is_blocked)
        h->room = OK;
    if (s->role == BACKUP_BASE_DUE || s->role == BACKUP_BASE_AT_STOP ||
        (s->role == BACKUP_WRITING && h->doubt == BACKUP_SUSPECT))
        return start_base(h, s);
    if (is_blocked && s->history != 0 && h->doubt == BACKUP_NO_DOUBT && s->now_ms >= h->room_ms)
        return (struct backup_job_plan){.kind = BACKUP_JOB_ROOM, .writer = s->history};
    if (s->role == BACKUP_WRITING && h->o.verify_every_ms != 0 && h->doubt == BACKUP_NO_DOUBT &&
        s->now_ms >= h->sample_ms) {
        h->sample_ms = s->now_ms + sample_every_ms(h);
        return (struct backup_job_plan){.kind = BACKUP_JOB_SAMPLE};
    }
    if (s->role == BACKUP_FOLLOWING && h->leader_writer != 0 && h->leader_writer != h->found_writer &&
        s->now_ms >= h->probe_ms) {
        h->probed_writer = h->leader_writer;
        return (struct backup_job_plan){.kind = BACKUP_JOB_PROBE, .writer = h->probed_writer};
    }
    return (struct backup_job_plan){.kind = BACKUP_JOB_NONE};
}
