auth_lib = static_library('auth', 'auth_change.c', 'auth_log_name.c', 'auth_set.c', 'auth_store.c', 'auth_tokens.c', 'jwt.c', 'jwt_key.c',
    'key_spans.c', 'password.c', dependencies: [base_dep, proto_dep, crypto_dep, crypt_dep, json_read_dep])
auth_dep = declare_dependency(link_with: auth_lib, dependencies: [base_dep, proto_dep, crypto_dep, crypt_dep, json_read_dep])
