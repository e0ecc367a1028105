/* prefix_quotas -- counts the live keys and bytes of every prefix that a rule matches, and judges puts by them.
 *
 * The counts are local to this member, and no log entry depends on them. When the set of patterns changes, the matching
 * keys are scanned once, in steps on the thread that writes the store. From then on the store reports each run's changes.
 * Until the scan ends, the counts are lower bounds. Without rules, nothing is scanned or reported.
 *
 * Where several rules match the same prefix, the one with the fewest stars applies. Nested prefixes all apply. */
#ifndef ORLOP_SERVER_USAGE_PREFIX_QUOTAS_H
#define ORLOP_SERVER_USAGE_PREFIX_QUOTAS_H

#include "admin/quota/quota_rule.h"
#include "base/arena.h"
#include "storage/kv/kv_store.h"

struct prefix_quotas;

enum { QUOTA_MATCHES_MAX = 32768, QUOTA_REFUSAL_BYTES = 1024 };

/* `store_bytes`: what percentages refer to, or QUOTA_NO_LIMIT. Outlives the store's use of it. */
struct prefix_quotas *prefix_quotas_new(uint64_t store_bytes);
void prefix_quotas_free(struct prefix_quotas *q); /* NULL is fine */

/* On the thread that writes the store. Adopts the newest rules, and counts about `rows_max` keys. */
MUST_CHECK err_t prefix_quotas_count(struct prefix_quotas *q, struct kv_store *s, size_t rows_max, bool *done);

/* --- on any thread */

/* Copies the rules. They apply from the next prefix_quotas_count(). False: there are none, and there were none. */
bool prefix_quotas_set_rules(struct prefix_quotas *q, const struct quota_rule *rules, size_t count);
bool prefix_quotas_any(const struct prefix_quotas *q);
/* False: the put is refused, and `refusal` says why. A full prefix takes no new key. An update may exceed the limit of
 * bytes by a quarter, and one that adds no bytes is always allowed. So is a small one that may belong to the
 * deletion of a Kubernetes object. */
bool prefix_quotas_allow(struct prefix_quotas *q, struct kv_view *view, struct bytes key, struct bytes value,
                         char refusal[QUOTA_REFUSAL_BYTES]);

struct quota_use {
    struct bytes prefix;
    uint64_t keys, bytes, percent; /* of the nearer limit */
};
struct quota_line {
    struct quota_rule rule;
    uint64_t limit_bytes;
    bool
        has_uncounted; /* there are more than QUOTA_MATCHES_MAX prefixes in all, and some of this rule are not limited */
    size_t match_count;
    struct quota_use *fullest; /* in that order */
    size_t fullest_count;
};
struct quota_lines {
    bool counted;
    struct quota_line *items;
    size_t count;
};
struct quota_lines prefix_quotas_read(struct prefix_quotas *q, size_t fullest_max, struct arena *arena);

struct quota_summary {
    uint64_t fullest_percent;
    bool has_uncounted;
};
struct quota_summary prefix_quotas_summary(struct prefix_quotas *q);

#endif
