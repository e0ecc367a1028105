foreach name : ['loadgen', 'kube_load', 'scale_load']
    executable(name, 'load' / name + '.c', 'load/calls.c', 'load/latency.c', 'load/values.c', dependencies: [client_dep, proto_dep])
endforeach

# CPU per operation of the key space alone.
executable('kv_bench', 'costs/kv_bench.c', dependencies: [storage_dep])

executable('embedded_loads', 'costs/embedded_loads.c', 'load/values.c',
    dependencies: [liborlop_dep, proto_dep, dependency('sqlite3', include_type: 'system')])
executable('counter_loads', 'costs/counter_loads.c', include_directories: top_inc,
    dependencies: [liborlop_dep, thread_dep, dependency('sqlite3', include_type: 'system')])

executable('usage', 'load/usage.c', include_directories: top_inc)

# Files for the measurements of orloputl.
executable('snapshot_file', 'load/snapshot_file.c', 'load/stored_objects.c', dependencies: etcd_dep)

executable('slow_file', 'failures/slow_file.c', include_directories: top_inc, link_args: '-lfuse3', build_by_default: false)
