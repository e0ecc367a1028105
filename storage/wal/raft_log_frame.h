/* raft_log_frame -- the bytes of the raft log: frames and records of etcd's WAL format.
 *
 *   frame   u64 LE length field | record | zero padding to 8 bytes
 *           bits 0..55 of the length field: bytes of the record; top byte: 0x80 or padding when there is padding
 *   record  protobuf { 1: type, 2: crc, 3: data }; crc = CRC-32C running over the data of all records before and this
 *           one (a record of type CRC adds nothing and carries the value so far)
 *
 * A state record of ours has one field more than etcd's HardState, which etcd's decoders skip: 20
 * bytes with the number of its write, the number of the last write known durable when it was
 * issued, and a CRC-32C over the segment's sequence number, the frame's offset and the record's
 * data up to here. Thereby a state record can be recognised without the chain, and one that a
 * client stored as a value is not taken for one.
 *
 * Decoding is strict: fields in order, shortest varints, nothing else. Only the data is under the
 * chain's CRC, so this is what catches a flipped bit in the rest. Only storage/ includes this. */
#ifndef ORLOP_STORAGE_RAFT_LOG_FRAME_H
#define ORLOP_STORAGE_RAFT_LOG_FRAME_H

#include "storage/wal/raft_log.h"

enum record_type { RECORD_METADATA = 1, RECORD_ENTRY = 2, RECORD_STATE = 3, RECORD_CRC = 4, RECORD_SNAPSHOT = 5 };

enum {
    FRAME_LENGTH_BYTES = 8,
    FRAME_EXTRA_MAX = 40,     /* length field, record head and padding around the data */
    ENTRY_HEAD_MAX = 48,      /* an entry's fields before its data */
    STATE_BYTES_MAX = 64,     /* data of a state record */
    METADATA_BYTES_MAX = 32,  /* data of the metadata record */
    SNAPSHOT_BYTES_MAX = 512, /* data of a snapshot record */
    SECTOR_BYTES = 512,       /* what a disk writes whole or not at all */
};

struct record {
    enum record_type type;
    uint32_t crc;
    struct bytes data;
};

struct state_mark {
    uint64_t number, synced; /* of this write; of the last write durable when this one was issued */
};

struct frame_place {
    uint64_t sequence, at;
};

/* Length field and record head in front of `data_len` bytes of data. Returns the bytes written to
 * `out` (FRAME_EXTRA_MAX is enough); *padding zero bytes go behind the data. */
size_t frame_head_encode(uint8_t *out, enum record_type type, uint32_t crc, size_t data_len, size_t *padding);
/* False when the field is not one that frame_head_encode() writes. A zero field gives 0 bytes of
 * record. */
bool frame_length_decode(const uint8_t in[FRAME_LENGTH_BYTES], uint64_t *record_bytes, uint64_t *padding);
err_t record_decode(struct bytes in, struct record *out);
/* The length that the head of a record implies; 0: not enough of the head is there to tell. Lost
 * sectors (zeros) never make it tell a wrong one. */
uint64_t record_bytes_peek(struct bytes in);

/* Everything of an entry but the data bytes, which follow. Returns the bytes written. */
size_t entry_head_encode(uint8_t out[ENTRY_HEAD_MAX], const struct raft_log_entry *e);
err_t entry_decode(struct bytes in, struct raft_log_entry *out); /* borrows from `in` */
size_t state_encode(uint8_t out[STATE_BYTES_MAX], const struct raft_hard_state *s, struct state_mark mark,
                    struct frame_place place);
err_t state_decode(struct bytes in, struct frame_place place, struct raft_hard_state *s, struct state_mark *mark);
/* Of any etcd's log: whatever stands behind the three fields is skipped. */
bool hard_state_decode(struct bytes in, struct raft_hard_state *s);
size_t metadata_encode(uint8_t out[METADATA_BYTES_MAX], uint64_t member_id, uint64_t cluster_id);
err_t metadata_decode(struct bytes in, uint64_t *member_id, uint64_t *cluster_id);
size_t snapshot_encode(uint8_t out[SNAPSHOT_BYTES_MAX], const struct raft_log_snapshot *s);
err_t snapshot_decode(struct bytes in, struct raft_log_snapshot *out);
/* raftpb.ConfState, at most SNAPSHOT_BYTES_MAX bytes; for the snapshot file. */
size_t conf_encode(uint8_t *out, const struct raft_conf *c);
bool conf_decode(struct bytes in, struct raft_conf *out);

#endif
