ctl_sources += files('address.c', 'call.c', 'checks.c', 'host.c', 'host_changes.c', 'install.c', 'local.c', 'local_activity.c', 'members.c', 'persistence.c', 'sandbox.c', 'service.c', 'service_trial.c',
    'setup.c', 'store.c', 'unit_file.c')

# From the tarball, init installs the unit and the user of the package.
packaged_service = configuration_data()
packaged_unit = fs.read(meson.project_source_root() / 'debian/orlop-server.orlop.service')
foreach name, text : {
    'PACKAGED_UNIT': packaged_unit,
    'PACKAGED_SANDBOX': packaged_unit.split('# orlop-gateway.service shares the rest of this file.\n')[1],
    'PACKAGED_USER': fs.read(meson.project_source_root() / 'debian/orlop-server.sysusers'),
}
    packaged_service.set_quoted(name, text.replace('\n', '\\n'))
endforeach
configure_file(output: 'packaged_service.h', configuration: packaged_service)
ctl_deps += [managed_dep, yaml_dep, declare_dependency(include_directories: '.')]
