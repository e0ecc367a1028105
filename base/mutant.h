/* mutant -- deliberate mistakes, for the test that asks whether the simulators can see.
 *
 * tests/sim compiles raft/, and the folders of a whole member, a second time with -DMUTATIONS;
 * there MUTANT(name) is true while that one is switched on. Everywhere else it is the constant
 * false, and nothing of it is left. */
#ifndef ORLOP_BASE_MUTANT_H
#define ORLOP_BASE_MUTANT_H

#include <stdbool.h>

/* Both simulators must catch these, */
#define RESET_MUTANTS(X)                                                                                               \
    X(FAILOVER_WITHOUT_GRACE, "followers vote as soon as the leader seems down")                                       \
    X(FAILOVER_WITHOUT_PROBE, "followers do not probe a leader that seems down")

/* raft_sim these, */
#define RAFT_MUTANTS(X)                                                                                                \
    X(TERM_NOT_WRITTEN, "term and vote alone are not written")                                                         \
    X(VOTE_NOT_WRITTEN, "a vote at an unchanged term is not written")                                                  \
    X(SENT_BEFORE_SYNC, "votes and terms leave before they are durable")                                               \
    X(ACK_BEFORE_SYNC, "entries are acknowledged before they are durable")                                             \
    X(CAMPAIGN_UNSYNCED, "a candidate names a log that is not durable")                                                \
    X(LEADS_BEFORE_SYNC, "a candidate leads before its own vote is durable")                                           \
    X(OWN_UNSYNCED, "the leader counts its own entries before they are durable")                                       \
    X(CONF_APPLIED_AHEAD, "a membership change is applied before it is durable")                                       \
    X(RECEIVED_IS_MATCH, "entries that a follower has only received count for the commit")                             \
    X(APPLY_NOT_DURABLE, "entries are applied before they are durable, although the caller has not allowed that")      \
    X(COMMIT_OLDER_TERM, "an entry of an older term commits by counting")                                              \
    X(COMMIT_BEYOND_APPEND, "a follower commits beyond what the append proved")                                        \
    X(HEARTBEAT_COMMIT, "a heartbeat's commit exceeds what its receiver has")                                          \
    X(REJECT_RAISES_MATCH, "a rejection counts as an acknowledgement")                                                 \
    X(LEARNER_IN_QUORUM, "learners count in the quorum")                                                               \
    X(LOST_TRUNCATION, "the truncation of the tail does not reach the disk")                                           \
    X(OLD_APPEND_TRUNCATES, "an old append cuts off newer entries that match")                                         \
    X(CONFLICT_IGNORED, "an append over entries of another term keeps them")                                           \
    X(PERSISTED_STAYS, "a truncation does not take back what is durable")                                              \
    X(WRITES_STAY, "a write under way counts for the entries that replaced its own")                                   \
    X(SHORT_LOG_ELECTED, "the log of a candidate is not compared")                                                     \
    X(TWO_VOTES, "two votes in one term")                                                                              \
    X(PRE_VOTE_TAKES_TERM, "a pre-vote raises the term")                                                               \
    X(LEASE_IGNORED, "who hears a leader votes for others")                                                            \
    X(NO_CHECK_QUORUM, "a leader without a quorum stays")                                                              \
    X(LEARNER_CAMPAIGNS, "a learner or a removed member campaigns")                                                    \
    X(CAMPAIGN_UNAPPLIED, "a campaign with a committed, unapplied configuration")                                      \
    X(TWO_CONF_CHANGES, "a configuration change while another is pending")                                             \
    X(CONF_BEFORE_OWN_TERM, "a new leader forgets that its log may hold a pending change")                             \
    X(READ_WITHOUT_ROUND, "a read is answered without a round")                                                        \
    X(READ_JOINS_OLD_ROUND, "a read is confirmed by a round sent before it")                                           \
    X(READ_BEFORE_TERM_COMMIT, "a read is answered before the term committed anything")                                \
    X(READ_BELOW_PROMISE, "a read elsewhere does not wait for what a sole voter answered")                             \
    X(ECHO_COUNTS_FOR_NEWEST, "a late echo counts for the newest round")                                               \
    X(CONFIRMED_BY_RECEIPT, "a lead counts from when the echo came, not from when it was asked for")                   \
    X(SNAPSHOT_BACK, "a snapshot below the commit index is taken")                                                     \
    X(SNAPSHOT_DURABLE_AT_ONCE, "a received snapshot counts as durable before it is")                                  \
    X(TRANSFER_TOO_EARLY, "the lead is handed to a member that is behind")                                             \
    X(NO_NUDGE, "nobody asks a follower that is behind how far it is")                                                 \
    X(PAUSED_FOREVER, "a heartbeat's answer does not resume a probe")                                                  \
    X(SNAPSHOT_STATUS_IGNORED, "a lost snapshot is waited for")                                                        \
    X(SNAPSHOT_CONF_IGNORED, "the configuration of a snapshot is not taken")                                           \
    X(SNAPSHOT_CONF_OVERRULED, "a configuration older than the snapshot just taken comes into force")                  \
    X(READS_KEPT, "reads survive the end of the lead")                                                                 \
    X(TRANSFER_NEVER_ABORTED, "a transfer that does not end is waited for")                                            \
    X(ANY_CONFLICT_DIVERGES, "a follower gives up when the leader replaces entries that are not committed")            \
    X(APPLIED_TWICE, "what is being applied is handed out again")                                                      \
    X(WINDOW_IGNORED, "any number of appends is on its way to a follower")                                             \
    RESET_MUTANTS(X)                                                                                                   \
    X(FAILOVER_IN_OUTAGE, "followers that also lost each other hold an early election")                                \
    X(FAILOVER_UNORDERED, "a voter supports several early candidates at once")                                         \
    X(SUSPICION_KEPT, "a heartbeat does not end the suspicion of the leader")                                          \
    X(PROPOSAL_OUTLIVES_TERM, "a later leader appends a proposal that is bound to an earlier term")                    \
    X(PROBE_REPEATS_ENTRIES, "each repeated probe carries the entries again")                                          \
    X(SILENT_LEADER_KEPT, "a follower that cannot campaign keeps naming a silent leader")                              \
    X(STALE_NOT_TOLD, "who has an old term is not told")                                                               \
    X(PROMISE_FORGOTTEN, "what a sole voter's sync committed is forgotten when others join")

