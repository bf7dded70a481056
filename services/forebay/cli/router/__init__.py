"""`forebay router`."""
