apply_sources = files('applier.c', 'applier_auth.c', 'applier_auth_log.c', 'applier_member.c', 'applier_state.c', 'applier_witness.c', 'bootstrap.c', 'clock_reading.c', 'cluster_info.c',
    'conf_change.c', 'event_history.c', 'events.c', 'ids.c', 'incarnations.c', 'member_json.c', 'range.c', 'reader.c', 'relaxed.c', 'request.c',
    'request_times.c', 'revision_times.c', 'rights.c', 'state_mark.c', 'touched.c', 'txn.c', 'txn_check.c', 'v2_request.c', 'write_estimate.c')
apply_lib = static_library('apply', apply_sources, dependencies: [auth_dep, base_dep, proto_dep, raft_dep, storage_dep, watch_dep, json_read_dep])
apply_dep = declare_dependency(link_with: apply_lib, dependencies: [auth_dep, base_dep, proto_dep, raft_dep, storage_dep, watch_dep, json_read_dep])
