/* peer_records -- keeps each peer's admission_record (raft/admission.h) in the file member/peers.stored.
 *
 * Format 1 is a sequence of 8-byte big-endian numbers: the format; for each peer its ID, the stored term and index, the
 * voted term and the flags; and a CRC-32C of all that. Older releases ignore the file.
 *
 * A replacement is saved at once. Log positions change with every write, so they are saved within ten minutes, soon
 * after a peer has come or gone or the leader is lost, and at a stop. A pool thread writes, because the disk may hang. */
#ifndef ORLOP_SERVER_DRIVERS_PEERS_PEER_RECORDS_H
#define ORLOP_SERVER_DRIVERS_PEERS_PEER_RECORDS_H

#include "server/peers/peers.h"
#include "storage/disk/disk.h"

struct peer_records;

/* Borrows all. A file that cannot be read is logged, and counts as empty. */
struct peer_records *peer_records_open(struct disk *disk, struct runtime *runtime, struct peers *peers,
                                       struct logger *logger);
/* Before runtime_drain(), which waits for the last write. NULL is fine. */
void peer_records_close(struct peer_records *t);

struct admission_record peer_records_get(const struct peer_records *t, uint64_t id);
void peer_records_set(struct peer_records *t, uint64_t id, const struct admission_record *record, bool soon);

#endif
