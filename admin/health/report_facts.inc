/* The facts of a member's report (report.h). Each row becomes a field of `struct report` and of its JSON, under the
 * same name. Other releases read these names, so never rename one.
 *
 *   NUMBER(name)       an int64_t from 0 to 2^53, or REPORT_UNKNOWN. A flag is 0 or 1
 *   TEXT(name, SIZE)   a string of REPORT_<SIZE>_BYTES; empty: there is none, or it is unknown
 *   RECENT(name)       a struct report_recent
 *   REVOKED(name)      a struct report_revoked */
NUMBER(uptime_s)
NUMBER(memory_bytes)
NUMBER(open_files)
NUMBER(open_files_max)
NUMBER(has_leader)
NUMBER(is_leader)
NUMBER(revision)
NUMBER(compact_revision)
NUMBER(installation)               /* enum installation_kind */
TEXT(chart_namespace, NAME)
TEXT(data_dir, PATH)               /* absolute */
TEXT(dashboard_url, ERROR)         /* the metrics URL at which it listens for the dashboard */
NUMBER(has_proofs)                 /* 1, but unknown for etcd; 0: set by a reader that got no response. Proofs need 1 */
/* Space. */
NUMBER(db_bytes)
NUMBER(table_bytes)                /* what its table files take on the disk */
NUMBER(quota_bytes)
NUMBER(quota_left_s)               /* until it is full at the present rate (trend.h) */
NUMBER(disk_left_s)                /* likewise */
NUMBER(disk_bytes)                 /* the size of the file system */
NUMBER(disk_free_bytes)
NUMBER(disk_margin_bytes)          /* of the free space, which puts may not take (disk_space.h) */
NUMBER(disk_full)
NUMBER(disk_shortfall_bytes)       /* to free, until that ends */
NUMBER(takes_deletes)              /* also while its disk is full */
NUMBER(others_have_room)           /* its disk is full, but a quorum without it takes writes */
NUMBER(sends_clients_away)         /* for that reason */
NUMBER(wal_disk_bytes)             /* only if the WAL is on another file system */
NUMBER(wal_disk_free_bytes)        /* likewise */
NUMBER(free_inodes)                /* on the data's or the WAL's file system, whichever has fewer */
NUMBER(history_bytes)              /* that it compacts by itself when space runs short */
NUMBER(kept_age_ms)                /* since the search for `kept` began */
NUMBER(prefix_quota_percent)       /* used by the fullest prefix */
NUMBER(has_uncounted_prefixes)     /* the quota rules match too many */
/* The disk and the files on it. */
NUMBER(disk_hangs)
NUMBER(fsync_p99_us)
TEXT(disk_problem, ERROR)          /* why its disk takes no writes, other than for a passing error */
TEXT(shortage, ERROR)              /* the passing error that keeps it from using its files, other than for space */
TEXT(long_request, ERROR)          /* what holds up writes, if `disk_hangs` is not the disk's fault */
RECENT(slowed_seconds)             /* in which RocksDB's backlog has throttled or stalled writes */
NUMBER(level0_files)
NUMBER(tables_verified_age_s)      /* since the last full pass over the table files began */
NUMBER(tables_damaged)
TEXT(tables_problem, ERROR)        /* why the present pass cannot continue */
NUMBER(repairs)
TEXT(start_problem, REASON)        /* which changed files a start could not load */
TEXT(path_problem, REASON)         /* which path no longer leads to its files */
/* Clients. */
REVOKED(client_crl)
NUMBER(expiring_clients)           /* whose certificates end soon */
NUMBER(expiring_client_left_s)     /* of the first of them */
TEXT(expiring_client, ERROR)       /* its name and host */
RECENT(delays)
RECENT(refusals)
RECENT(lost_audit_lines)
NUMBER(connections)
NUMBER(connections_percent)        /* of the limit */
NUMBER(advertises_foreign_address) /* a client URL has an IP address that its host does not have */
NUMBER(watchers)
NUMBER(slow_watchers)
/* Peers. */
REVOKED(peer_crl)
NUMBER(other_history_peers)        /* callers with this cluster's ID but other data */
TEXT(refused_copy, REASON)         /* a recent second process of another member */
TEXT(rival, REASON)                /* a listed peer that runs apart from this cluster */
/* The backup. */
NUMBER(has_backup)
NUMBER(backup_age_s)
NUMBER(backup_missing)             /* the age has been unknown for too long */
NUMBER(backup_failing)
NUMBER(backup_verified_unix_s)
NUMBER(backup_shares_disk)
NUMBER(backup_is_local)            /* --backup-local-dir */
TEXT(backup_condition, NAME)       /* the same as a row of the catalogue; the next five are its facts */
TEXT(backup_cause, REASON)
TEXT(backup_target, PATH)
TEXT(backup_history, NAME)
TEXT(backup_rival, NAME)
TEXT(backup_rival_time, NAME)
TEXT(backup_kept, REASON)          /* the size and the directories of histories that have ended */
/* The witness. */
NUMBER(has_witness)                /* it runs with one, and is one of two voters */
NUMBER(witness_age_s)              /* since its last response */
NUMBER(one_copy)                   /* it leads with the witness's vote */
NUMBER(lacks_writes)               /* it has no leader, and the other voter went on without it */
TEXT(witness_problem, REASON)      /* why the witness cannot vote */
/* Settings in effect, whether from flags, the environment or a file. */
NUMBER(unsafe_no_fsync)
NUMBER(debug_logging)
NUMBER(force_new_cluster)
NUMBER(force_names_nobody)
NUMBER(auto_join)
NUMBER(auto_restore)
NUMBER(compacts_at_quota)
NUMBER(invalid_retention)          /* --backup-retention is too short to be meant */
NUMBER(retention_minutes)          /* it is written as so many minutes, but may be meant as months; 0: it is not */
NUMBER(token_hash)                 /* of --initial-cluster-token */
NUMBER(split_members)              /* how many would form a second cluster by its flags if they started empty */
NUMBER(urls_pending)               /* --auto-join has not registered its peer URLs */
NUMBER(peer_port_admits_clients)   /* it accepts a client's certificate */
NUMBER(auth_enabled)

#undef NUMBER
#undef TEXT
#undef RECENT
#undef REVOKED
