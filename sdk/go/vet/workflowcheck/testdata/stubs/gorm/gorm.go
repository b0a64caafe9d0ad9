package gorm

type DB struct{ Error error }

func (db *DB) Where(any, ...any) *DB { return db }
func (db *DB) Delete(any) *DB        { return db }
