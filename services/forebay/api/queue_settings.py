"""The settings of a queue."""

MAX_DELAY_MS = 3650 * 86_400_000
