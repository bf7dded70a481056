"""The rows of the table. Each module lists its own in `ROWS`, and the clients that need none in `EXEMPT`."""
