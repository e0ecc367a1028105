/* certificate_role -- the form in which the store keeps the issued and the revoked certificates of a managed cluster.
 *
 * Each is the name of a role that nobody has. So every member, snapshot and backup keeps it, also those of earlier
 * releases. A revocation has the serial number in hex after its prefix; admin/managed/issued.h describes the other. */
#ifndef ORLOP_ADMIN_ACCESS_CERTIFICATE_ROLE_H
#define ORLOP_ADMIN_ACCESS_CERTIFICATE_ROLE_H

#include <ctype.h>

#include "base/bytes.h"

#define REVOCATION_ROLE_PREFIX "orlop-revoked:"
#define ISSUED_ROLE_PREFIX     "orlop-issued:"
enum { CERTIFICATE_SERIAL_LEN_MAX = 32 };

static inline bool certificate_is_serial(struct bytes text)
{
    for (size_t i = 0; i < text.len; i++)
        if (!isxdigit(text.data[i]))
            return false;
    return text.len > 0 && text.len <= CERTIFICATE_SERIAL_LEN_MAX;
}

/* Borrowed from `role`. Empty: that is no revocation. */
static inline struct bytes revocation_role_serial(struct bytes role)
{
    const struct bytes prefix = BYTES_LIT(REVOCATION_ROLE_PREFIX);
    struct bytes serial;

    if (!bytes_start_with(role, prefix))
        return (struct bytes){0};
    serial = bytes_of(role.data + prefix.len, role.len - prefix.len);
    return certificate_is_serial(serial) ? serial : (struct bytes){0};
}

static inline bool certificate_role_is(struct bytes role)
{
    return revocation_role_serial(role).len > 0 || bytes_start_with(role, BYTES_LIT(ISSUED_ROLE_PREFIX));
}

#endif
