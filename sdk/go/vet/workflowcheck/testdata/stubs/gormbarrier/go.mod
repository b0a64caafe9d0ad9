module assent.example/assent/barrier/gormbarrier

go 1.25.0
