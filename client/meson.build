# liborlop: orlop.h.
liborlop_sources = files('add.c', 'add_pace.c', 'auth.c', 'callbacks.c', 'delete_parts.c', 'embedded/dead_sessions.c', 'embedded/exit_guard.c', 'embedded/load.c', 'endpoints.c', 'errors.c', 'follow.c', 'forks.c', 'forward.c', 'go_calls.c', 'hold.c', 'lease.c', 'lifecycle.c', 'list.c', 'local_get.c', 'lock.c', 'lock_withdraw.c', 'log.c', 'mem_caller.c', 'open_writes.c', 'options.c', 'orlop.c', 'put_ttl.c', 'puts.c', 'python.c', 'python_calls.c', 'python_requests.c', 'release.c', 'remote.c', 'reply.c', 'request.c', 'revision.c', 'revoke_all.c', 'run.c', 'server_flags.c', 'snapshot.c', 'snapshot_file.c', 'store_owner.c', 'stream.c', 'strings.c', 'turns.c', 'users.c', 'view.c', 'watch.c', 'watch_history.c')
liborlop_parts = static_library('orlop_parts', liborlop_sources, dependencies: [client_dep, proto_dep, nghttp2_dep, ssl_dep],
    gnu_symbol_visibility: 'hidden')
liborlop_parts_dep = declare_dependency(link_with: liborlop_parts, dependencies: [client_dep, proto_dep])

# The member inside a process, which embedded/load.c opens: beside liborlop.so, so that it is found before it is installed, too.
embedded_sources = files('embedded/backup_gap.c', 'embedded/client.c', 'embedded/endpoint.c', 'embedded/get.c', 'embedded/server.c', 'embedded/shared.c', 'embedded/sharing.c',
    'embedded/exiting.c', 'embedded/logging.c', 'embedded/paths.c', 'embedded/problems.c', 'embedded/member_main.c', 'embedded/member_process.c', 'mem_caller.c')
liborlop_server = shared_library('orlop-server', embedded_sources,
    dependencies: [start_dep, proto_dep, thread_dep, dl_dep], version: meson.project_version(), soversion: '0', gnu_symbol_visibility: 'hidden',
    link_args: ['-Wl,--version-script=' + meson.current_source_dir() / 'orlop.map', '-Wl,--gc-sections', '-Wl,--entry=member_main'],
    link_depends: 'orlop.map', install: true)

# Never unloaded: a thread that looks a name up may outlive whoever opened it.
liborlop = shared_library('orlop', link_whole: liborlop_parts, dependencies: liborlop_parts_dep, version: meson.project_version(), soversion: '0',
    link_args: ['-Wl,--version-script=' + meson.current_source_dir() / 'orlop.map', '-Wl,--gc-sections', '-Wl,-z,nodelete'],
    link_depends: ['orlop.map', liborlop_server], install: true)
liborlop_dep = declare_dependency(link_with: liborlop, include_directories: include_directories('.', 'cpp'))
meson.override_dependency('orlop', liborlop_dep) # for a project that has this one as a subproject

# One object, in which only the names of orlop.h are left.
liborlop_static = custom_target('liborlop.a', output: 'liborlop.a', build_by_default: true, install: true,
    install_dir: get_option('libdir'),
    input: [liborlop_parts, client_lib, proto_lib, pb_lib, base_lib],
    command: [files('bundle'), find_program('ld'), find_program('objcopy'), find_program('ar'), '@OUTPUT@', '@INPUT@'])
if get_option('prefer_static')
    liborlop_dep = declare_dependency(sources: liborlop_static, include_directories: include_directories('.', 'cpp'),
        dependencies: [nghttp2_dep, ssl_dep, crypto_dep, protobuf_c_dep, resolv_dep, thread_dep])
    # For deploy/package/lib/static-liborlop. The profile has counts only for the objects of the shared library.
    static_library('orlop_embedded', '../base/platform/static_system.c', '../base/platform/static_libcurl.c',
        host_machine.cpu_family() == 'arm' ? '../base/platform/readdir32.c' : [],
        objects: liborlop_server.extract_all_objects(recursive: false), dependencies: [start_dep, proto_dep, curl_headers_dep])
endif

install_headers('orlop.h', 'cpp/orlop.hpp')
import('pkgconfig').generate(liborlop, name: 'orlop', description: 'etcd v3 client and embedded server',
    requires_private: ['libnghttp2', 'libssl', 'libcrypto', 'libprotobuf-c'], libraries_private: ['-lpthread'])

# For CMake's find_package(orlop).
foreach file : ['orlopConfig.cmake', 'orlopConfigVersion.cmake']
    configure_file(input: 'cpp' / file, output: file, configuration: {'VERSION': meson.project_version()},
        install_dir: get_option('libdir') / 'cmake' / 'orlop')
endforeach

custom_target('liborlop.3', output: 'liborlop.3', input: ['orlop.h', 'examples/tour.c'], capture: true, install: true,
    command: [find_program('manual.py'), '@INPUT@'], install_dir: get_option('mandir') / 'man3')
