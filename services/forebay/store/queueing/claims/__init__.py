"""Lets a reader, such as Spark, take exclusive use of a queue (a claim) and read it by position (offset)."""
