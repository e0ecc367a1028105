net_args = []
http_parser_dep = dependency('libllhttp', version: '>= 9.2', include_type: 'system', required: false)
if http_parser_dep.found()
    net_args += '-DHAVE_LLHTTP'
else
    http_parser_dep = cc.find_library('http_parser', has_headers: 'http_parser.h')
endif
net_lib = static_library('net',
    'loop/mailbox.c', 'loop/runtime.c', 'loop/runtime_memory.c', 'loop/runtime_offload.c', 'loop/runtime_shared.c',
    'loop/response_memory.c', 'loop/thread_pool.c', 'loop/worker.c',
    'codec/grpc_text.c', 'codec/gzip.c', 'codec/http_head.c', 'codec/http_reader.c', 'codec/websocket.c',
    'tls/tls.c', 'tls/tls_ciphers.c', 'tls/tls_files.c', 'tls/tls_known.c', 'tls/tls_names.c', 'tls/tls_peer.c', 'tls/tls_self_signed.c',
    'tls/tls_tickets.c', 'tls/tls_trust.c',
    'conn/client_account.c', 'conn/client_certificates.c', 'conn/client_history.c',
    'conn/conn.c', 'conn/connection_memory.c', 'conn/reservation.c',
    'conn/response_queue.c', 'conn/shared_block.c', 'conn/slow_readers.c',
    'http/http1.c', 'http/http_exchange.c', 'http/local_get.c', 'http/route_table.c',
    'grpc/embedded_calls.c', 'grpc/grpc_call.c', 'grpc/grpc_held.c', 'grpc/grpc_loop.c', 'grpc/grpc_message.c', 'grpc/grpc_wait.c', 'grpc/h2.c',
    'grpc/grpc_room.c', 'grpc/h2_http.c', 'grpc/h2_request.c', 'grpc/local_calls.c', 'grpc/method_table.c',
    'relay/relay.c', 'relay/relay_http.c', 'relay/relay_task.c',
    'listen_socket.c', 'listener.c', 'net_stats.c', 'spread.c',
    c_args: net_args, dependencies: [base_dep, nghttp2_dep, uv_dep, ssl_dep, crypto_dep, zlib_dep, http_parser_dep, thread_dep])
net_dep = declare_dependency(link_with: net_lib, dependencies: base_dep)
