node_sources = files('boot.c', 'catch_up.c', 'committed.c', 'lessor.c', 'lessor_rows.c', 'lineage.c', 'node_lineage.c', 'node.c', 'node_alarms.c', 'node_apply.c', 'node_auto_compact.c',
    'node_checkpoint.c', 'node_clocks.c', 'node_compact.c', 'node_compare.c', 'disk_policy.c', 'node_disk_space.c', 'node_expiry.c', 'node_key_leases.c', 'node_lease.c', 'node_lease_asked.c', 'node_lease_call.c', 'node_lease_forward.c', 'node_life.c',
    'node_long_write.c', 'node_member.c', 'node_pacer.c', 'node_promote.c', 'node_publish.c', 'node_put_ttl.c', 'node_question.c', 'node_quota.c', 'node_raft.c', 'node_read.c', 'node_request.c', 'node_rise.c',
    'node_stamps.c', 'node_state.c', 'node_sync.c', 'node_times.c', 'node_transfer.c', 'node_upkeep.c', 'node_users.c', 'node_version.c',
    'node_watch.c', 'node_work.c', 'pacer.c', 'stage.c', 'stage_space.c', 'stage_trim.c', 'stage_wal.c', 'unsynced.c', 'health/node_events.c', 'health/node_proofs.c', 'health/node_readiness.c', 'health/node_report.c', 'health/node_stall.c', 'health/node_survivor.c', 'snapshots/node_backlog.c',
    'snapshots/node_repair.c',
    'snapshots/node_snapshot_receive.c', 'snapshots/node_snapshot_send.c', 'witness/node_witness.c')
node_lib = static_library('node', node_sources, dependencies: [etcd_dep, raft_codec_dep, health_dep])
node_dep = declare_dependency(link_with: node_lib, dependencies: [etcd_dep, raft_codec_dep, health_dep])
