/* cluster_sim_model -- what the cluster should hold: a reference state machine over the committed entries.
 *
 * The first member that applies an entry shows it; the entry is decoded and applied here by plain code over sorted
 * arrays. Every other member must apply the same one, and must show the revisions that come out here, record by record.
 */
#ifndef ORLOP_TESTS_SIM_CLUSTER_SIM_MODEL_H
#define ORLOP_TESTS_SIM_CLUSTER_SIM_MODEL_H

#include "base/status.h"
#include "base/u64_map.h"
#include "proto/pb.h"
#include "raft/raft.h"
#include "storage/kv/kv_store.h"

enum { CS_KEYS = 24, CS_KEY_BYTES = 3 };

struct cs;

struct cs_version { /* of one key */
    int64_t rev, create, version, lease;
    uint64_t value;  /* a hash */
    uint64_t record; /* a hash of the row that a member shows for it; 0: none has */
    bool deleted;
};

struct cs_key {
    struct cs_version *items; /* oldest first */
    size_t count, cap;
};

struct cs_users {      /* cluster_sim_users.c */
    uint64_t revision; /* of authentication */
    uint32_t groups;   /* of keys, as bits: what the role allows */
    bool on, root, user, role;
    bool root_role, user_role; /* they have it */
};

struct cs_commit { /* [index - 1] */
    uint64_t term, hash, request_id;
    int64_t rev;           /* after it */
    uint32_t alarms;       /* that are active, after it */
    uint32_t quota_alarms; /* of them, those that the quota raised */
    uint64_t members;      /* a hash of what a member shows for them after it; 0: none has */
    struct cs_users users; /* after it */
    bool changed;
    bool is_conf_change;
    enum status status;
    bool succeeded;  /* of a transaction */
    int64_t deleted; /* of a delete */
};

struct cs_change {
    int key;
    const struct cs_key *of;
    size_t at; /* version */
};

struct cs_model {
    struct cs_commit *commits;
    size_t commit_count, commit_cap;
    struct cs_key keys[CS_KEYS];
    struct cs_change *changes; /* in order of (revision, sub) */
    size_t change_count, change_cap;
    size_t *first_change; /* [rev] */
    uint64_t *made_us;    /* [rev], in virtual time */
    size_t rev_cap;
    int64_t rev, compact_rev;
    struct u64_map appended;              /* term and index -> virtual milliseconds + 1 when its leader appended it */
    struct u64_map requests;              /* id -> index */
    struct u64_map leases;                /* id -> model itself: it is granted */
    struct u64_map alarms;                /* id of the member without space -> model itself */
    struct u64_map quota_alarms;          /* of them, those that the quota raised */
    uint64_t operator_alarm_us;           /* when an operator last raised one */
    int64_t db_bytes_max, live_bytes_max; /* that any member has had */
    struct cs_users users;
    struct arena arena;
};

void cs_model_init(struct cs_model *m);
void cs_model_deinit(struct cs_model *m);
/* A member applies this one. */
void cs_model_entry(struct cs *s, const struct raft_entry *e);
/* NULL: no such request was committed. *index is its place. */
const struct cs_commit *cs_model_request(const struct cs_model *m, uint64_t request_id, uint64_t *index);
/* The state of a key at a revision; NULL: not there. */
const struct cs_version *cs_model_get(const struct cs_model *m, int key, int64_t rev);
/* The changes of a revision. */
const struct cs_change *cs_model_changes(const struct cs_model *m, int64_t rev, size_t *count);
void cs_key_name(int key, uint8_t out[CS_KEY_BYTES]);
int cs_key_of(struct bytes name); /* -1: not one of ours */
uint64_t cs_hash(uint64_t h, const void *data, size_t len);
static inline uint64_t cs_value(struct bytes b)
{
    return cs_hash(b.len, b.data, b.len);
}

#endif
