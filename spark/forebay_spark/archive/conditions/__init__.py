"""Parses, checks and evaluates the SQL conditions that select rows to delete."""