/* and cluster_sim these. */
#define MEMBER_MUTANTS(X)                                                                                              \
    X(LOG_NOT_SYNCED, "the log is written and never synced")                                                           \
    X(PERSISTED_NOT_WAITED, "raft hears that a write is durable when it is posted")                                    \
    X(TRIM_BY_APPLIED, "the log is trimmed by what is applied, not by what the tables made durable")                   \
    X(LAST_TRIM_UNFLUSHED, "a sole voter's clean stop trims its WAL without a flush")                                  \
    X(TAIL_KEPT, "recovery keeps entries that were replaced")                                                          \
    X(VOTE_NOT_RECOVERED, "a start forgets the vote")                                                                  \
    X(AHEAD_NOT_NOTED, "the database does not record that it is ahead of the WAL")                                     \
    X(AHEAD_KEEPS_OLD_TAIL, "a start keeps a WAL that contradicts the database")                                       \
    X(AHEAD_KEEPS_OLD_TERM, "a start keeps a term below that of the database")                                         \
    X(CONF_COMMIT_LOST, "a crash undoes a membership change that was applied")                                         \
    X(APPLIED_INDEX_BEHIND, "the batch says that its last entry is not applied")                                       \
    X(CONF_ROW_LOST, "a member's row is not in the batch")                                                             \
    X(LEASE_ROW_LOST, "a lease is not in the batch")                                                                   \
    X(LEASE_KEY_STAYS, "a revocation leaves one key")                                                                  \
    X(COMPACTS_TOO_FAR, "a compaction takes what a read at its own revision needs")                                    \
    X(COMPACTED_TOMBSTONE, "a compaction takes tombstones at its own revision")                                        \
    X(READ_OLD_VIEW, "a confirmed read does not wait for the apply")                                                   \
    X(READ_NOT_ASKED, "reads are served from the view of any member")                                                  \
    X(READ_JOINS_ANSWERED, "a read that comes late joins the round under way")                                         \
    X(PROPOSED_TWICE, "proposals are sent again when the leader changes")                                              \
    X(RESUBMITTED_EARLY, "a proposal is resubmitted before an entry of a later term is applied")                       \
    X(RESUBMITTED_UNBOUND, "a proposal that any leader may append is resubmitted")                                     \
    X(CONF_NOT_HELD, "a leader passes a membership change to raft, which drops it")                                    \
    X(VOTE_WITHOUT_COMMIT, "a request for votes does not tell of a committed membership change")                       \
    X(REFUSAL_WITHOUT_COMMIT, "a refused vote does not tell of a committed membership change")                         \
    X(CONF_NOT_RECHECKED, "a membership change that has waited for another is not checked again")                      \
    X(CONF_NEVER_TIMES_OUT, "a membership change that is lost gets no response")                                       \
    X(LAST_VOTER_REMOVED, "the last voter can be removed")                                                             \
    X(SOLE_VOTER_READS_AT_ONCE, "the last of two voters reads before it has applied what the other acknowledged")      \
    X(ABANDONED_RESUBMITTED, "a lost write is resubmitted after its client has left")                                  \
    X(FORGOTTEN_SUBMITTED, "a write that waits for a leader is submitted after its client has left")                   \
    X(READ_DENIES_ABANDONED, "a sole voter's read does not wait for a write that its client gave up")                  \
    X(REVOKED_LEASE_RENEWED, "a lease is renewed although its revocation is committed")                                \
    X(READ_TRUSTS_TIMEOUT, "a leader serves reads without a round for an election timeout")                            \
    X(LEASE_TRUSTS_TIMEOUT, "a leader responds about leases without a round for an election timeout")                  \
    X(LEASE_DEPOSED, "a deposed leader goes on revoking leases")                                                       \
    X(LEASE_UNCONFIRMED, "a leader nobody has confirmed renews leases")                                                \
    X(LEASE_NOT_EXTENDED, "a new leader does not start the clocks of the leases anew")                                 \
    X(LEASE_NOT_APPLIED, "the leader speaks of leases before it has applied what is committed")                        \
    X(LEASE_OLD_TIME, "a renewal counts from the last event")                                                          \
    X(WATCH_GAP, "revisions that were not captured for a watcher are not read from history either")                    \
    X(WATCH_TWICE, "a watcher that goes live gets its last revision again")                                            \
    X(WATCH_FULL_LOST, "what does not fit into a full stream is dropped")                                              \
    X(PROGRESS_AHEAD, "progress is told to watchers that are behind")                                                  \
    X(WATCH_PREV_NEW, "the previous value is the new one")                                                             \
    X(WIPED_WELCOME,                                                                                                   \
      "nobody looks at the incarnation of a member, and one that lost its directory takes part at once")               \
    X(REFUSER_RECORDED, "a member records the incarnation of a peer that refuses it")                                  \
    X(SNAPSHOT_INDEX, "a snapshot is announced as one entry further than it is")                                       \
    X(SWAP_NOT_SYNCED, "the new names of the tables are not synced")                                                   \
    X(IDS_BEGIN_ANEW, "request ids begin at the same place in each life")                                              \
    X(ALARM_ROW_LOST, "an alarm is not in the batch")                                                                  \
    X(PUTS_TAKE_MARGIN, "puts are admitted although no quorum has room")                                               \
    X(ALARM_IGNORED, "writes are applied although there is no space")                                                  \
    X(ALARM_ORIGIN_LOST, "the row of an alarm does not say that the quota raised it")                                  \
    X(ALARM_OF_OPERATOR_CLEARED, "the leader disarms an operator's alarm")                                             \
    X(ALARM_NEVER_CLEARED, "the quota's alarm stays although the quota has room")                                      \
    X(QUOTA_COMPACTS_EARLY, "history is compacted although the quota is far away")                                     \
    X(COMPACTS_YOUNG, "the leader compacts what was written last")                                                     \
    X(LEASE_UNCHECKED, "keys are attached to leases that are not there")                                               \
    X(LEASE_FORGOTTEN, "one lease of eight never ends")                                                                \
    X(WATCH_REFUSED_LOST, "a watcher that catches up skips events that its stream has refused")                        \
    X(WATCH_UNFILTERED, "a watcher that is behind gets what it filtered out")                                          \
    X(REPAIR_FORGETS_LOG, "a member without its tables forgets what its log has behind the snapshot record")           \
    X(ANSWER_BEFORE_VIEW, "a write is answered before its view is published")                                          \
    X(CHARGED_FOR_EVER, "requests that were answered count as under way")                                              \
    X(FORWARDED_NOT_STAMPED, "the leader does not stamp the proposals of followers")                                   \
    X(TIMES_HEAD_LOST, "the state of the revision times is not in the batch")                                          \
    X(CACHE_OUTLIVED, "readers go on with what they knew of a key that has changed")                                   \
    X(USER_ROW_LOST, "a user is not in the batch")                                                                     \
    X(RIGHTS_IGNORED, "an entry is applied whatever its author may do")                                                \
    X(RIGHTS_AS_ASKED, "an entry is applied although the users have changed since it was proposed")                    \
    X(FORMAT_NOT_AGREED, "a member changes its storage format without looking at the others")                          \
    X(FORMAT_ABSENT_AGREES, "a member that is down counts as one that reads the new storage format")                   \
    X(FORMAT_SENT_UNASKED, "a snapshot in the new storage format is offered to a member that cannot read it")          \
    X(BESIDE_NOT_ASKED, "a loop beside the member's reads without asking whether that is the newest")

