# Fuzz targets: [source, what it needs]. Their main() is replay.c's, or with -Dfuzz=true libFuzzer's. That needs clang, best with
#   CC=clang meson setup build-fuzz -Dfuzz=true -Db_sanitize=address,undefined -Db_lundef=false -Dc_args=-fsanitize=fuzzer-no-link
# (the last one makes the libraries report their coverage).
fuzz_targets = [
    ['grpc_fuzz.c', [net_dep, nghttp2_dep, uv_dep]],
    ['bbolt_fuzz.c', [fake_dep, etcd_dep]],
    ['kv_row_fuzz.c', [storage_dep]],
    ['kv_manifest_fuzz.c', [storage_dep]],
    ['sst_fuzz.c', [fake_dep, declare_dependency(link_args: '-Wl,--wrap=kv_table_block_good')]],
    ['raft_log_fuzz.c', [fake_dep]],
    ['config_fuzz.c', [server_base_dep]],
    ['raftpb_fuzz.c', [raft_codec_dep]],
    ['peer_stream_fuzz.c', [peers_dep]],
    ['requests_fuzz.c', [node_dep, fake_dep]],
    ['json_fuzz.c', [json_gateway_dep]],
    ['websocket_fuzz.c', [net_dep]],
    ['srv_fuzz.c', [base_dep]],
    ['member_json_fuzz.c', [node_dep]],
    ['join_message_fuzz.c', [join_dep]],
    ['managed_fuzz.c', [managed_dep]],
    ['etcd_db_fuzz.c', [node_dep, fake_dep]],
    ['backup_fuzz.c', [backup_dep]],
    ['backup_cipher_fuzz.c', [backup_dep]],
    ['report_fuzz.c', [health_dep]],
    ['jwt_fuzz.c', [auth_dep]],
    ['s3_xml_fuzz.c', [backup_dep, curl_headers_dep]],
    ['reply_fuzz.c', [liborlop_parts_dep, nghttp2_dep, ssl_dep]],
    ['quota_rule_fuzz.c', [quota_rule_dep]],
    ['recovery_fuzz.c', [recovery_dep]],
    ['witness_fuzz.c', [member_dep]],
    ['salvage_fuzz.c', [fake_dep]],
    ['v2_store_fuzz.c', [etcd_dep]],
    ['k3s_files_fuzz.c', [builder_dep, zlib_dep, test_lib_dep,
        declare_dependency(sources: files('../../cmd/orloputl/k3s/sqlite_wal.c', '../../cmd/orloputl/k3s/zip.c'))]],
    ['kubernetes_fuzz.c', [proto_dep, json_read_dep, zlib_dep, liborlop_dep.partial_dependency(includes: true), declare_dependency(
        sources: object_sources + files('../../cmd/orlopctl/restore/undo/object.c', '../../cmd/orlopctl/restore/undo/splice.c',
            '../../cmd/orlopctl/restore/undo/update.c'))]],
    ['objects_fuzz.c', [proto_dep, json_read_dep, zlib_dep, liborlop_dep.partial_dependency(includes: true), declare_dependency(sources: object_sources)]],
    ['member_fuzz.c', [start_dep, client_dep, uv_dep, test_lib_dep, declare_dependency(sources: files('member_input.c'),
        link_args: '-Wl,--wrap=runtime_memory_deinit,--wrap=write_turns_deinit,--wrap=client_accounts_free')]],
]
if get_option('fuzz')
    if cc.get_id() != 'clang'
        error('-Dfuzz=true needs clang')
    endif
    fuzz_main_dep = declare_dependency(compile_args: '-fsanitize=fuzzer', link_args: '-fsanitize=fuzzer')
else
    fuzz_main_dep = declare_dependency(link_whole: static_library('replay', 'replay.c', dependencies: base_dep), dependencies: base_dep)
endif
foreach t : fuzz_targets
    executable(fs.stem(t[0]), t[0], dependencies: t[1] + [fuzz_main_dep, fast_link_dep])
endforeach
