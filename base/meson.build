# A test build only: in every other one there is nothing of it.
failpoint_sources = get_option('failpoints') ? files('failpoint.c') : []
base_lib = static_library('base', failpoint_sources, 'os/resource_limits.c', 'arena.c', 'base64.c', 'buf.c', 'os/close_on_fork.c', 'crc32c.c', 'os/descriptors.c', 'digest.c', 'duration.c',
    'err.c', 'queue/fair_queue.c', 'os/job.c', 'os/folders.c', 'heap.c', 'json/scan.c', 'json/write.c', 'key_prefix.c', 'mem.c', 'moment.c', 'prng.c', 'revision_raise.c', 'os/peer_address.c', 'os/proxy.c', 'os/resolve.c', 'os/shell.c', 'os/srv.c', 'status.c', 'os/thread.c', 'tls/tls_shown.c', 'tls/tls_wire.c', 'trace.c', 'tls/trust.c', 'u64_map.c', 'url.c',
    'encoding/printable.c', 'encoding/quote.c', 'encoding/rfc3339.c', 'encoding/size.c', 'encoding/text.c', 'encoding/visible.c',
    'os/free_space.c', 'os/host_address.c', 'os/input.c', 'os/mounts.c', 'os/shared_access.c', 'os/socket_owner.c', 'os/subprocess.c', 'os/tcp_progress.c', 'os/whole_file.c', 'tls/issue.c', 'tls/pem_file.c',
    'utf8.c', 'value.c', 'version.c', 'xxh3.c', dependencies: [ssl_dep, crypto_dep, thread_dep, resolv_dep],
    include_directories: top_inc)
base_dep = declare_dependency(link_with: base_lib, include_directories: top_inc)

# Separate, so that liborlop does not need json-c.
json_read_lib = static_library('json_read', 'json/read.c', dependencies: [base_dep, json_c_dep])
json_read_dep = declare_dependency(link_with: json_read_lib, dependencies: base_dep)
