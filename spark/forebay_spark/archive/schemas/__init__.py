"""The columns that a Delta table parses from message bodies: their versions, changes and values."""