/* Those of --auto-join, for cluster_sim too. */
#define JOIN_MUTANTS(X)                                                                                                \
    X(JOIN_QUORUM_FORMS, "a quorum of empty members forms a new cluster")                                              \
    X(JOIN_OUTVOTES_DATA, "empty members form a new cluster beside one that has data and no quorum")                   \
    X(JOIN_FOUNDER_DEAF, "an empty member forms a cluster of one although its old cluster dials it")                   \
    X(JOIN_FOUNDER_FORGETS, "an empty member forms a cluster of one although it has found its old cluster before")     \
    X(JOIN_FORCED_AGAIN, "--force-new-cluster acts at every start")                                                    \
    X(JOIN_FORCED_UNSYNCED, "the record that --force-new-cluster has acted is not synced")                             \
    X(JOIN_ROSTER_LOST, "a new cluster's members do not record each other's incarnations")                             \
    X(JOIN_REUSES_ID, "a member that lost its directory is admitted under its old ID")                                 \
    X(JOIN_REPLACES_LIVE, "a second process replaces a member that is alive")                                          \
    X(JOIN_DUPLICATE_WAITS, "a second process with the name of a live member is not refused")                          \
    X(JOIN_COPY_TAKES_PART, "a copy of a live member's directory takes part in Raft until it is refused")              \
    X(JOIN_NAME_TAKEN, "a member with data takes the name of another member")                                          \
    X(JOIN_WITHOUT_QUORUM, "a leader that reaches no quorum proposes a membership change")                             \
    X(JOIN_CHANGES_AT_ONCE, "a leader proposes a membership change while its last one is pending")                     \
    X(JOIN_REMOVED_RETURNS, "a name that an operator removed joins again")                                             \
    X(JOIN_REPLACED_BARRED, "an automatic removal bars the name as an operator's does")                                \
    X(JOIN_RESETS_ALONE, "a corrupt directory is set aside without a leader's consent")                                \
    X(JOIN_UNAUTHORISED, "an unauthenticated peer joins while client authentication is on")                            \
    X(JOIN_DEFAULT_TOKEN_FITS, "a process with the default token joins a cluster that has another")                    \
    X(JOIN_URL_UNCHECKED, "a peer URL is registered although it does not lead to the process")                         \
    X(RECOVERY_TAKES_ANY, "a recovery starts from any survivor")                                                       \
    X(RECOVERY_BESIDE_QUORUM, "a recovery is planned although a quorum runs")                                          \
    X(RECOVERY_NOT_RECORDED, "the members that a recovery removed cannot rejoin with their data")                      \
    X(RECOVERY_WITHOUT_BUMP, "a recovery reuses the revisions that were lost")                                         \
    X(RAISE_IGNORES_CLOCK, "data that goes back twice gets the same revisions twice")                                  \
    X(RISE_IS_RECOVERY, "the rise to the clock is recorded as a recovery")                                             \
    X(RESTORE_ANY_POINT, "members form a cluster although they would restore different points")                        \
    X(RESTORE_FALLS_BACK, "a member that cannot read its backup target proposes an empty cluster")                     \
    X(DIVERGED_MEMBER_EXITS, "a member whose log has diverged exits instead of rejoining")                             \
    X(JOIN_WAITS_SILENTLY, "a member that waits gives no reason")

