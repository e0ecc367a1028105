usage_lib = static_library('usage', 'prefix_quotas.c', 'usage.c', 'usage_busy.c', 'usage_table.c', dependencies: [storage_dep, quota_rule_dep])
usage_dep = declare_dependency(link_with: usage_lib, dependencies: [storage_dep, quota_rule_dep])
