"""Spools: durable queues in Redis streams, one for each receiver (its "owner") that has a backlog."""
