"""Converts JSON bodies to typed columns, and proposes a schema for them. Nothing here needs a JVM."""
