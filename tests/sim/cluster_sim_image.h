/* The state of the image mode, which cluster_sim_image.c, cluster_sim_memory.c and cluster_sim_admission.c share. */
#ifndef ORLOP_TESTS_SIM_CLUSTER_SIM_IMAGE_H
#define ORLOP_TESTS_SIM_CLUSTER_SIM_IMAGE_H

#include "raft/admission.h"
#include "raft/raft_private.h"
#include "tests/sim/cluster_sim.h"

enum { CS_IMAGES_MAX = 6 };

struct cs_peer_files { /* what the transport keeps in a data directory */
    struct admission_record records[CS_MEMBERS_MAX];
    bool was_refused;
};

struct cs_memory {
    uint64_t run; /* 0: the image has only the disk */
    struct admission peers[CS_MEMBERS_MAX];
    struct raft raft; /* its pointers dangle */
};

struct cs_host {
    struct admission peers[CS_MEMBERS_MAX]; /* by the place at the peer's URL, like the records */
    struct cs_peer_files files;
    struct cs_memory memory; /* for its next start */
    bool is_restored;        /* its disk was replaced, and it has not caught up since */
    uint64_t forgotten_term; /* of the newest vote that its disk lost then */

    /* Of the running process. */
    uint64_t run;
    bool has_woken;            /* from an image with memory */
    uint64_t woken_term;       /* in which that image leads; 0: it does not */
    struct log_position floor; /* the newest that it was told, */
    uint64_t floor_us;         /* and when */
    uint64_t reached_us;       /* a forked member: since when a later one dials it without faults; 0: none does */
};

struct cs_image {
    struct cs_member *of; /* NULL: unused */
    struct disk *disk;
    struct cs_peer_files files;
    struct cs_memory memory;
    struct log_position last;
    uint64_t voted_term;
    bool is_sole_voter;
    bool forks; /* it was taken before any other member was added */
};

struct cs_images {
    uint64_t conf_index; /* of the newest membership change */
    uint32_t voter_count;
    struct cs_host hosts[CS_MEMBERS_MAX]; /* by place */
    struct cs_image images[CS_IMAGES_MAX];
    struct cs_member *clone; /* NULL: there is none */
    bool is_unfenced;        /* a restored image counts, although it could not be fenced */
    uint64_t elected_term;   /* of the newest leader, and the end of the log with which it won */
    struct log_position elected_end;
};

static inline struct cs_host *cs_host_of(const struct cs_member *m)
{
    return &m->sim->images->hosts[m->place];
}

struct admission_process cs_admission_describe(const struct cs_member *m);
/* `m` lets `process` take part. is_noticed: by what `m` knew, that needed fencing. */
void cs_image_admitted(const struct cs_member *m, struct cs_member *process, bool is_noticed);
void cs_image_meets_woken(const struct cs_member *m,
                          struct cs_member *woken); /* after they have described themselves */
void cs_image_reached(struct cs_member *m, const struct cs_member *stranger);

bool cs_memory_take(struct cs_member *m, struct cs_memory *out); /* false: not at this moment */
void cs_memory_wake(struct cs_member *m, const struct cs_memory *memory);

#endif
