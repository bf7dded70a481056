"""Writes an archive's commits to the Delta log.

If another Delta writer, such as delta-spark, overwrites one of these commits, this package commits the change again.
"""
