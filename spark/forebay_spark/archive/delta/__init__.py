"""Commits to a Delta table's log, and repeats the commits that other engines overwrite."""
