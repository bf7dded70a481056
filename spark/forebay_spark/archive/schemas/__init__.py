"""The typed columns of a Delta table: their versions, their changes, and how rows get their values."""