/* Those that are safe but stop a cluster, for the liveness mode of cluster_sim. */
#define LIVENESS_MUTANTS(X)                                                                                            \
    X(HUNG_MEMBER_MUTE, "a member sends no proposal or read until its term is durable")                                \
    X(HUNG_MEMBER_STARVES, "a leader sends no entries to a follower that cannot acknowledge them")                     \
    X(PAUSE_COUNTS, "time in which a member did not run counts against its peers")                                     \
    X(VOTE_REQUEST_HELD, "a candidate asks for votes only after its own fsync")                                        \
    X(POLLS_WHILE_SYNCING, "a member takes part in polls while its vote is being written")                             \
    X(LATE_VOTES_DROPPED, "a candidate that times out ignores the votes that come later")                              \
    X(CAMPAIGN_WITHOUT_POLL, "without pre-vote, every timeout begins a new term")                                      \
    X(YIELDS_TO_ANYBODY, "a leader with a slow disk hands over although the others are as slow")                       \
    X(STALLED_LEADER_STAYS, "a leader with a hung disk keeps the lead")                                                \
    X(CUT_OFF_LEADER_STAYS, "a leader whose entries reach nobody keeps the lead")                                      \
    X(SLOW_DISKS_DEPOSE, "a leader takes followers with slow disks for followers that receive nothing")                \
    X(PROOF_NEVER_DIALS, "an open connection counts as proof that a new one can be opened")                            \
    X(PROOF_AT_ANY_SPEED, "a link counts as proven although it is too slow to keep a leader")                          \
    X(PROOF_IN_ONE_PACKET, "a small message counts as proof that a link carries large ones")                           \
    X(BACKLOG_NOT_READ, "entries that left memory during a snapshot transfer are not sent")                            \
    X(BACKLOG_NOT_HELD, "the WAL is trimmed during a snapshot transfer")                                               \
    X(LATE_PUBLISH_IGNORED, "a member becomes ready only if its first write takes less than the request timeout")      \
    X(LATE_READ_INDEX_DROPPED, "only the answer to the newest ReadIndex request counts")                               \
    X(ONE_READ_ROUND, "a read waits for the round of the read before it")                                              \
    X(ROUNDS_NOT_PACED, "rounds start as fast as reads arrive, until their limit is reached")                          \
    X(RENEWAL_AWAITS_APPLY, "a renewal waits until the leader has applied all committed entries")                      \
    X(RENEWALS_NOT_BATCHED, "a follower forwards each renewal in a request of its own")                                \
    X(SNAPSHOT_IS_NO_PROGRESS, "a leader steps down while its quorum receives a snapshot")                             \
    X(MATCH_NEVER_LOWERED, "the leader insists on entries that a follower has acknowledged and lost")

