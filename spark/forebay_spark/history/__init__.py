"""The streaming source `forebay.table`, which reads a table's history and then follows new messages."""
