# gnu2x is C23, by the name that Debian 12's Meson and cross compilers know.
project('orlop', 'c',
    version: '0.15.0',
    license: 'Apache-2.0',
    meson_version: '>= 1.0.0',
    default_options: ['c_std=gnu2x', 'warning_level=2', 'b_ndebug=false', 'buildtype=debugoptimized'])

if host_machine.system() != 'linux' or host_machine.endian() != 'little' or host_machine.cpu_family() not in ['x86_64', 'aarch64', 'arm']
    error('orlop runs only on little-endian Linux, on x86-64 and ARM')
endif

cc = meson.get_compiler('c')
add_project_arguments(cc.get_supported_arguments(
    '-D_GNU_SOURCE', '-Wshadow', '-Wconversion', '-Wno-sign-conversion', '-Wundef', '-Wvla', '-Wwrite-strings',
    '-Wstrict-prototypes', '-Wmissing-prototypes', '-Wimplicit-fallthrough', '-Wformat=2', '-fno-common',
    '-fno-omit-frame-pointer'), language: 'c')

# Assertions guard the data in every build. CFLAGS come last on the command line, so -UNDEBUG would have no effect.
if cc.compiles('#ifndef NDEBUG\n#error\n#endif', name: 'NDEBUG is among the flags')
    add_project_arguments('-include', meson.project_source_root() / 'base/keep_assertions.h', language: 'c')
endif

fs = import('fs')
if get_option('b_sanitize') == 'none'
    foreach line : fs.read('deploy/hardening.txt').split('\n')
        if line.startswith('-') and cc.has_multi_arguments('-Werror', line)
            add_project_arguments(line, language: 'c')
        endif
    endforeach
    if get_option('optimization') not in ['0', 'plain']
        add_project_arguments('-U_FORTIFY_SOURCE', '-D_FORTIFY_SOURCE=3', language: 'c')
    endif
else
    # Hardening would hide from the sanitizers what they look for.
    add_project_arguments('-fno-sanitize-recover=all', language: 'c')
    # Unlike gcc's, this check reports NULL + 0, the end of an empty array, which both compilers and C2y define.
    if cc.get_id() == 'clang'
        add_project_arguments('-fno-sanitize=pointer-overflow', language: 'c')
    endif
endif
add_project_link_arguments('-Wl,-z,relro,-z,now,-z,noexecstack,--build-id', language: 'c')

# Line numbers for the stack of a crash. Packaging moves them to separate files.
if not get_option('debug')
    add_project_arguments('-g1', '-fdebug-prefix-map=' + meson.global_build_root() + '=.', language: 'c')
endif

# Dates after 2038. The libraries may still have a 32-bit time_t, so never pass a time_t or a timeval to one.
if host_machine.cpu_family() == 'arm'
    add_project_arguments('-D_TIME_BITS=64', language: 'c')
endif

if get_option('failpoints')
    add_project_arguments('-DORLOP_FAILPOINTS', language: 'c')
endif

top_inc = include_directories('.')
crypto_dep = dependency('libcrypto', include_type: 'system')
ssl_dep = dependency('libssl', include_type: 'system')
protobuf_c_dep = dependency('libprotobuf-c', include_type: 'system')
nghttp2_dep = dependency('libnghttp2', include_type: 'system')
uv_dep = dependency('libuv', include_type: 'system')
yaml_dep = dependency('yaml-0.1', include_type: 'system')
zlib_dep = dependency('zlib', include_type: 'system')
rocksdb_dep = dependency('rocksdb', include_type: 'system', required: false)
if not rocksdb_dep.found()
    rocksdb_dep = cc.find_library('rocksdb', has_headers: 'rocksdb/c.h')
elif rocksdb_dep.get_variable(pkgconfig: 'includedir', default_value: '') != ''
    # A rocksdb.pc from RocksDB's Makefile also has the flags of its C++ compiler.
    rocksdb_headers = rocksdb_dep.get_variable(pkgconfig: 'includedir').replace('"', '')
    rocksdb_dep = declare_dependency(dependencies: rocksdb_dep.partial_dependency(link_args: true, links: true),
        compile_args: rocksdb_headers == '/usr/include' ? [] : ['-isystem' + rocksdb_headers])
endif
# What compresses its blocks.
lz4_dep = dependency('liblz4', include_type: 'system')
rocksdb_dep = declare_dependency(dependencies: [rocksdb_dep, lz4_dep])
if cc.has_header_symbol('rocksdb/c.h', 'rocksdb_options_set_skip_checking_sst_file_sizes_on_db_open', dependencies: rocksdb_dep)
    rocksdb_dep = declare_dependency(dependencies: rocksdb_dep, compile_args: '-DHAVE_SKIP_CHECKING_SST_FILE_SIZES')
