executable('driver', 'driver.c', dependencies: [liborlop_dep, thread_dep])
foreach name : ['config_watcher', 'event_loop', 'job_queue', 'leader_election', 'tour']
    executable(name, '../../client/examples' / name + '.c', dependencies: [liborlop_dep, uv_dep])
endforeach
executable('forked', 'forked.c', dependencies: [liborlop_dep, thread_dep])
