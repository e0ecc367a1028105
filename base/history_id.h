/* history_id -- the ID of a backup's writer, and of the history that ends with it (server/backup/catalog.h).
 *
 * The low bits are random. The bits above them are the writer's start, in Unix milliseconds. */
#ifndef ORLOP_BASE_HISTORY_ID_H
#define ORLOP_BASE_HISTORY_ID_H

#include <stdint.h>

enum { HISTORY_ID_RANDOM_BITS = 20 };

static inline uint64_t history_id_start_ms(uint64_t id)
{
    return id >> HISTORY_ID_RANDOM_BITS;
}

#endif
