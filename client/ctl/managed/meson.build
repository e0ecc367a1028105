ctl_sources += files('cert.c', 'checks.c', 'dashboard.c', 'enroll.c', 'host.c', 'init.c', 'init_recover.c', 'recovery_file.c', 'join.c', 'k3s.c', 'k3s_survey.c', 'leave.c', 'local.c',
    'members.c', 'migration.c', 'service.c', 'rejoin.c', 'settings.c', 'settings_change.c', 'settings_show.c', 'setup.c', 'token.c', '../doctor/managed.c')
ctl_sources += files('hand_back.c', 'install.c', 'k3s_fates.c', 'k3s_token.c', 'provision.c', 'provision_file.c', 'provision_wire.c', 'store.c',
    'unit_file.c', 'upgrade.c')
ctl_sources += files('point.c')

# From the tarball, init installs the unit and the user of the package.
packaged_service = configuration_data()
foreach name, file : {'PACKAGED_UNIT': 'orlop-server.orlop.service', 'PACKAGED_USER': 'orlop-server.sysusers'}
    packaged_service.set_quoted(name, fs.read(meson.project_source_root() / 'debian' / file).replace('\n', '\\n'))
endforeach
configure_file(output: 'packaged_service.h', configuration: packaged_service)
ctl_deps += [managed_dep, yaml_dep, declare_dependency(include_directories: '.')]
