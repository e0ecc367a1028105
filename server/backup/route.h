/* backup_route -- the objects that restore one point: the newest base backup before it, and the log segments from
 * there to the point. Before the first base backup of a restored history, it begins at that history's origin. Pure.
 *
 * A target may hold several histories of one cluster ID (catalog.h), and each can be restored. The newest state is the
 * end of the current history (descent.h). It is refused if the target shows later revisions that no route reaches. A
 * revision or time that several histories may have is refused too, and the report lists them.
 * A contained branch (fork.h) or an outlived history is used only for a point that no other has.
 *
 * Histories may share their beginning. From the fork until the later one resumes, a time belongs to the earlier one. */
#ifndef ORLOP_SERVER_BACKUP_ROUTE_H
#define ORLOP_SERVER_BACKUP_ROUTE_H

#include "server/backup/descent.h"

struct backup_point {        /* where in the log a time lies (point.h); all zero: not known */
    uint64_t index, unix_ms; /* of the last mark at or before it */
    uint64_t next_index;     /* of the mark after it; UINT64_MAX: there is none */
};

struct backup_goal { /* without revision, unix_ms and newest: the newest state */
    uint64_t cluster;
    bool follows_restores; /* an earlier point that `cluster` lacks may be in a cluster that it came from */
    uint64_t writer;       /* only the history that ends with it; 0: any */
    int64_t revision;      /* 0: not by revision */
    /* the last state known at or before it; beside a revision: in the history of that time */
    uint64_t unix_ms;
    bool newest;          /* in the history of backup_descent_latest() */
    uint64_t now_unix_ms; /* a history that ends after it had a wrong clock; 0: not known */
    /* only base backups before this entry, because later ones are corrupt; 0: any */
    uint64_t copies_before;
    struct backup_point point; /* of unix_ms; without it the route to a time only tells the history */
};
static inline bool backup_goal_is_time(const struct backup_goal *g)
{
    return g->unix_ms != 0 && g->revision == 0;
}

struct backup_route {
    uint64_t writer;           /* names the history */
    struct backup_object copy; /* or, of the kind BACKUP_ORIGIN, the history's first state (origin.h) */
    struct backup_stretch {
        struct backup_object log;
        uint64_t last; /* later entries belong to another history */
    } *logs;
    size_t count;
    struct backup_object *links; /* the `after` objects between the copy and the last log */
    size_t link_count;
    uint64_t last, revision, unix_ms; /* where it ends, at least */
    bool passes_over;                 /* another history may have data that this one lacks */
};

/* ERR_NOT_FOUND, ERR_EXISTS (there are several): `report` says what there is instead. */
MUST_CHECK err_t backup_route_find(const struct backup_catalog *c, const struct backup_goal *g, char *report,
                                   size_t report_size, struct backup_route *out);
/* The newest base backup of that history before the goal; NULL: none. */
const struct backup_object *backup_route_copy(const struct backup_catalog *c, const struct backup_history *h,
                                              const struct backup_goal *g);
/* From this base backup or origin to the goal, or as far as the log goes. */
void backup_route_from(const struct backup_catalog *c, const struct backup_history *h, const struct backup_object *copy,
                       const struct backup_goal *g, struct backup_route *out);
/* Whether a replay that has ended at this entry and revision has all that the route's names show. */
bool backup_route_is_reached(const struct backup_route *r, uint64_t index, uint64_t revision);
void backup_route_deinit(struct backup_route *r);

/* A period in which every point can be restored. */
struct backup_range {
    uint64_t cluster, writer; /* name the history */
    uint64_t from_revision, from_unix_ms, revision, unix_ms;
    size_t copies; /* 0: it begins at an origin, and reaches no base backup */
    uint64_t last; /* its last entry */
};
/* An end of a range, with milliseconds, because the start of its second is another point. */
void backup_range_time_text(uint64_t unix_ms, char out[32]);
struct backup_ranges { /* each history by itself, oldest first */
    struct backup_range *ranges;
    size_t count;
};
/* cluster 0: all. */
void backup_ranges_find(const struct backup_catalog *c, uint64_t cluster, struct backup_ranges *out);
void backup_ranges_deinit(struct backup_ranges *r);
/* Whether the range is the last of its history, although the cluster had later revisions. `report` then says so. */
bool backup_range_ends_at_gap(const struct backup_catalog *c, const struct backup_range *range, char *report,
                              size_t report_size);
/* Appends ". Available: " and the ranges to the text in `report`. */
void backup_ranges_tell(const struct backup_catalog *c, uint64_t cluster, char *report, size_t report_size);

#endif
