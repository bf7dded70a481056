"""Per-peer state: the memory queue, counters, connection pool and Redis backlog."""
