module assent.example/assent

go 1.24
