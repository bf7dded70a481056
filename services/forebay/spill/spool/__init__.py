"""Spools: the Redis streams of one owner, with their metadata, resend logic, limits and dead letters."""
