module driver

go 1.27.0

require orlop/testlib v0.0.0

replace orlop/testlib => ../../../lib/go
