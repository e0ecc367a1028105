module loads

go 1.27

require orlop v0.0.0

replace orlop => ../../../client/go
