peers_lib = static_library('peers', 'peer_addresses.c', 'peer_http.c', 'peer_link.c', 'peer_out.c', 'peer_stream.c',
    'peer_url.c', 'peers.c', 'peers_admission.c', 'peers_dial.c', 'peers_listen.c', 'peers_request.c', 'peers_strangers.c',
    dependencies: [json_read_dep, net_dep, raft_codec_dep, nghttp2_dep, uv_dep, ssl_dep, crypto_dep, thread_dep])
peers_dep = declare_dependency(link_with: peers_lib, dependencies: [json_read_dep, net_dep, raft_codec_dep, uv_dep])
