/* crc32c -- CRC-32C (Castagnoli), the checksum of the raft log, of Hash and of HashKV.
 *
 * The running value is the finished CRC: crc32c_update(0, all) == crc32c_update(crc32c_update(0,
 * a), b). */
#ifndef ORLOP_BASE_CRC32C_H
#define ORLOP_BASE_CRC32C_H

#include <stddef.h>
#include <stdint.h>

uint32_t crc32c_update(uint32_t crc, const void *data, size_t len);
/* The CRC of a followed by b, from the CRC of each. */
uint32_t crc32c_combine(uint32_t a, uint32_t b, uint64_t b_len);

#endif
