curl_dep = dependency('libcurl', include_type: 'system')
ctl_sources = files('adopt.c', 'adopt_back.c', 'adopt_flags.c', 'adopt_hash.c', 'adopt_lead.c', 'adopt_look.c',
    'adopt_words.c', 'adopt_work.c', 'auth.c', 'batch.c', 'changes.c', 'check.c', 'clusters.c', 'commands.c', 'confirm.c',
    'connect.c', 'counters.c', 'difference.c', 'discovery.c', 'doctor.c', 'dump.c', 'edit.c', 'endpoint.c', 'history.c',
    'http.c', 'json.c', 'jsonl.c', 'kubernetes.c', 'kv.c', 'lease.c', 'load.c', 'ls.c', 'main.c', 'maintenance.c',
    'member.c', 'mirror.c', 'offer.c', 'output.c', 'pieces.c', 'print.c', 'restore.c', 'session.c', 'since.c',
    'snapshot.c', 'symptoms.c', 'top.c', 'txn.c', 'usage.c', 'view.c', 'wait.c', 'watch.c')
ctl_deps = [cli_dep, liborlop_dep, proto_dep, crypto_dep, ssl_dep, curl_dep, cjson_dep, yajl_dep, cc.find_library('m')]
edit_dep = dependency('libedit', include_type: 'system', required: false) # without it there is no prompt
if edit_dep.found()
    ctl_sources += files('prompt.c')
    ctl_deps += [edit_dep, declare_dependency(compile_args: '-DORLOP_PROMPT')]
endif
