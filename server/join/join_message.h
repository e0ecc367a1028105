/* join_message -- the request and the response of POST /orlop/join, as JSON.
 *
 * Unknown fields are ignored, and an unknown state or verdict makes the message invalid. Decoded messages live in
 * the arena. */
#ifndef ORLOP_SERVER_JOIN_JOIN_MESSAGE_H
#define ORLOP_SERVER_JOIN_JOIN_MESSAGE_H

#include "server/apply/applier.h"
#include "server/apply/bootstrap.h"
#include "server/apply/incarnations.h"

#define JOIN_PATH "/orlop/join"

enum { JOIN_TEXT_MAX = 768, JOIN_MESSAGE_BYTES_MAX = 256 * 1024 };

enum join_state {
    JOIN_STATE_EMPTY,   /* no WAL */
    JOIN_STATE_CORRUPT, /* data that cannot be opened */
    JOIN_STATE_REMOVED, /* data of a member ID that was removed */
    JOIN_STATE_RUNNING,
};

struct join_identity { /* of a process */
    enum join_state state;
    const char *name;
    uint64_t nonce;                 /* random, for each process */
    uint64_t incarnation;           /* of its data directory */
    uint64_t member_id, cluster_id; /* 0 unless RUNNING or REMOVED */
};

struct join_request {
    struct join_identity from;
    char **urls; /* advertised peer URLs */
    size_t url_count;
    const char *token; /* --initial-cluster-token; "": the default */
    /* The sender has asked every member that it knows. They form one cluster, which it wants to join, and none is in
     * contact with another process of its name. */
    bool unopposed;
    bool is_listed;                   /* its own --initial-cluster has its name */
    bool wants_urls, wants_promotion; /* of a RUNNING member */
};

enum join_verdict {
    JOIN_WAIT,        /* `text` says for what */
    JOIN_NAME_IN_USE, /* the responder is in contact with the member of that name */
    JOIN_ADMITTED,    /* start with an empty WAL as `admitted_id` */
    JOIN_RESET,       /* a quorum runs without this directory: set it aside, and ask again with a new incarnation */
    JOIN_REFUSED,     /* waiting would not help */
};

struct join_response {
    struct join_identity from;
    enum join_verdict verdict;
    const char *text;
    bool is_shut_out; /* of a JOIN_WAIT: the sender was removed, and only an operator can end the wait */
    bool from_leader;
    uint64_t admitted_id;
    /* Of an EMPTY responder (joiner.h): digests of its initial cluster, of its proposal and of its roster; 0: none. */
    uint64_t plan, proposal, roster;
    struct existing_cluster cluster; /* of a RUNNING responder; only decoded */
};

void join_request_encode(const struct join_request *q, struct buf *out);
bool join_request_decode(struct arena *arena, struct bytes json, struct join_request *out);
/* `cluster` and `met` are NULL unless the responder is RUNNING. */
void join_response_encode(const struct join_response *r, const struct cluster_info *cluster,
                          const struct incarnations *met, struct buf *out);
bool join_response_decode(struct arena *arena, struct bytes json, struct join_response *out);

/* The ID of a learner that the cluster adds for this name and data directory. No other directory can obtain it. */
uint64_t join_member_id(const char *name, uint64_t incarnation);

#endif
