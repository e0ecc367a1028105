/* snapshot_index -- what `orloputl snapshot index` writes for the --snapshot of orlopctl's commands.
 *
 *   the extracted data        the snapshot in a zip archive, or the values of a member; otherwise nothing
 *   entry, key                for each key of the newest state, in key order
 *   trailer
 *
 * An entry says where its value is, so a snapshot's values are neither sorted nor copied. Both programs run on one
 * machine, and use its byte order. The index is never kept; a change of its layout needs only a new magic number. */
#ifndef ORLOP_PROTO_SNAPSHOT_INDEX_H
#define ORLOP_PROTO_SNAPSHOT_INDEX_H

#include <stdint.h>

#define SNAPSHOT_INDEX_MAGIC UINT64_C(0x337865646e69726f)

struct snapshot_index_entry {
    int64_t create_revision, mod_revision, version, lease;
    int64_t lease_ttl; /* as it was granted; 0: unknown */
    uint64_t value_at, key_len;
    uint32_t value_len;
    uint32_t value_crc; /* CRC-32C: the file may change after it was verified */
};

struct snapshot_index_trailer {
    uint64_t extracted_bytes; /* 0 for a plain snapshot, whose values are read from the file itself */
    uint64_t entry_count;
    int64_t revision;
    uint64_t is_short; /* 1: a warning has said that later writes are left out */
    uint64_t magic;
};

#endif
