/* backup_sim -- what the files of the backup's simulator share. backup_sim.c describes it. */
#ifndef ORLOP_TESTS_SIM_BACKUP_SIM_H
#define ORLOP_TESTS_SIM_BACKUP_SIM_H

#include "server/backup/choice.h"
#include "tests/sim/small_sim.h"

enum {
    FIRST_CLUSTER = 7,
    MEMBERS_MAX = 3,
    LOG_MAX = 8192,
    READ_MAX = 64,
    TICK_MS = 250,
    EPOCH_MS = 1700000000,
    STOP_MS = 5000,
    FAULTS_MS = 100000,
    CALM_MS = 50000,
    COPY_EVERY_MS = 40000,
    RETENTION_MS = 180000,
    WATCH_MS = 20000, /* after a rollback, B5 is checked at each upload */
    SKEW_MS = 20000,  /* between the members' clocks, and so the error of the retention */
};
enum { COVER_CONTAINED, COVER_LATE_UPLOAD, COVER_FUTURE, COVER_ORIGIN, COVER_ORIGIN_CHAIN, COVER_LATE_LOG };

struct request {             /* it takes effect at its end */
    struct backup_step step; /* BACKUP_REST: none is under way */
    struct backup_step twin_step;
    uint64_t end_ms;
};

/* A snapshot needs a copy of the writer. So a twin gets the same calls, until a snapshot takes it. */
enum { OWN, TWIN, TWINS };

struct member {
    struct backup_writer *writers[TWINS]; /* the twin may be NULL */
    enum { RUNS, STOPS, DOWN } life;
    uint64_t until_ms; /* of STOPS or DOWN */
    uint64_t applied, trimmed, stalled_until_ms, clock_ahead_ms;
    uint64_t led_writer, led_term;
    struct request log, aside;
    struct backup_object copy; /* under way; `writer` 0: none */
    uint64_t frozen_ms, copy_end_ms, copy_state;
    bool is_connected;       /* as in struct backup_target */
    uint64_t stale_until_ms; /* it was put back, and takes itself for the leader of `led_term` */
    bool was_put_back;       /* since its start */
    uint64_t put_back_id;
};

struct snapshot {
    struct member *of; /* NULL: there is none */
    struct member member;
    uint64_t now_ms, committed, term, term_index, election_ms;
    bool leads;
};

struct sim {
    struct tape *tape;
    struct seeds_totals *totals;
    struct memory_target *target;
    uint64_t round_trip_ms, ms_per_entry; /* of the link to it */
    uint64_t copy_ms;                     /* that the files of a base backup take */
    struct member members[MEMBERS_MAX], *leader;
    uint32_t member_count;
    uint64_t cluster;
    uint64_t now_ms, term, term_index, election_ms;
    struct entry {
        uint64_t term, revision, at_ms;
        uint64_t states[2]; /* of the data, before and after it; each write makes a new one */
    } log[LOG_MAX];
    uint64_t committed, first_revision, state_count;
    struct snapshot snapshot;
    bool has_snapshots, has_forked;
    uint64_t watch_until_ms, abandoned_state; /* the newest state that the target had at the last rollback */
    struct kv_origin origin;                  /* of the cluster; zeroed until the first restore */
    bool uploads_late; /* its members are of a release that did not upload from the first entry */
    struct {           /* of this cluster, by the target */
        uint64_t last; /* entry */
        bool has_copy, is_new;
    } acknowledged;
    bool is_idle, loses_responses, tracing;
};

#define EACH_MEMBER(m, s) for (struct member *m = (s)->members; m < (s)->members + (s)->member_count; m++)
#define EACH_WRITER(w, m) for (struct backup_writer **w = (m)->writers; w < (m)->writers + TWINS && *w != NULL; w++)

struct replay {
    uint64_t index, state, revision;
    bool has_abandoned_state;
    bool is_from_origin, has_gap; /* only then may it end at a gap, where a restore fails */
};

/* backup_sim.c */
struct backup_catalog backup_sim_catalog(struct sim *s);
struct replay backup_sim_replay(struct sim *s, const struct backup_catalog *c, const struct backup_route *route,
                                uint64_t last);
void backup_sim_start(struct sim *s, struct member *m);
void backup_sim_commit(struct sim *s, bool is_write);
void backup_sim_disturb(struct sim *s);
void backup_sim_tick(struct sim *s);

/* backup_sim_loss.c */
struct replay backup_sim_first_state(struct sim *s, const struct backup_catalog *c, const struct backup_route *route);
void backup_sim_lose_machines(struct sim *s);

#endif
