/* managed_dir -- the directory that `orlopctl init` and `join` write, and `orlop --managed-dir` runs from.
 *
 *   member.env   this host's settings, which a person may edit
 *   cluster      the shared state (shared_state.h); the set-up is complete once it exists
 *   dismissed    an empty file: a successor runs without this server, so the member does not start
 *   recovered-by a digest by which `init --recover` recognises its own result
 *   listen.env   ETCD_LISTEN_CLIENT_URLS as the member last used it, from whichever source; for the gateway
 *   the rest     derived from the first two by managed_files_refresh()
 *
 * A member never forms a cluster, and only the member itself replaces its data: at its start, by what is staged below
 * the state directory. That counts only together with the state, so storing a state is the commit point.
 *
 *   staged/data    the first data, from `init`; it counts on the member that the state names as the founder
 *   restoring/ID   the data that goes with the state of this ID; empty on a member that gets it from the others
 *
 * Functions that return a text return what went wrong, or NULL. */
#ifndef ORLOP_ADMIN_MANAGED_MANAGED_DIR_H
#define ORLOP_ADMIN_MANAGED_MANAGED_DIR_H

#include "admin/managed/join_token.h"
#include "admin/managed/settings_record.h"
#include "admin/managed/succession.h"
#include "admin/managed/variables.h"
#include "base/os/subprocess.h"
#include "base/tls/issue.h"

#define MANAGED_DIR       "/etc/orlop/managed"
#define MANAGED_OVERRIDES "/etc/default/orlop"
#define STATE_DIR         "/var/lib/orlop"
#define MANAGED_LISTENERS "listen.env"
#define MANAGED_RESTORING "restoring"
enum { MANAGED_CLIENT_PORT = 2379, MANAGED_PEER_PORT = 2380, MANAGED_METRICS_PORT = 2381 };

#define MANAGED_UNREADABLE_ADVICE                                                                                      \
    "Correct the file. Otherwise move its directory away, and run `echo TOKEN | orlopctl join` if other servers have " \
    "the "                                                                                                             \
    "data, or else `orlopctl init --recover FILE`"

struct managed {
    struct arena *arena;
    const char *dir;
    struct shared_state shared;
    struct variables settings; /* of member.env, and those that override them */
    const char *commented;     /* a variable of member.env with a comment in its value; NULL: none */

    /* The values in effect, from `settings`. */
    const char *name, *interface;
    const char *address;   /* the current one, which may differ from the setting */
    const char *state_dir; /* for staged data, and the parent of the other directories by default */
    const char *data_dir, *backup_dir;
    const char *wal_dir; /* "": inside the data directory */
};

struct managed managed_new(struct arena *a, const char *dir); /* without settings or a state */
void managed_set_state_dir(struct managed *m, const char *state_dir);
/* `overrides` are the variables that the service gives to the member, and may be NULL. */
const char *managed_load(struct arena *a, const char *dir, const struct variables *overrides, struct managed *out);
bool managed_awaits_founder(const struct managed *m); /* a migration has not chosen the first data yet */
const char *managed_read_state(struct arena *a, const char *path, struct shared_state *out);
/* Merges `s` and the directory's state into each other, under a lock, and stores the result. */
const char *managed_store_state(const char *dir, struct shared_state *s);
/* Stores m->shared in place of the directory's state, with empty next data unless it has some. A running member then
 * retires. */
const char *managed_store_successor(const struct managed *m);
bool managed_has_next_data(const struct managed *m);
/* Release 0.7.0 wrote the ID into the file `retired` instead of creating empty next data. */
const char *managed_convert_retired_file(const struct managed *m);
const char *managed_dismiss(const struct managed *m);
bool managed_is_dismissed(const struct managed *m);
bool managed_has_moved(const struct managed *m); /* the member list has its name at another address */
/* A copy of the only member, which has met the original. No other member could refuse it while the original is down. */
bool managed_is_refused_sole_copy(const struct managed *m);

const char *managed_path(const struct managed *m, const char *name);
const char *managed_state_path(const struct managed *m, const char *name);
const char *managed_data_path(const struct managed *m, const char *name);
const char *managed_next_data_path(const struct managed *m);    /* restoring/ID */
const char *managed_host(struct arena *a, const char *address); /* as in a URL */
const char *managed_url(struct arena *a, const char *address, int port);
const char *managed_expand(struct arena *a, const char *value, const char *address); /* its ${ORLOP_ADDRESS} */

struct managed_member {
    const char *name, *peer_url, *address;
};
/* Of a list such as SHARED_MEMBERS. The result ends with a NULL name. */
const struct managed_member *managed_members(struct arena *a, const char *list);
const char *managed_member_url(const struct shared_state *s, const char *name); /* in SHARED_MEMBERS; "": none */
/* SHARED_MEMBERS at their last known URLs. This member comes first, at its current address. */
const char *managed_members_with_self(const struct managed *m);

/* --- managed_files.c --- */

/* Writes what is missing, outdated or has a third of its lifetime left. *due_s: when the next certificate will be. */
const char *managed_files_refresh(const struct managed *m, int64_t now_s, int64_t *due_s);
const char *managed_store_listeners(const struct managed *m, const char *const *urls,
                                    size_t count); /* if they differ */
bool managed_renews(struct bytes common_name);     /* whether that function writes a certificate of this name */
/* A request for a client certificate from one of the two CAs, without a key. */
struct issue_request managed_request(const struct shared_state *s, bool is_peer, const char *name, int64_t until_s);

/* --- managed_targets.c --- */

/* An environment in which a program reaches a bucket as the service does: managed_s3_variables, no home, and the proxy
 * and CAs (outbound.h) from the host's `settings`, or else from this process. */
const char *const *managed_s3_environment(const struct shared_state *s, struct variables settings);
/* Tests the backup target and the witness with orloputl, in that environment. Blocks. */
const char *managed_test_targets(const struct shared_state *s, struct variables settings, const atomic_bool *stop);
enum { MANAGED_TEST_MS = 20000 }; /* for each of the two */

#endif
