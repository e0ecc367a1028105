/* shared_state -- what the members of a managed cluster share outside the key space: CAs, tokens and settings.
 *
 * It is a map of last-writer-wins registers. A change raises its entry's version, and a merge keeps the higher version,
 * or at equal versions the greater value. So copies converge in any order of merges, and need neither Raft nor a clock.
 * An empty value means that the entry is not set. Of the backup keys, a merge also keeps those of the lower version.
 * settings_record.h orders the changes of the settings.
 *
 * Only the records of certificates are ever removed. The version of one entry is a Unix time, the horizon, which therefore
 * only grows. A merge drops the records that ended before it, with their revocations, and members refuse all such
 * certificates whatever their clocks say. A revocation without a record stays.
 *
 * The file `cluster`, the recovery file and the messages between members have the same text:
 *
 *     orlop-cluster 1
 *     KEY VERSION VALUE     sorted by key; percent-encoded
 *     sha256 HEX            of the lines above, as shared_encode() writes them */
#ifndef ORLOP_ADMIN_MANAGED_SHARED_STATE_H
#define ORLOP_ADMIN_MANAGED_SHARED_STATE_H

#include "base/encoding/text.h"

/* A recovery needs the entries below "vital/". Keys that end with a slash are prefixes. state_lines.c lists those
 * outside "vital/" too. */
#define SHARED_VITAL         "vital/"
#define SHARED_CLIENT_CA     "vital/client-ca"
#define SHARED_CLIENT_CA_KEY "vital/client-ca-key"
#define SHARED_PEER_CA       "vital/peer-ca"
#define SHARED_PEER_CA_KEY   "vital/peer-ca-key"
#define SHARED_BACKUP_KEYS   "vital/backup-keys"
#define SHARED_K3S_TOKEN     "vital/k3s-token"
#define SHARED_REVOKED       "vital/revoked/" /* SERIAL: "revoked" */
#define SHARED_SETTING       "vital/setting/" /* the name of an environment variable: its value */
#define SHARED_CLUSTER_TOKEN SHARED_SETTING "ETCD_INITIAL_CLUSTER_TOKEN"
#define SHARED_BACKUP_TARGET SHARED_SETTING "ETCD_BACKUP_TARGET"
#define SHARED_BACKUP_DELAY  SHARED_SETTING "ETCD_BACKUP_DELAY"
#define SHARED_WITNESS       SHARED_SETTING "ETCD_WITNESS"
#define SHARED_ID            "id"           /* new at each founding and recovery; only equal ones merge */
#define SHARED_FOUNDER       "founder"      /* the member whose staged data starts the cluster */
#define SHARED_MEMBERS       "members"      /* NAME=PEER-URL,...; the leader keeps it current */
#define SHARED_PREDECESSORS  "predecessors" /* the same of the cluster that a recovery has replaced */
#define SHARED_REPLACES      "replaces/"    /* an earlier ID, or the cluster ID of a restored history */
#define SHARED_RESTORED   "restored/" /* the first revision after a restore: that of its point; 0: of another cluster */
#define SHARED_OLD_CA     "replaces-ca/" /* the ID that dropped it: the SHA-256 of a peer CA's key */
#define SHARED_SERVER     "server/"      /* NAME: its last known peer URL, or "left PEER-URL" */
#define SHARED_ABSENT     "absent/"      /* NAME: the peer URL of a member that has not rejoined since a restore */
#define SHARED_CORRECTION "correction/"  /* NAME: "SERIAL STATE", see settings_record.h */
#define SHARED_MARKER     "marker"       /* only in a test of targets: a file that each directory must have */
#define SHARED_LIFETIME   "certificate-lifetime"    /* in seconds */
#define SHARED_RECOVERY   "recovery-file"           /* the digest of the vital entries in the newest one */
#define SHARED_RECOVERY_PARTS "recovery-file-parts" /* that digest, and one for each part; see recovery_parts.h */
#define SHARED_TOKEN          "token/"              /* SHA-256 of the secret: "FROM UNTIL" in Unix time */
#define SHARED_ISSUED         "issued/"             /* SERIAL: see issued.h */
#define SHARED_OLD_SERVER     "migration/server/"   /* member ID in k3s's etcd: NAME=PEER-URL */
#define SHARED_OLD_REPORT     "migration/report/"   /* the same ID: "TERM REVISION NAME=PEER-URL", or "lost" */
#define SHARED_IMPORTED       "migration/revision/" /* the ID of the state: the revision of its imported data */

