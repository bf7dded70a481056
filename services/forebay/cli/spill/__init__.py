"""`forebay spill`."""
