module assent.example/conformance

go 1.25.0

replace assent.example/assent => ../..

require github.com/jackc/pgx/v5 v5.13.0
