"""Measures what the running queues take of memory and disk, and keeps their memory within its budgets."""
