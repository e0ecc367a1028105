backup_lib = static_library('backup', 'alarms.c', 'targets/bucket.c', 'catalog.c', 'choice.c', 'cipher.c', 'copy.c', 'deleted.c', 'descent.c', 'fetch.c', 'first_start.c', 'fork.c', 'future.c', 'gap.c', 'health.c', 'interval.c', 'key_usage.c', 'keys.c', 'lineage.c', 'log.c', 'manifests.c', 'memory.c', 'newest.c', 'notes.c', 'outlived.c', 'point.c', 'restore.c', 'route.c', 's3/s3_credentials.c',
    's3/s3_instance.c', 's3/s3_list.c', 's3/s3_request.c', 's3/s3_settings.c', 's3/s3_sign.c', 'space.c', 'stored.c', 'targets/target.c', 'targets/target_apart.c', 'targets/target_encrypted.c', 'targets/target_file.c', 's3/target_s3.c',
    'tips.c', 'verify.c', 'writer.c', libcurl_source, dependencies: [node_dep, storage_dep, base_dep, crypto_dep, json_read_dep, curl_headers_dep, dl_dep, zlib_dep])
backup_dep = declare_dependency(link_with: backup_lib, dependencies: [node_dep, dl_dep, zlib_dep])
backup_mutant_sources = files('copy.c', 'fork.c', 'future.c', 'writer.c')
