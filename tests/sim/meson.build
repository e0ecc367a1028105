# Few seeds, for the sanitizers. tests/sim/run has many, and the deliberate mistakes that must be caught.
crash_sim = executable('crash_sim', 'crash_sim.c', dependencies: [node_dep, fake_dep])
test('crash_sim', crash_sim, suite: 'sim', args: ['--seeds', '100'], timeout: 600)

damage_sim = executable('damage_sim', 'damage_sim.c', dependencies: storage_dep)
test('damage_sim', damage_sim, suite: 'sim', args: ['--seeds', '10'], timeout: 600)

raft_sim_sources = files('raft_sim.c', 'raft_sim_check.c', 'raft_sim_check_lead.c',
    'raft_sim_check_message.c', 'raft_sim_disk.c', 'raft_sim_load.c', 'raft_sim_member.c',
    'raft_sim_net.c', 'raft_sim_reset.c', 'raft_sim_run.c', 'raft_sim_witness.c', 'seeds.c', 'tape.c', 'witness_model.c')
raft_sim = executable('raft_sim', raft_sim_sources, dependencies: raft_dep)
# The same with a copy of raft/ that has deliberate mistakes in it.
raft_sim_mutants = executable('raft_sim_mutants', raft_sim_sources, raft_sources, c_args: '-DMUTATIONS',
    dependencies: [base_dep, proto_dep])
test('raft_sim', raft_sim, suite: 'sim', args: ['--seeds', '30'], timeout: 600)
test('raft_sim_witness', raft_sim, suite: 'sim', args: ['--witness', '--seeds', '20'], timeout: 600)

small_sim_sources = files('seeds.c', 'small_sim_main.c', 'tape.c')

backup_sim = executable('backup_sim', 'backup_sim.c', 'backup_sim_loss.c', small_sim_sources, backup_mutant_sources,
    c_args: '-DMUTATIONS', dependencies: backup_dep)
test('backup_sim', backup_sim, suite: 'sim', args: ['--seeds', '4'], timeout: 600)

clone_sim = executable('clone_sim', 'clone_sim.c', small_sim_sources, raft_sources, c_args: '-DMUTATIONS',
    dependencies: [base_dep, proto_dep])
test('clone_sim', clone_sim, suite: 'sim', args: ['--seeds', '30'], timeout: 600)

# These replace the same files of the libraries.
ttl_mutant_sources = files('../../server/apply/applier.c', '../../server/apply/clock_reading.c', '../../server/node/lessor.c',
    '../../server/node/lessor_rows.c', '../../server/node/node_clocks.c', '../../server/node/node_request.c',
    '../../server/apply/applier_member.c', '../../server/node/node_checkpoint.c', '../../server/node/node_expiry.c', '../../server/node/node_key_leases.c',
    '../../server/node/node_lease.c', '../../server/node/node_put_ttl.c')
ttl_mutants = static_library('ttl_mutants', 'ttl_member.c', small_sim_sources, ttl_mutant_sources, c_args: '-DMUTATIONS',
    dependencies: [node_dep, fake_dep])
ttl_sim = executable('ttl_sim', 'ttl_sim.c', c_args: '-DMUTATIONS', link_whole: ttl_mutants, dependencies: [node_dep, fake_dep])
test('ttl_sim', ttl_sim, suite: 'sim', args: ['--seeds', '20'], timeout: 600)
ttl_cluster_sim = executable('ttl_cluster_sim', 'ttl_cluster_sim.c', 'ttl_cluster_sim_leases.c', c_args: '-DMUTATIONS',
    link_whole: ttl_mutants, dependencies: [node_dep, fake_dep])
test('ttl_cluster_sim', ttl_cluster_sim, suite: 'sim', args: ['--seeds', '2'], timeout: 600)

rise_sim = executable('rise_sim', 'rise_sim.c', 'ttl_member.c', small_sim_sources, '../../server/node/node_rise.c', c_args: '-DMUTATIONS',
    dependencies: [builder_dep, fake_dep])
test('rise_sim', rise_sim, suite: 'sim', args: ['--seeds', '4'], timeout: 600)

cluster_sim_sources = files('cluster_sim.c', 'cluster_sim_calm.c', 'cluster_sim_conf.c', 'cluster_sim_fault.c', 'cluster_sim_format.c', 'cluster_sim_space.c', 'cluster_sim_live.c', 'cluster_sim_lasting.c', 'cluster_sim_load.c',
    'cluster_sim_admission.c', 'cluster_sim_image.c', 'cluster_sim_join.c', 'cluster_sim_join_fault.c', 'cluster_sim_loops.c', 'cluster_sim_loss.c', 'cluster_sim_member.c', 'cluster_sim_memory.c', 'cluster_sim_raise.c', 'cluster_sim_recover.c', 'cluster_sim_restore.c',
    'cluster_sim_model.c', 'cluster_sim_net.c', 'cluster_sim_quota.c', 'cluster_sim_run.c', 'cluster_sim_services.c', 'cluster_sim_times.c', 'cluster_sim_users.c', 'cluster_sim_verdict.c',
    'cluster_sim_watch.c', 'cluster_sim_witness.c', 'seeds.c', 'tape.c', 'witness_model.c')
cluster_sim = executable('cluster_sim', cluster_sim_sources, io_loop_sources, dependencies: [node_dep, join_dep, recovery_dep, fake_dep])
# The same with copies of these folders that have deliberate mistakes in them.
cluster_sim_mutants = executable('cluster_sim_mutants', cluster_sim_sources, io_loop_sources, apply_sources, etcd_sources, join_sources, node_sources, storage_sources,
    raft_sources, recovery_sources, watch_sources, fake_sources,
    c_args: '-DMUTATIONS', build_by_default: false,
    dependencies: [auth_dep, base_dep, proto_dep, raft_dep, raft_codec_dep, thread_dep, rocksdb_dep, json_read_dep, health_dep])
test('cluster_sim', cluster_sim, suite: 'sim', args: ['--seeds', '10'], timeout: 600)
test('cluster_sim_witness', cluster_sim, suite: 'sim', args: ['--witness', '--seeds', '4'], timeout: 600)
test('cluster_sim_images', cluster_sim, suite: 'sim', args: ['--images', '--seeds', '4'], timeout: 600)
