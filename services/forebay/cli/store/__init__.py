"""`forebay store`."""
