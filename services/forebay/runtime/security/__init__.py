"""Authorization, the certificates of callers, and secrets."""
