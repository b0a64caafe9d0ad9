"""A Django app with the barrier's table. Use it with `Barrier(table=TABLE)`."""

TABLE = "assent_barrier"