/* Those of the witness, for both simulators, */
#define ROLLBACK_MUTANTS(X) X(PULSE_IGNORED, "the witness elects a disk that was rolled back")

/* for the witness mode of raft_sim, */
#define WITNESS_RAFT_MUTANTS(X)                                                                                        \
    X(WITNESS_VOTES_TWICE, "the witness votes in a term in which it has voted, or in an older one")                    \
    X(WITNESS_ELECTS_SHORT_LOG, "the witness votes for a member that lacks writes")                                    \
    X(CLAIM_BEFORE_SYNC, "a candidate claims the witness before its own vote is durable")                              \
    X(CLAIM_BY_READING, "a leader counts a claim that it has only read")                                               \
    X(CLAIM_OUTLIVES_TERM, "a claim counts in later terms")                                                            \
    X(CLAIM_NEVER_RELEASED, "a leader stays alone although the other voter has caught up")                             \
    X(RELEASED_CLAIM_COUNTS, "a claim counts until its release is confirmed")                                          \
    X(RELEASE_TOO_LOW, "a release names less than what is committed")                                                  \
    X(LOST_WITNESS_VOTES, "an emptied witness is a fresh voter")                                                       \
    ROLLBACK_MUTANTS(X)                                                                                                \
    X(REVOKED_CLAIM_COUNTS, "a leader goes on alone after a recovery, or after its claim was overwritten")             \
    X(STOPPING_MEMBER_CLAIMS, "a member takes a claim with it when it stops")                                          \
    X(WITNESS_VOTES_PAST_CONF, "the witness elects a log with an unapplied configuration")                             \
    X(WITNESS_COMMITS_PAST_CONF, "the witness commits beyond an unapplied configuration")                              \
    X(WITNESS_COMMITS_OWN_REMOVAL, "a leader leaves with the only copy of the latest entries")                         \
    X(WITNESS_READS_PAST_CONF, "the witness confirms a leader that has an unapplied configuration")

