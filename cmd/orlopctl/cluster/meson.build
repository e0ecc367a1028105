ctl_sources += files('cert.c', 'cert_access.c', 'dashboard.c', 'enroll.c', 'founding.c', 'identity.c', 'init.c', 'init_from.c', 'init_recover.c', 'init_sources.c', 'join.c', 'leave.c',
    'member_setup.c', 'programs.c', 'provision.c', 'provision_file.c', 'provision_wire.c', 'rehearse.c', 'rejoin.c', 'releases.c', 'settings.c',
    'settings_change.c', 'settings_show.c', 'token.c', 'token_input.c', 'uninstall.c', 'upgrade.c')

# The plans are pure, so their tests link nothing else of orlopctl.
plan_sources = files('../host/host_plan.c', 'plans/init_plan.c', 'plans/join_plan.c', 'plans/leave_plan.c', 'plans/member_plan.c',
    'plans/upgrade_plan.c')
plans_dep = declare_dependency(sources: plan_sources, dependencies: base_dep)
ctl_sources += plan_sources
