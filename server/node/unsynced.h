/* unsynced -- how a sole voter starts that has acknowledged relaxed writes (relaxed.h) before their
 * sync.
 *
 *   log      ... synced | written, not synced |
 *   tables   ...... in files | in memory      |
 *
 * RocksDB writes its memory to files when it likes, so after a power loss the tables may be further
 * than the log: entries that the log has lost are in them. Nothing is wrong with that, and the log
 * goes on behind the tables, as behind a received snapshot. But a log that ends below the tables
 * has lost promises in any other case. Which it is says a row that every run with such entries
 * brings with it: the run's last index, and how far the log was synced. It counts only while that
 * run is the newest one. */
#ifndef ORLOP_SERVER_NODE_UNSYNCED_H
#define ORLOP_SERVER_NODE_UNSYNCED_H

#include "server/apply/applier.h"
#include "storage/wal/raft_log.h"

/* Inside a run. */
void unsynced_note(struct kv_store *s, uint64_t applied_index, uint64_t synced_index);
/* Where the log of these tables must not end before; 0: the applied index. */
MUST_CHECK err_t unsynced_sure_index(struct kv_store *s, uint64_t *index);
/* Lets a log that ends before the tables go on behind them; does nothing to any other. `state` is
 * the applier's first. `rec` is what recovery found, and afterwards what it would find. */
MUST_CHECK err_t unsynced_settle(struct raft_log *log, const struct applied_run *state, struct raft_log_recovered *rec);

#endif
