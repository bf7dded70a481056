"""`forebay spark`."""
