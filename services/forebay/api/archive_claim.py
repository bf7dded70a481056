"""How an archive's claim on a queue is recognized. Spark workers import this, so it must load no resource model."""

CLAIM_PREFIX = "archive "
"""The start of the claim's owner name."""
