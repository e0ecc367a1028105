# The C half of the test library. The Python half compiles shifted_clock.c when a test needs it.
test_lib = static_library('testlib', 'temp_dir.c', 'until.c', dependencies: base_dep)
test_lib_dep = declare_dependency(link_with: test_lib, dependencies: fast_link_dep)

test_certs_lib = static_library('test_certs', 'test_certs.c', dependencies: [base_dep, ssl_dep, crypto_dep, test_lib_dep],
    c_args: ['-Wno-conversion'])
test_certs_dep = declare_dependency(link_with: test_certs_lib, dependencies: [ssl_dep, crypto_dep, test_lib_dep])

executable('canary', 'canary.c', dependencies: thread_dep)
