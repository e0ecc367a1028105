recovery_sources = files('recovery/loss.c', 'recovery/newest.c', 'recovery/ranking.c', 'recovery/source.c', 'recovery/survivor.c')
recovery_lib = static_library('recovery', recovery_sources, dependencies: json_read_dep)
recovery_dep = declare_dependency(link_with: recovery_lib, dependencies: json_read_dep)

conditions_lib = static_library('conditions', 'conditions/catalogue.c', 'conditions/condition.c', dependencies: base_dep)
conditions_dep = declare_dependency(link_with: conditions_lib, dependencies: base_dep)

activity_lib = static_library('activity', 'activity/activity.c', dependencies: conditions_dep)
activity_dep = declare_dependency(link_with: activity_lib, dependencies: conditions_dep)

health_lib = static_library('health', 'health/hour.c', 'health/problems.c', 'health/report.c', 'health/trend.c', 'health/verdict.c', 'health/verdict_backup.c', 'health/verdict_clients.c', 'health/verdict_findings.c',
    'health/verdict_links.c', 'health/verdict_proofs.c', 'health/verdict_resources.c', dependencies: [conditions_dep, json_read_dep])
health_dep = declare_dependency(link_with: health_lib, dependencies: [conditions_dep, json_read_dep])

kept_lib = static_library('kept', 'kept/kept.c', dependencies: health_dep)
kept_dep = declare_dependency(link_with: kept_lib, dependencies: health_dep)

quota_rule_lib = static_library('quota_rule', 'quota/quota_rule.c', dependencies: base_dep)
quota_rule_dep = declare_dependency(link_with: quota_rule_lib, dependencies: base_dep)

managed_lib = static_library('managed', 'managed/data_source.c', 'managed/join_token.c', 'managed/managed_backup.c', 'managed/managed_dir.c', 'managed/managed_files.c', 'managed/managed_targets.c', 'managed/orloputl.c',
    'managed/issued.c', 'managed/managed_message.c', 'managed/outbound.c', 'managed/settings_record.c', 'managed/shared_state.c', 'managed/state_lines.c', 'managed/site_mark.c', 'managed/succession.c', 'managed/variables.c', dependencies: json_read_dep)
managed_dep = declare_dependency(link_with: managed_lib, dependencies: json_read_dep)
