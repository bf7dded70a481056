"""Measures the memory and disk space that running queues use, and keeps their memory within its limits."""