#define SHARED_K3S_SETTINGS  "vital/k3s-settings"   /* NAME=VALUE lines: what all servers of k3s must have in common */
#define SHARED_K3S_OLD_TOKEN "vital/k3s-old-token/" /* the hash in its key below /bootstrap: the token */
#define SHARED_K3S_SERVER    "k3s-server/"          /* NAME: a comment, and its common settings at its last start */
#define SHARED_K3S_HOST      "k3s-host/"            /* NAME: its host name, and " long" with long election periods */
#define SHARED_K3S_REPLACED  "k3s-replaced"         /* the ID of the last restore that may have changed /bootstrap */
#define SHARED_K3S_RECOVERED "k3s-recovered"        /* "ID REVISION": the state and the data of `init --recover` */
#define SHARED_DEFAULT       "default/"             /* a variable: its value in the member.env of each new member */
#define SHARED_OPEN_METRICS  "expose-metrics"       /* "true": a new member has --expose-metrics by default */
#define SHARED_PROVISION     "provision/"           /* only in a provision file */

#define SHARED_HORIZON "forgotten-before" /* see above */

#define SHARED_OUTDATED "outdated" /* the value of SHARED_RECOVERY after shared_outdate_recovery_file() */

enum { SHARED_BYTES_MAX = (4 << 20) - (128 << 10) }; /* of the text, so that a request between members holds it */

struct shared_entry {
    struct shared_entry *next;
    const char *key, *value;
    uint64_t version;
};

/* Invariants:
 *   1. The entries are sorted by key, and no key is there twice.
 *   2. Each field has the value of its entry, or "". So change a state only with the functions below, and change a
 *      shared_copy(), never a copy of the struct.
 *   3. The state of a member is complete (shared_lack()). */
struct shared_state {
    struct arena *arena;
    struct shared_entry *entries; /* also those of later releases, which are passed on */

    const char *id, *founder, *members, *predecessors;
    const char *client_ca, *client_ca_key, *peer_ca, *peer_ca_key, *lifetime;
    const char *cluster_token, *backup_target, *backup_delay, *backup_keys, *witness;
    const char *k3s_token, *k3s_settings;
    const char *open_metrics, *recovery_digest;
};

struct shared_state shared_new(struct arena *a);
struct shared_state shared_borrow(struct arena *scratch,
                                  const struct shared_state *s); /* read-only, until `s` changes */
void shared_check(const struct shared_state *s);                 /* invariants 1 and 2 */
const char *shared_lack(const struct shared_state *s);           /* the key of an entry that a member needs, or NULL */

const char *shared_get(const struct shared_state *s, const char *key); /* never NULL */
void shared_set(struct shared_state *s, const char *key, const char *value);
void shared_put(struct shared_state *s, const char *key, const char *value); /* keeps the version; 0 for a new entry */
struct shared_state shared_copy(struct arena *a, const struct shared_state *s);
struct shared_state shared_select(struct arena *a, const struct shared_state *s,
                                  const char *prefix);                       /* a partial copy */
bool shared_merge(struct shared_state *s, const struct shared_state *other); /* true: `s` has changed */
/* Sorts and links the entries, whose keys must differ. */
void shared_merge_entries(struct shared_state *s, struct shared_entry *entries, size_t count);
bool shared_agree(const struct shared_state *a, const struct shared_state *b, const char *key);

int64_t shared_horizon_s(const struct shared_state *s);             /* 0: nothing was forgotten */
void shared_set_horizon(struct shared_state *s, int64_t horizon_s); /* unless it is later already */
void shared_remove_horizon(struct shared_state *s);                 /* only with a new CA and a new ID */

/* The first entry from `e` on that has this prefix and is set. */
const struct shared_entry *shared_find(const struct shared_entry *e, const char *prefix);
#define SHARED_EACH(e, s, prefix)                                                                                      \
    for (const struct shared_entry *e = shared_find((s)->entries, prefix); e != NULL; e = shared_find(e->next, prefix))
const char *shared_name(const struct shared_entry *e); /* its key after the last slash */
/* Whether that entry is set; *from is then at it. It only advances, so the names must be asked for in their order. */
bool shared_seek(const struct shared_entry **from, const char *prefix, const char *name);
size_t shared_entry_bytes(const struct shared_entry *e); /* of its line */

const char *shared_digest(const struct shared_state *s, const char *prefix);
const char *shared_settings_digest(const struct shared_state *s); /* with the backup keys and the founder */
void shared_outdate_recovery_file(struct shared_state *s);        /* for a change outside the vital entries */

const char *shared_encode(const struct shared_state *s);
/* Skips comments, empty lines and surrounding text, and takes any line ending. Returns what is wrong, or NULL. */
const char *shared_decode(struct arena *arena, const char *text, struct shared_state *out);

#endif
