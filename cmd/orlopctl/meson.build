curl_dep = get_option('prefer_static') ? dependency('libcurl', include_type: 'system') : curl_headers_dep
ctl_sources = files('batch.c', 'clusters.c', 'commands.c', 'confirm.c', 'connect.c', 'ctl.c', 'discovery.c', 'formats.c', 'http.c', 'input.c', 'key_range.c', 'leases.c', 'lookup.c', 'main.c',
    'output.c', 'overview.c', 'pieces.c', 'piped_tls_files.c', 'probe.c', 'process_tree.c', 'round.c', 'wait.c')
ctl_sources += files('adopt/adopt.c', 'adopt/adopt_auth.c', 'adopt/adopt_back.c', 'adopt/adopt_flags.c', 'adopt/adopt_hash.c', 'adopt/adopt_lead.c',
    'adopt/adopt_look.c', 'adopt/adopt_snapshot.c', 'adopt/adopt_words.c', 'adopt/adopt_work.c')
ctl_sources += files('doctor/addresses.c', 'doctor/doctor.c', 'doctor/managed.c', 'doctor/outside.c', 'doctor/print.c', 'doctor/servers.c',
    'doctor/space.c')
# doctor's rules are pure, so their tests link nothing else of orlopctl.
doctor_rule_sources = files('doctor/rules/endpoints.c', 'doctor/rules/host.c', 'doctor/rules/judge.c', 'doctor/rules/members.c',
    'doctor/rules/site.c')
doctor_rules_dep = declare_dependency(sources: doctor_rule_sources, dependencies: [health_dep, proto_dep])
ctl_sources += doctor_rule_sources
ctl_sources += files('etcdctl/auth.c', 'etcdctl/check.c', 'etcdctl/endpoint.c', 'etcdctl/kv.c', 'etcdctl/lease.c', 'etcdctl/maintenance.c',
    'etcdctl/member.c', 'etcdctl/mirror.c', 'etcdctl/session.c', 'etcdctl/snapshot.c', 'etcdctl/txn.c', 'etcdctl/watch.c',
    'etcdctl/words.c')
ctl_sources += files('extra/changes.c', 'extra/churn.c', 'extra/clients.c', 'extra/counters.c', 'extra/delete_parts.c', 'extra/difference.c', 'extra/dump.c',
    'extra/edit.c', 'extra/ensure.c', 'extra/history.c', 'extra/load.c', 'extra/ls.c', 'extra/prune.c', 'extra/quota.c',
    'extra/routine.c', 'extra/top.c', 'extra/usage.c', 'extra/usage_history.c')
# These are pure, so their fuzz target links nothing else of orlopctl.
tree_sources = files('objects/compare.c', 'objects/edits.c', 'objects/field_changes.c', 'objects/tree.c')
object_sources = tree_sources + files('objects/decode.c', 'objects/kubernetes.c', 'objects/managers.c',
    'objects/object_key.c', 'objects/object_wrapping.c', 'objects/readable.c', 'objects/schema.c',
    'print/object_view.c', 'print/quote.c')
ctl_sources += object_sources
ctl_sources += files('print/json.c', 'print/jsonl.c', 'print/print.c', 'print/view.c')
ctl_sources += files('recover/new_host.c', 'recover/old_disk.c', 'recover/order.c', 'recover/plan.c', 'recover/rebuild.c', 'recover/recover.c',
    'recover/refusal.c', 'recover/stored.c', 'recover/survey.c')
ctl_sources += files('shell/offer.c') + libcurl_source
ctl_deps = [cli_dep, proto_dep, crypto_dep, ssl_dep, curl_dep, dl_dep, json_read_dep, activity_dep, health_dep, kept_dep, quota_rule_dep, recovery_dep, zlib_dep, cc.find_library('m')]
edit_dep = dependency('libedit', include_type: 'system', required: false) # without it there is no prompt
if edit_dep.found()
    ctl_sources += files('shell/prompt.c')
    ctl_deps += [edit_dep, declare_dependency(compile_args: '-DORLOP_PROMPT')]
endif
foreach folder : ['host', 'past', 'k3s', 'restore', 'changes', 'cluster']
    subdir(folder)
endforeach
