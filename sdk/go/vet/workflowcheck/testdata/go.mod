module shop

go 1.25.0

require (
	assent.example/assent v0.0.0
	assent.example/assent/barrier/gormbarrier v0.0.0
	github.com/jackc/pgx/v5 v5.0.0
	github.com/jmoiron/sqlx v0.0.0
	gorm.io/gorm v0.0.0
)

replace (
	assent.example/assent => ../../..
	assent.example/assent/barrier/gormbarrier => ./stubs/gormbarrier
	github.com/jackc/pgx/v5 => ./stubs/pgx
	github.com/jmoiron/sqlx => ./stubs/sqlx
	gorm.io/gorm => ./stubs/gorm
)
