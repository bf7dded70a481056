"""`forebay detached`."""
