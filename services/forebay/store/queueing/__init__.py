"""Queue semantics on top of the backing queues: routing, confirms, delivery, limits and dead letters."""
