"""Merges a Delta table's files, repairs their statistics, and deletes expired files and versions."""
