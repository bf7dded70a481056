"""A pod of a Store with mirrors: its replica, elections, and its roles as mirror and as primary."""
