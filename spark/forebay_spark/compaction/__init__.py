"""Spill compaction: deduplicate, trim and rewrite the Redis streams of spilled articles."""
