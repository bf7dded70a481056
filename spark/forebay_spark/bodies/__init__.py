"""Converts JSON and protobuf bodies to typed columns, and proposes a schema for them. Nothing here needs a JVM."""
