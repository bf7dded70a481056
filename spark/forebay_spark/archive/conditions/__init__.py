"""Parses, translates and evaluates the SQL conditions that select rows to delete.

Begin with `evaluation`. The *checked language* is the part of SQL that the manual lists and a property test verifies.
`language` parses it, and refuses everything else. `translation` and `values` write it in the SQL of deltalake's engine.
"""
