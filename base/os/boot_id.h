/* boot_id -- the random ID that the kernel gives to each boot of the machine. Some container managers give each start of
 * a container its own. */
#ifndef ORLOP_BASE_OS_BOOT_ID_H
#define ORLOP_BASE_OS_BOOT_ID_H

#include <fcntl.h>
#include <stdbool.h>
#include <unistd.h>

enum { BOOT_ID_BYTES = 36 }; /* a UUID as text, without a terminator */

/* False if it cannot be read, as without /proc. */
static inline bool boot_id_read(char out[BOOT_ID_BYTES])
{
    const int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);
    const bool is_read = fd >= 0 && read(fd, out, BOOT_ID_BYTES) == BOOT_ID_BYTES;

    if (fd >= 0)
        close(fd);
    return is_read;
}

#endif
