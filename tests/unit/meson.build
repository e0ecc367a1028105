if criterion_dep.found()
    net_fixture_lib = static_library('net_fixture', 'support/net_fixture.c',
        dependencies: [net_dep, nghttp2_dep, test_certs_dep, thread_dep],
        c_args: ['-Wno-conversion'])
    net_fixture_dep = declare_dependency(link_with: net_fixture_lib, dependencies: [net_dep, client_dep, nghttp2_dep, test_certs_dep])
else
    net_fixture_dep = []
endif

fake_history_dep = declare_dependency(sources: 'support/fake_history.c', dependencies: watch_dep)
kept_views_dep = declare_dependency(sources: files('../../server/publisher/kept_views.c'))

# These replace the same files of the node's library.
key_lease_mutants_dep = declare_dependency(compile_args: '-DMUTATIONS',
    sources: files('../../server/node/node_key_leases.c', '../../server/node/node_request.c'))
renewal_mutants_dep = declare_dependency(compile_args: '-DMUTATIONS',
    sources: files('../../server/node/lessor.c', '../../server/node/node_checkpoint.c', '../../server/node/node_expiry.c'))

# One program per tested file: [source, what it needs].
unit_tests = [
    ['client/grpc/client_test.c', [net_fixture_dep]],
    ['client/orlop_test.c', [liborlop_parts_dep, net_fixture_dep]],
    ['client/add_test.c', [liborlop_parts_dep]],
    ['client/errors_test.c', [liborlop_parts_dep]],
    ['client/follow_test.c', [liborlop_parts_dep]],
    ['client/list_test.c', [liborlop_parts_dep]],
    ['client/local_get_test.c', [liborlop_parts_dep]],
    ['client/put_ttl_test.c', [liborlop_parts_dep]],
    ['client/embedded/embedded_test.c', [liborlop_dep, base_dep]],
    ['server/net/grpc/grpc_call_test.c', [net_fixture_dep]],
    ['server/net/codec/http_reader_test.c', [net_dep]],
    ['server/net/http/http1_test.c', [net_fixture_dep]],
    ['server/net/conn/client_history_test.c', [net_dep]],
    ['server/net/listener_test.c', [net_fixture_dep]],
    ['base/os/resolve_test.c', [net_fixture_dep]],
    ['server/net/loop/mailbox_test.c', [net_fixture_dep]],
    ['server/net/net_limits_test.c', [net_fixture_dep]],
    ['server/net/loop/runtime_test.c', [net_fixture_dep]],
    ['server/net/tls/tls_test.c', [net_fixture_dep]],
    ['raft/raft_codec_test.c', [peers_dep]],
    ['server/peers/peers_test.c', [peers_dep, net_fixture_dep]],
    ['server/peers/peers_admission_test.c', [peers_dep, raft_dep]],
    ['base/os/resource_limits_test.c', [base_dep]],
    ['base/base_test.c', [base_dep]],
    ['base/encoding/rfc3339_test.c', [base_dep]],
    ['admin/conditions/catalogue_test.c', [conditions_dep]],
    ['admin/conditions/recovery_advice_test.c', [conditions_dep]],
    ['admin/health/problems_test.c', [health_dep]],
    ['admin/health/verdict_test.c', [health_dep]],
    ['admin/managed/settings_record_test.c', [managed_dep]],
    ['server/managed/keeper_test.c', [member_dep, managed_dep]],
    ['cmd/orlop/gateway/selector_test.c', [gateway_dep]],
    ['admin/managed/shared_state_test.c', [managed_dep]],
    ['admin/managed/state_lines_test.c', [managed_dep]],
    ['admin/managed/variables_test.c', [managed_dep]],
    ['server/backup/space_test.c', [backup_dep]],
    ['admin/recovery/ranking_test.c', [recovery_dep]],
    ['server/start/next_step_test.c', [start_dep]],
    ['base/json/read_test.c', [json_read_dep]],
    ['base/json/scan_test.c', [base_dep]],
    ['base/json/write_test.c', [base_dep]],
    ['proto/pb_test.c', [proto_dep]],
    ['proto/reason_test.c', [proto_dep]],
    ['server/json_gateway/json_test.c', [json_gateway_dep]],
    ['storage/disk/disk_test.c', [fake_dep]],
    ['storage/disk/disk_space_test.c', [fake_dep]],
    ['server/builder/sources_test.c', [builder_dep]],
    ['storage/wal/raft_log_salvage_test.c', [fake_dep]],
    ['server/dir/data_dir_test.c', [dir_dep]],
    ['server/dir/replace_test.c', [dir_dep, fake_dep]],
    ['storage/wal/raft_log_test.c', [fake_dep]],
    ['raft/admission_test.c', [raft_dep]],
    ['raft/raft_test.c', [raft_dep]],
    ['raft/raft_cluster_test.c', [raft_dep]],
    ['raft/raft_message_test.c', [raft_dep]],
    ['server/backup/backup_test.c', [backup_dep]],
    ['server/witness/pulses_test.c', [member_dep]],
    ['server/witness/store_test.c', [member_dep]],
    ['server/backup/choice_test.c', [backup_dep]],
    ['server/backup/descent_test.c', [backup_dep]],
    ['server/backup/health_test.c', [backup_dep]],
    ['server/backup/catalog_test.c', [backup_dep]],
    ['server/backup/target_encrypted_test.c', [backup_dep]],
    ['server/etcd/bbolt_test.c', [fake_dep, etcd_dep]],
    ['storage/rocksdb/kv_backend_test.c', [fake_dep]],
    ['storage/disk/read_ahead_test.c', [storage_dep]],
    ['storage/rocksdb/rocksdb_history_test.c', [storage_dep]],
    ['storage/rocksdb/rocksdb_merge_test.c', [storage_dep]],
    ['storage/rocksdb/rocksdb_memory_test.c', [storage_dep]],
    ['storage/kv/kv_cache_test.c', [storage_dep]],
    ['storage/kv/kv_count_test.c', [storage_dep]],
    ['storage/kv/kv_heads_test.c', [storage_dep]],
    ['storage/kv/kv_row_test.c', [storage_dep]],
    ['storage/snapshot/kv_snapshot_test.c', [fake_dep]],
    ['storage/kv/kv_sort_test.c', [fake_dep]],
    ['storage/kv/kv_store_test.c', [fake_dep]],
    ['storage/kv/kv_upkeep_test.c', [fake_dep]],
    ['storage/kv/kv_visit_test.c', [fake_dep]],
    ['storage/rocksdb/record_reader_test.c', [storage_dep]],
    ['storage/rocksdb/kv_memory_only_test.c', [storage_dep]],
    ['server/publisher/kept_views_test.c', [fake_dep, kept_views_dep]],
    ['storage/rocksdb/kv_table_blocks_test.c', [storage_dep]],
    ['server/apply/member_apply_test.c', [node_dep, fake_dep]],
    ['server/apply/bootstrap_test.c', [node_dep, fake_dep]],
    ['server/etcd/etcd_db_test.c', [node_dep, fake_dep]],
    ['server/node/node_apply_test.c', [node_dep, fake_dep]],
    ['server/node/lineage_test.c', [node_dep]],
    ['server/join/join_message_test.c', [join_dep]],
    ['server/node/pacer_test.c', [node_dep]],
    ['server/apply/relaxed_test.c', [node_dep, fake_dep]],
    ['server/node/node_compact_test.c', [node_dep, fake_dep]],
    ['server/node/node_compare_test.c', [node_dep, fake_dep]],
    ['server/node/health/node_events_test.c', [node_dep, fake_dep]],
    ['server/node/health/node_proofs_test.c', [node_dep, fake_dep]],
    ['server/node/health/node_stall_test.c', [node_dep, fake_dep]],
    ['server/node/node_life_test.c', [node_dep]],
    ['server/node/node_member_test.c', [node_dep, fake_dep]],
    ['server/node/node_quota_test.c', [node_dep, fake_dep]],
    ['server/node/boot_finish_test.c', [node_dep, fake_dep]],
    ['server/node/node_request_test.c', [node_dep, fake_dep]],
    ['server/node/stage_test.c', [node_dep, fake_dep]],
    ['server/node/node_read_test.c', [node_dep, fake_dep]],
    ['server/node/node_version_test.c', [node_dep, fake_dep]],
    ['server/node/disk_policy_test.c', [node_dep]],
    ['server/node/node_checkpoint_test.c', [renewal_mutants_dep, node_dep, fake_dep]],
    ['server/node/node_expiry_test.c', [renewal_mutants_dep, node_dep, fake_dep]],
    ['server/node/node_key_leases_test.c', [key_lease_mutants_dep, node_dep, fake_dep]],
    ['server/node/node_put_ttl_test.c', [node_dep, fake_dep]],
    ['server/node/node_long_write_test.c', [node_dep, fake_dep]],
    ['watch/watch_index_test.c', [watch_dep]],
    ['watch/watch_hub_test.c', [fake_history_dep]],
    ['server/dashboard/dashboard_test.c', [dashboard_dep]],
    ['server/usage/usage_test.c', [usage_dep, fake_dep]],
    ['server/usage/prefix_quotas_test.c', [usage_dep, fake_dep]],
    ['base/queue/fair_queue_test.c', [base_dep]],
    ['server/rpc/io/io_loop_tokens_test.c', [rpc_dep, fake_dep]],
    ['server/rpc/locks/lock_waiters_test.c', [rpc_dep, fake_dep]],
    ['server/rpc/services/rpc_range_test.c', [node_dep, fake_dep, usage_dep]],
    ['server/rpc/services/rpc_watch_test.c', [fake_history_dep]],
    ['server/rpc/io/io_loop_watch_test.c', [fake_history_dep]],
    ['server/config/config_flags_test.c', [server_base_dep]],
    ['server/config/config_test.c', [server_base_dep]],
    ['server/config/memory_budget_test.c', [server_base_dep]],
    ['server/log/log_test.c', [server_base_dep]],
    ['server/metrics/metrics_test.c', [server_base_dep]],
    ['server/pages/endpoints_test.c', [server_base_dep]],
    ['base/revision_raise_test.c', [base_dep]],
    ['server/apply/revision_times_test.c', [apply_dep, fake_dep]],
    ['cmd/orlop/signals_test.c', [signals_dep]],
    ['storage/rocksdb/kv_damage_test.c', [fake_dep]],
    ['storage/disk/disk_error_test.c', [etcd_dep]],
    ['server/node/forced_cluster_test.c', [node_dep, fake_dep]],
    ['server/backup/s3/s3_test.c', [backup_dep]],
    ['base/moment_test.c', [base_dep]],
    ['base/os/proxy_test.c', [base_dep]],
    ['base/os/input_test.c', [base_dep]],
    ['base/encoding/foreign_text_test.c', [base_dep]],
    ['server/net/grpc/h2_flow_test.c', [net_fixture_dep]],
    ['server/net/tls/tls_trust_test.c', [net_fixture_dep]],
    ['server/net/tls/tls_tickets_test.c', [net_fixture_dep]],
    ['client/remote_test.c', [liborlop_parts_dep, net_fixture_dep]],
    ['cmd/orlopctl/changes/change_index_test.c', [base_dep, declare_dependency(sources: '../../cmd/orlopctl/changes/change_index.c')]],
    ['cmd/orlopctl/cluster/plans_test.c', [plans_dep]],
    ['cmd/orlopctl/doctor/rules_test.c', [doctor_rules_dep]],
    ['cmd/orlopctl/objects/field_changes_test.c', [base_dep, json_read_dep, declare_dependency(sources: tree_sources)]],
    ['cmd/orlopctl/objects/edits_test.c', [base_dep, declare_dependency(sources: '../../cmd/orlopctl/objects/edits.c')]],
    ['base/cli/cli_test.c', [cli_dep]],
    ['server/apply/auth_apply_test.c', [node_dep, fake_dep]],
    ['server/auth/auth_store_test.c', [auth_dep]],
    ['server/rpc/services/auth_calls_test.c', [start_dep, client_dep]],
    ['server/auth/auth_secret_test.c', [auth_dep, crypto_dep]],
]

