module etcdctltest

go 1.27

require orlop/testlib v0.0.0

replace orlop/testlib => ../../lib/go
