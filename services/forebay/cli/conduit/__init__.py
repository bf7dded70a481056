"""`forebay conduit`."""
