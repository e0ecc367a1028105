protoc = find_program('protoc')
protoc_gen_c = find_program('protoc-gen-c')
pb_sources = []
foreach name : ['auth', 'clients', 'election', 'health', 'internal', 'kv', 'lock', 'pages', 'raft', 'rpc', 'trace']
    pb_sources += custom_target(name + '_pb',
        input: name + '.proto', # named as the folder is, or protoc does not find the one in the other
        output: [name + '.pb-c.c', name + '.pb-c.h'],
        command: [protoc, '--plugin=protoc-gen-c=' + protoc_gen_c.full_path(), '--c_out=@OUTDIR@',
            '-I' + meson.current_source_dir(), meson.current_source_dir() / name + '.proto'])
endforeach
# Its texts are const. protoc-gen-c has an option for that only from 1.4 on.
pb_sources += custom_target('orloputl_pb', input: 'orloputl.proto', output: ['orloputl.pb-c.c', 'orloputl.pb-c.h'],
    command: ['sh', '-c', '"$@" && sed -i "/^  char [*][a-z]/s/char/const char/" "$0"', '@OUTPUT1@',
        protoc, '--plugin=protoc-gen-c=' + protoc_gen_c.full_path(), '--c_out=@OUTDIR@',
        '-I' + meson.current_source_dir(), meson.current_source_dir() / 'orloputl.proto'])
pb_headers = []
foreach target : pb_sources
    pb_headers += target[1]
endforeach

# Generated code is not held to our warnings.
pb_lib = static_library('pb_generated', pb_sources, dependencies: protobuf_c_dep,
    c_args: ['-Wno-conversion', '-Wno-sign-conversion', '-Wno-shadow'])
pb_generated_dep = declare_dependency(link_with: pb_lib, sources: pb_headers,
    include_directories: include_directories('.', is_system: true), dependencies: protobuf_c_dep)
proto_lib = static_library('proto', 'call_frame.c', 'pb.c', 'pb_plain.c', 'pb_read.c', 'reason.c', 'wire.c', dependencies: [base_dep, pb_generated_dep])
proto_dep = declare_dependency(link_with: proto_lib, dependencies: [base_dep, pb_generated_dep])