/* of cluster_sim, */
#define WITNESS_MEMBER_MUTANTS(X)                                                                                      \
    X(WITNESS_NOT_RENEWED, "a lost witness is not set up again")                                                       \
    X(FUTURE_RECORD_KEPT, "a witness stays in use after both disks were rolled back")                                  \
    X(WITNESS_NOT_SHARED, "a witness is set up in a store that the other voter does not use")

/* and of its liveness mode. */
#define WITNESS_LIVENESS_MUTANTS(X)                                                                                    \
    X(WITNESS_ROW_LOST, "the witness's row is not in the batch")                                                       \
    X(WITNESS_REFUSES_OWNER, "a member that ran alone cannot lead after its restart")                                  \
    X(WITNESS_AWAITS_TRUST, "a restarted member stays silent until the other one is back")                             \
    X(CLAIM_NOT_AWAITED, "a leader steps down while its claim is under way")                                           \
    X(COMPARED_END_WITHHELD, "a former leader with a hung disk does not ask for more entries")                         \
    X(LAGGING_PARTNER_AWAITED, "a leader waits for a follower whose disk hangs")                                       \
    X(STALLED_PARTNER_STAYS, "one of two voters keeps the lead although its disk hangs")

/* The image mode of cluster_sim must catch these, */
#define LINEAGE_MUTANTS(X)                                                                                             \
    X(LATER_STATE_IGNORED, "a restored sole voter goes on after it has met a later state of its cluster")              \
    X(LINEAGE_WITHOUT_READ, "histories are compared without a linearizable read, so a lagging member retires")         \
    X(STRANGER_COMPARED, "a restored sole voter's data is compared, and raises the CORRUPT alarm")                     \
    X(STRANGER_FOLLOWED, "a sole voter takes Raft messages from a member that it has not added")

/* these, of the rules for members that go back in time, */
#define IMAGE_MUTANTS(X)                                                                                               \
    X(OWN_ENTRIES_NOT_COMPARED,                                                                                        \
      "a leader that was put back with its memory keeps other entries under committed indexes")                        \
    X(FLOOR_IGNORED, "an election passes over entries that a reachable voter has applied")                             \
    X(LEARNERS_NOT_AWAITED, "a restored sole voter leads before a promoted learner can reach it")                      \
    X(UNREADY_COMPARED, "a member takes part in the consistency check before it has met the leader's history")

/* and these, which need a rare order of events, with the seeds in cluster_sim.c, */
#define RARE_IMAGE_MUTANTS(X)                                                                                          \
    X(LATER_MEMBER_UNTRUSTED, "a voter waits for ever to be accepted by an image that does not list it")               \
    X(REMOVED_VOTER_AWAITED, "a member that is behind waits for a removed voter to confirm a replacement")             \
    X(NON_VOTER_ADMITS, "a member that does not know of its own vote admits a process that has lost entries")          \
    X(OPEN_CHANGE_IGNORED, "an image counts although its predecessor may have added a voter")                          \
    X(NEW_WITNESS_IGNORED, "a clone counts while the entry that sets up the witness is not applied")

/* and clone_sim these. */
#define CLONE_MUTANTS(X)                                                                                               \
    X(ANY_CALLER_IS_CURRENT, "every new process of a member is taken for a restart")                                   \
    X(REFUSAL_FORGOTTEN, "a refused copy takes over when the original is down")                                        \
    X(PREDECESSOR_NOT_FENCED, "a process that has lost entries counts at once")                                        \
    X(SOME_VOTERS_CONFIRM, "a copy at another address counts while one voter still hears the original")                \
    X(CONFIRMED_BY_LONGER_LOG, "a replacement votes for a log that lacks committed entries")                           \
    X(REPLACEMENT_NOT_RECORDED, "a voter takes back the predecessor that it promised to refuse")

/* rise_sim must catch these. */
#define RISE_MUTANTS(X)                                                                                                \
    X(RISE_NOT_RESUMED, "a new leader takes the part of a rise that it has for the whole")                             \
    X(RISE_HOLDS_NOTHING, "a restored cluster's leader accepts proposals before its rise")                             \
    X(RISE_AFTER_SERVING, "a restored cluster rises again after it has served clients")

