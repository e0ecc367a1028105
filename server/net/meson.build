net_args = []
if cc.has_function('nghttp2_option_set_stream_reset_rate_limit', prefix: '#include <nghttp2/nghttp2.h>', dependencies: nghttp2_dep)
    net_args += '-DHAVE_NGHTTP2_RESET_LIMIT'
endif
net_lib = static_library('net', 'conn.c', 'grpc_call.c', 'grpc_held.c', 'grpc_message.c', 'grpc_text.c', 'grpc_wait.c', 'gzip.c', 'h2.c',
    'h2_http.c', 'h2_request.c', 'http1.c', 'http_exchange.c', 'http_head.c', 'embedded_calls.c', 'forward.c', 'listener.c', 'local_calls.c', 'mail.c', 'relay.c', 'relay_errand.c', 'relay_http.c',
    'reservation.c', 'spread.c', 'websocket.c',
    'method_table.c', 'runtime.c', 'worker.c', 'tls.c', 'tls_ciphers.c', 'tls_files.c', 'tls_known.c', 'tls_names.c', 'tls_peer.c',
    'tls_self_signed.c', 'tls_tickets.c', 'tls_trust.c',
    c_args: net_args, dependencies: [base_dep, nghttp2_dep, uv_dep, ssl_dep, crypto_dep, zlib_dep, http_parser_dep, thread_dep])
net_dep = declare_dependency(link_with: net_lib, dependencies: base_dep)
