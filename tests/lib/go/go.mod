module orlop/testlib

go 1.27
