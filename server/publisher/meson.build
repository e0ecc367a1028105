# Part of the rpc library and of the cluster simulator.
publisher_sources = files('kept_views.c', 'publisher.c', 'read_state.c')
