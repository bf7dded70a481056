"""Defines the prefix of the owner name under which an archive job claims a queue for its exclusive use.

Spark workers import this module, so it must not import any resource model.
"""

CLAIM_PREFIX = "archive "
"""The prefix of the owner name under which an archive job claims a queue."""
