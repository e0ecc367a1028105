/* quota_rule -- a limit for the keys under a prefix.
 *
 * A rule is stored as the name of a role that nobody has: "orlop-quota:bytes=25%,keys=1000,prefix=/tenants/a/". So only
 * root changes it, and every member, snapshot and backup keeps it, also those of etcd and of earlier releases. */
#ifndef ORLOP_ADMIN_QUOTA_RULE_H
#define ORLOP_ADMIN_QUOTA_RULE_H

#include "base/buf.h"

#define QUOTA_NO_LIMIT UINT64_MAX
enum { QUOTA_PATTERN_BYTES_MAX = 256 };

struct quota_rule {
    struct bytes pattern; /* borrowed. A star that is followed by a slash stands for one segment */
    uint64_t bytes, keys;
    bool is_percent; /* `bytes` is a percentage of the storage quota */
};

const char *quota_pattern_problem(struct bytes pattern); /* NULL: it is valid */
void quota_rule_encode(const struct quota_rule *r, struct buf *role);
bool quota_rule_decode(struct bytes role, struct quota_rule *out); /* false: that is an ordinary role */
/* The length of the key's prefix that the pattern matches; 0: there is none. */
size_t quota_pattern_match(struct bytes pattern, struct bytes key);

#endif
