/* report -- the status that a member gives to the dashboards of the other members (POST /orlop/status on the peer port).
 *
 * The peer port may be open to callers without credentials. A report therefore holds only numbers, member IDs and the
 * version, and never a key, a prefix, a user or a client address.
 *
 * It is a JSON object. A reader ignores unknown fields and takes missing ones as unknown, so fields can be added.
 * Times are durations, so the members' clocks need not agree. */
#ifndef ORLOP_SERVER_DASHBOARD_REPORT_H
#define ORLOP_SERVER_DASHBOARD_REPORT_H

#include "server/dashboard/hour.h"

enum { REPORT_UNKNOWN = -1, REPORT_LINKS_MAX = 64, REPORT_VERSION_BYTES = 32, REPORT_BYTES_MAX = 64 * 1024 };

/* Results of the consistency check, from best to worst. The numbers are sent to other members. */
enum report_data { REPORT_DATA_VERIFIED, REPORT_DATA_PARTIAL, REPORT_DATA_UNKNOWN, REPORT_DATA_DIFFERENT };

/* Every number may be REPORT_UNKNOWN. Flags are 0 or 1. */
struct report_link { /* the sender's view of another member */
    uint64_t id;
    int64_t connected;
    int64_t silent_s; /* since its last message */
    int64_t lag;      /* log entries that it lacks; only the leader knows */
    int64_t data;     /* enum report_data */
};

struct report {
    char version[REPORT_VERSION_BYTES];
    int64_t uptime_s, memory_bytes, has_leader, is_leader;
    int64_t db_bytes, quota_bytes, disk_free_bytes, disk_full;
    int64_t watchers, slow_watchers;
    int64_t has_backup, backup_age_s, backup_failing, backup_verified_unix_s;
    bool has_sample;
    struct hour_sample sample; /* the newest */
    struct report_link links[REPORT_LINKS_MAX];
    size_t link_count;
};

void report_encode(const struct report *r, struct buf *out);
/* False: `json` is not a report, and *out is unchanged. */
bool report_decode(struct bytes json, struct report *out);
/* Takes the server version from the response to GET /version. False: there is none. */
bool report_decode_etcd_version(struct bytes json, char out[REPORT_VERSION_BYTES]);
/* NULL: the report does not mention that member. */
const struct report_link *report_link(const struct report *r, uint64_t id);

#endif
