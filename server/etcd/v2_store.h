/* v2_store -- the parts of etcd 3.5's v2 store that an import needs: the membership, and whether
 * clients have stored anything there.
 *
 * etcd 3.5 rebuilds this store at every start from its newest .snap file and the WAL entries after
 * it, and takes its membership from there. The `members` bucket of its database is a copy that it
 * does not read, and that can be stale: a promoted member stays a learner, a removed one stays
 * listed. This module repeats the rebuild (docs/etcd/etcd-files.md 7.3). */
#ifndef ORLOP_SERVER_ETCD_V2_STORE_H
#define ORLOP_SERVER_ETCD_V2_STORE_H

#include "server/etcd/etcd_db.h"

struct v2_store { /* zeroed: empty */
    struct arena arena;
    struct etcd_membership membership;
    char client_key[96]; /* one key or user that a client stored, in printable form; "": none */
};

void v2_store_deinit(struct v2_store *s);

/* Fills an empty store from the content of a .snap file. `conf` is Raft's configuration at that
 * snapshot; it decides who votes. ERR_CORRUPT: not such a file, or its members differ from `conf`. */
MUST_CHECK err_t v2_store_load(struct v2_store *s, struct bytes snap_file, const struct raft_conf *conf);

/* Whether v2_store_apply() needs the entry. */
bool v2_store_concerns(const struct raft_log_entry *e);

/* Whether the member's database has ever listed this id. How many learners etcd allowed was a flag,
 * so the log alone does not say if the addition of a second one was rejected. */
typedef bool v2_store_listed_fn(void *ctx, uint64_t id);

/* Applies a committed entry. A change that etcd rejected has no effect. ERR_CORRUPT: unreadable. */
MUST_CHECK err_t v2_store_apply(struct v2_store *s, const struct raft_log_entry *e, v2_store_listed_fn *listed,
                                void *ctx);

/* Whether the entry is a request of the v2 API that concerns only clients' data. orlop cannot apply those. */
bool v2_store_is_client_request(const struct raft_log_entry *e);
/* Sets client_key if the entry stores a key or a user. */
void v2_store_note_client_write(struct v2_store *s, const struct raft_log_entry *e);

#endif
