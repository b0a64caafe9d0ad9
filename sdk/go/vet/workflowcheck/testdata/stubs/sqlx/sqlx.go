package sqlx

import "database/sql"

type DB struct{ *sql.DB }

func (*DB) Rebind(query string) string { return query }