/* backup_sim must catch these. */
#define BACKUP_MUTANTS(X)                                                                                              \
    X(HOLD_ENDS_AT_READ, "entries leave the WAL while they wait in memory for their upload")                           \
    X(HOLD_ONLY_ON_LEADER, "a follower keeps only the last seconds for the backup")                                    \
    X(HOLD_LOST_AT_START, "a restarted member trims its WAL before it knows what the target has")                      \
    X(WRITER_OUTLIVES_TERM, "a leader that was elected again during an upload continues as the same writer")           \
    X(UNAPPLIED_TIP_SKIPPED, "a leader takes a log that ends with unapplied entries for another history")              \
    X(UPLOAD_BEFORE_LOOK, "a writer that was put back notices its future only after an upload")                        \
    X(BASE_BEFORE_UPLOAD, "a writer that was put back completes a base backup before it has looked for its future")    \
    X(FAILED_UPLOAD_FORGOTTEN, "an upload without a response is taken for the future")                                 \
    X(RESTORED_LOG_BEGINS_LATE, "a restored history uploads only the entries after its first listing")                 \
    X(ANY_LOG_IS_FIRST, "a route takes any log of a restored history for its beginning")                               \
    X(BRANCHES_NOT_COMPARED, "two branches with the same entries are two histories")                                   \
    X(CONTAINED_BRANCH_KEPT, "a branch that the history contains never expires")

/* node_key_leases_test must catch these. */
#define KEY_LEASE_MUTANTS(X)                                                                                           \
    X(KEY_LEASE_KEYS_IGNORED, "a per-key lease is revoked when one of its keys leaves, although it has another")       \
    X(KEY_LEASE_LOG_IGNORED, "a per-key lease is revoked behind a put in the log that attaches a key to it")           \
    X(KEY_LEASE_QUEUE_IGNORED, "a per-key lease is revoked behind a queued put that attaches a key to it")             \
    X(KEY_LEASE_NOT_AWAITED, "a new per-key lease is revoked before its put has arrived")                              \
    X(KEY_LEASE_KEPT_AT_START, "a per-key lease that lost its key before a restart stays")

/* node_checkpoint_test must catch the first two, node_expiry_test the third, and node_key_leases_test the last. */
#define RENEWAL_MUTANTS(X)                                                                                             \
    X(WAITING_RENEWAL_EXPIRES, "a lease expires while its renewal waits for the log")                                  \
    X(UNSET_CLOCK_NO_ROUNDS, "without a wall clock, a run that ends by a power loss does not count")                   \
    X(EXPIRY_ROUNDS_FIXED, "a round of expiry never takes more than 64 leases")                                        \
    X(EXPIRY_IGNORES_KEYS, "a round of expiry is sized by its leases alone")                                           \
    X(KEY_LEASE_RUNS_UNUSED, "the TTL of a per-key lease runs while its put waits")

/* ttl_sim must catch these. */
#define TTL_MUTANTS(X)                                                                                                 \
    X(CLOSED_TIME_IGNORED, "a TTL stands still while the store is closed")                                             \
    X(OVERDUE_LEASE_SERVED, "a store serves before it has revoked the leases that expired while it was closed")        \
    X(GRANT_UNDATED, "a lease gets its date only with its first checkpoint")                                           \
    X(STOP_LEAVES_UNDATED, "a stop does not date the leases that were renewed")                                        \
    X(RENEWED_LEASE_DATED, "a long lease is dated again after its renewal")                                            \
    X(RENEWAL_OUTLASTS_DATE, "behind a long write, a renewal reports more time than the lease's date leaves")          \
    X(LATE_KEY_KEEPS_DATE, "a per-key lease keeps the date of its grant, however late its key comes")                  \
    X(PUT_OVERTAKES_DATE, "a late put is acknowledged before its lease has a new date")                                \
    X(REPLAYED_PUT_STARTS_TTL, "a replayed put starts the TTL of its lease again")                                     \
    X(PUT_TTL_MISSES_LEASE, "a put with a TTL takes the ID of a lease that exists")                                    \
    X(PUT_TTL_MISSES_NEW_GRANT, "the free IDs of puts with a TTL stay free when a grant of one is queued")             \
    X(PUT_TTL_MISSES_OLD_GRANT, "the free IDs of puts with a TTL are chosen without a look at the log")                \
    X(UPTIME_IGNORED, "the wall clock counts within one boot")                                                         \
    X(TIME_SINCE_BOOT_IGNORED, "without a wall clock, no time counts after a boot")                                    \
    X(FOREIGN_UPTIME_COUNTS, "the uptime of a machine that the data has moved to counts as closed time")               \
    X(RENEWAL_OVERTAKES_DATE, "a renewal is acknowledged while the lease's date is in flight")                         \
    X(TAKEOVER_LEAVES_UNDATED, "a start leaves a renewed lease undated")                                               \
    X(DATE_AHEAD_KEPT, "a date stays although the next start cannot judge it")                                         \
    X(SUSPEND_IGNORED, "a TTL stands still while the machine is suspended")                                            \
    X(CLOSED_STEP_IGNORED, "the dates stay when the wall clock was set while the store was closed")                    \
    X(CLOCK_STEP_IGNORED, "the dates stay when the wall clock is set")

