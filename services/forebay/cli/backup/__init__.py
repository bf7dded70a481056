"""`forebay backup` and `forebay restore`."""
