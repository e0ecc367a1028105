module schema

go 1.27
