/* huge_pages -- spares a large block most of its page faults, which cost several times as much as filling it. */
#ifndef ORLOP_BASE_OS_HUGE_PAGES_H
#define ORLOP_BASE_OS_HUGE_PAGES_H

#include <stddef.h>
#include <stdint.h>
#include <sys/mman.h>

enum { HUGE_PAGE_BYTES = 2 * 1024 * 1024 };

/* For a new block that is about to be filled. Only a hint to the kernel. Returns `block`. */
static inline void *huge_pages_advise(void *block, size_t bytes)
{
    const size_t head = (size_t)(-(uintptr_t)block % HUGE_PAGE_BYTES);

    if (bytes >= head + HUGE_PAGE_BYTES)
        (void)madvise((uint8_t *)block + head, (bytes - head) / HUGE_PAGE_BYTES * HUGE_PAGE_BYTES, MADV_HUGEPAGE);
    return block;
}

#endif
