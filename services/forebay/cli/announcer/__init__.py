"""`forebay announcer`."""
