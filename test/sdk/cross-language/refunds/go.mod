module refunds

go 1.24

require assent.example/assent v0.0.0

replace assent.example/assent => ../../../../sdk/go
