module shop

go 1.25.0

require assent.example/assent v0.0.0

replace assent.example/assent => ../../..