/* ttl_cluster_sim must catch these. */
#define CLUSTER_TTL_MUTANTS(X)                                                                                         \
    X(SHORT_LEASE_DATED, "a session on a server is dated, so its renewal writes")                                      \
    X(OTHER_CLOCK_TRUSTED, "another machine's date gets no allowance for its clock")                                   \
    X(CLOCK_UNCHECKED, "a leader trusts a wall clock that the others contradict")                                      \
    X(SKEW_NOT_TOLERATED, "dates do not count when the clocks differ by seconds")                                      \
    X(LATER_CLOCK_IGNORED, "a date is written by the leader's clock, although the majority's is ahead")                \
    X(EARLIER_CLOCK_IGNORED, "a date is read by the leader's clock, although the majority's is behind")                \
    X(AHEAD_GROWS_UNNOTICED, "the dates stay when the majority's clocks move ahead of the leader's")                   \
    X(BEHIND_SHRINKS_UNNOTICED, "the dates stay when the majority's clocks catch up with the leader's")                \
    X(OUTVOTED_KEEPS_DATES, "the dates stay when the majority's clocks move far from the leader's")                    \
    X(WRONG_CLOCK_REMOVES_DATES, "a leader whose clock was wrong from the start removes the dates")                    \
    X(OUTRUN_DATES_FOLLOWED, "a leader follows the old dates once the majority's clocks have jumped to its own")       \
    X(NO_GRACE, "a new leader ends a long lease before its holder can renew it")                                       \
    X(DATED_BESIDE_ETCD, "leases keep their dates beside an etcd member")                                              \
    X(REVOCATION_OVERTAKEN, "a forwarded put comes between the check of a keyless lease and its revocation")

enum mutant {
    MUTANT_NONE,
#define MUTANT_ENUM(name, text) MUTANT_##name,
    RAFT_MUTANTS(MUTANT_ENUM) MEMBER_MUTANTS(MUTANT_ENUM) JOIN_MUTANTS(MUTANT_ENUM) LIVENESS_MUTANTS(MUTANT_ENUM)
        WITNESS_RAFT_MUTANTS(MUTANT_ENUM) WITNESS_MEMBER_MUTANTS(MUTANT_ENUM) WITNESS_LIVENESS_MUTANTS(MUTANT_ENUM)
            CLONE_MUTANTS(MUTANT_ENUM) RISE_MUTANTS(MUTANT_ENUM) LINEAGE_MUTANTS(MUTANT_ENUM) IMAGE_MUTANTS(MUTANT_ENUM)
                RARE_IMAGE_MUTANTS(MUTANT_ENUM) BACKUP_MUTANTS(MUTANT_ENUM) KEY_LEASE_MUTANTS(MUTANT_ENUM)
                    RENEWAL_MUTANTS(MUTANT_ENUM) TTL_MUTANTS(MUTANT_ENUM) CLUSTER_TTL_MUTANTS(MUTANT_ENUM)
#undef MUTANT_ENUM
};

#ifdef MUTATIONS
extern enum mutant mutant_on; /* of the test program */
#define MUTANT(name) (mutant_on == MUTANT_##name)
#else
#define MUTANT(name) false
#endif

#endif
