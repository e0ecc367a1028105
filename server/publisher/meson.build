# Part of the rpc library and of the cluster simulator.
publisher_sources = files('publisher.c', 'read_state.c')
