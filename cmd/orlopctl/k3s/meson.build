ctl_sources += files('api_servers.c', 'gateway.c', 'hand_back.c', 'k3s.c', 'k3s_common.c', 'k3s_elections.c', 'k3s_encryption.c',
    'k3s_fates.c', 'k3s_keys.c', 'k3s_mounts.c', 'k3s_prepare.c', 'k3s_quota.c', 'k3s_survey.c', 'k3s_token.c', 'migration.c')
