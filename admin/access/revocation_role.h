/* revocation_role -- the form in which the store keeps a revoked certificate of a managed cluster.
 *
 * It is the name of a role that nobody has: "orlop-revoked:" and the serial number in hex. So every member, snapshot and
 * backup keeps it, also those of earlier releases. */
#ifndef ORLOP_ADMIN_ACCESS_REVOCATION_ROLE_H
#define ORLOP_ADMIN_ACCESS_REVOCATION_ROLE_H

#include <ctype.h>

#include "base/bytes.h"

#define REVOCATION_ROLE_PREFIX "orlop-revoked:"
enum { REVOCATION_SERIAL_LEN_MAX = 32 };

/* Borrowed from `role`. Empty: that is an ordinary role. */
static inline struct bytes revocation_role_serial(struct bytes role)
{
    const struct bytes prefix = BYTES_LIT(REVOCATION_ROLE_PREFIX);

    if (!bytes_start_with(role, prefix) || role.len > prefix.len + REVOCATION_SERIAL_LEN_MAX)
        return (struct bytes){0};
    for (size_t i = prefix.len; i < role.len; i++)
        if (!isxdigit(role.data[i]))
            return (struct bytes){0};
    return bytes_of(role.data + prefix.len, role.len - prefix.len);
}

#endif
