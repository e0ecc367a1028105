module seal

go 1.27
