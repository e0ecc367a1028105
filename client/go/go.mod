module orlop

go 1.27
