watch_sources = files('watch_catch_up.c', 'watch_encode.c', 'watch_guesses.c', 'watch_history.c', 'watch_hub.c', 'watch_index.c',
    'watch_live.c', 'watch_prev_ranges.c', 'watch_slice.c', 'watch_stream.c')
watch_lib = static_library('watch', watch_sources, dependencies: [base_dep, proto_dep])
watch_dep = declare_dependency(link_with: watch_lib, dependencies: [base_dep, proto_dep])
