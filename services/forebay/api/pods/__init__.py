"""Builds every pod that the operator or `kubectl forebay` creates."""