# Under ASan, these take most of the time of all, so only the full run has them on that build.
slow_under_asan = ['backup_test', 'kv_backend_test', 'kv_count_test', 'kv_snapshot_test', 'kv_store_test', 'kv_upkeep_test',
    'kv_visit_test', 'rocksdb_history_test', 'watch_hub_test']

if criterion_dep.found()
    support_lib = static_library('support', 'support/leak_check.c', 'support/no_diff.c', include_directories: top_inc)
    quick_programs = []
    foreach t : unit_tests
        name = fs.stem(t[0])
        program = executable(name, t[0], link_whole: support_lib, dependencies: t[1] + [criterion_dep, test_lib_dep],
            c_args: ['-Wno-missing-prototypes', '-Wno-shadow', '-Wno-conversion'],
            override_options: ['optimization=g']) # halves the time to compile them; the libraries stay optimised
        suites = t[0].startswith('storage/') ? ['unit', 'storage'] : ['unit']
        # These use no clock, socket or setting of the machine, so the part `unlike` leaves them out.
        foreach folder : ['proto/', 'raft/', 'server/apply/', 'server/node/', 'storage/kv/', 'watch/']
            suites += t[0].startswith(folder) ? 'core' : []
        endforeach
        if name not in slow_under_asan
            suites += 'quick'
            quick_programs += program
        endif
        test(name, program, suite: suites, timeout: 300, args: ['--jobs', '1'])
    endforeach
    alias_target('quick-unit-tests', quick_programs)
endif
