package pgxpool

type Pool struct{}

func (*Pool) Exec(string) error { return nil }