endif
if cc.has_header_symbol('rocksdb/c.h', 'rocksdb_options_set_cf_paths', dependencies: rocksdb_dep)
    rocksdb_dep = declare_dependency(dependencies: rocksdb_dep, compile_args: '-DHAVE_SET_CF_PATHS')
endif
crypt_dep = cc.find_library('crypt', has_headers: 'crypt.h')
json_c_dep = dependency('json-c', version: '>= 0.14', include_type: 'system')
thread_dep = declare_dependency(dependencies: [dependency('threads'), cc.find_library('m')]) # what libc may keep elsewhere
dl_dep = dependency('dl')
resolv_dep = cc.find_library('resolv')
curl_headers_dep = dependency('libcurl', include_type: 'system').partial_dependency(compile_args: true, includes: true)
libcurl_source = files('base/os/libcurl.c') # not in libbase, which must build without libcurl's headers
criterion_dep = dependency('criterion', include_type: 'system', required: get_option('tests'))
if criterion_dep.found()
    # No code refers to the section that lists the tests, so --gc-sections in LDFLAGS would drop them all.
    criterion_dep = declare_dependency(dependencies: criterion_dep, link_args: '-Wl,--no-gc-sections')
endif

foreach folder : ['base', 'base/cli', 'admin', 'proto', 'raft', 'storage', 'watch', 'server/auth', 'server/apply', 'server/etcd', 'server/dir', 'server/node', 'server/join', 'server/publisher', 'server/backup',
    'server/net', 'server/peers', 'server/log', 'server/config', 'server/usage', 'server/rpc', 'server/json_gateway', 'server/dashboard', 'client/grpc', 'server', 'server/builder', 'server/start', 'client',
    'cmd/orlop', 'cmd/orloputl', 'cmd/orlopctl', 'bench', 'tests']
    subdir(folder)
endforeach

# Installed programs find liborlop.so from where they are. The system's own folders are searched anyway.
# A static program must have no search path: the C library aborts on one.
system_libdirs = ['lib', 'lib64', 'lib' / host_machine.cpu_family() + '-linux-gnu', 'lib/arm-linux-gnueabihf']
if get_option('prefer_static') or (get_option('prefix') == '/usr' and get_option('libdir') in system_libdirs)
    lib_from_bin = ''
elif get_option('bindir').startswith('/')
    lib_from_bin = get_option('prefix') / get_option('libdir')
else
    lib_from_bin = '$ORIGIN'
    foreach folder : get_option('bindir').split('/')
        lib_from_bin = lib_from_bin / '..'
    endforeach
    lib_from_bin = lib_from_bin / get_option('libdir')
endif

# A static program loads nothing while it runs.
static_system = get_option('prefer_static') ? files('base/platform/static_system.c', 'base/platform/static_libcurl.c') : []

arm_sources = host_machine.cpu_family() == 'arm' ? files('base/platform/readdir32.c') : []
server_sources += arm_sources

# Here, so that they stand at the top of the build folder.
if get_option('prefer_static')
    # One file with two names, because each would carry its own RocksDB and OpenSSL.
    orlop = executable('orlop', server_sources, utl_sources, static_system,
        c_args: '-DORLOP_WITH_UTL', dependencies: [start_dep, gateway_dep, utl_deps, dependency('libcurl', include_type: 'system')], install: true)
    orloputl = custom_target('orloputl', input: orlop, output: 'orloputl', command: ['ln', '-f', '@INPUT@', '@OUTPUT@'],
        install: true, install_dir: get_option('bindir'))
else
    executable('orlop', server_sources, dependencies: [start_dep, gateway_dep], install: true)
    orloputl = executable('orloputl', 'cmd/orloputl/orloputl.c', utl_sources, arm_sources, dependencies: utl_deps, install: true)
endif
orlopctl = executable('orlopctl', ctl_sources, static_system, dependencies: [liborlop_dep, ctl_deps], install: true, install_rpath: lib_from_bin)
# For a Python package, in which it cannot find liborlop.so.
executable('orlopctl-standalone', liborlop_static, objects: orlopctl.extract_all_objects(recursive: false), build_by_default: false,
    dependencies: [ctl_deps, nghttp2_dep, resolv_dep, thread_dep])
install_man('docs/orlop.1')

# These programs know their manual pages and completions themselves.
foreach name, program : {'orlopctl': orlopctl, 'orloputl': orloputl}
    foreach file, how : {
        name + '.1': [get_option('mandir') / 'man1', 'manual'],
        name + '.bash': ['share/bash-completion/completions', 'completion', 'bash'],
        '_' + name: ['share/zsh/site-functions', 'completion', 'zsh'],
        name + '.fish': ['share/fish/vendor_completions.d', 'completion', 'fish'],
    }
        custom_target(file, output: file, command: [program, how[1], how.get(2, [])], capture: true, install: true,
            install_dir: how[0])
    endforeach
endforeach
