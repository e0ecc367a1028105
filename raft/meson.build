raft_sources = files('admission.c', 'raft.c', 'raft_backlog.c', 'raft_conf.c', 'raft_election.c', 'raft_entries.c', 'raft_failover.c', 'raft_follow.c',
    'raft_message.c', 'raft_progress.c', 'raft_read.c', 'raft_receive.c', 'raft_replicate.c', 'raft_rollback.c', 'raft_stall.c', 'raft_tail.c',
    'raft_witness.c')
raft_lib = static_library('raft', raft_sources, dependencies: [base_dep, proto_dep])
raft_dep = declare_dependency(link_with: raft_lib, dependencies: base_dep)
# Apart: the transport between members needs it without the rest.
raft_codec_lib = static_library('raft_codec', 'raft_codec.c', dependencies: [base_dep, proto_dep, raft_dep])
raft_codec_dep = declare_dependency(link_with: raft_codec_lib, dependencies: [base_dep, raft_dep])
