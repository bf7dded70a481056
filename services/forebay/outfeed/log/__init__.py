"""The durable feed log of accepted articles and the peers that still need them, and the outcome log."""
