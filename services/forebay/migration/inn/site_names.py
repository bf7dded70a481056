"""Maps the name of a site in INN's files to the name of its Peerfeed."""

import re
from functools import lru_cache

MAX_LENGTH = 240
"""Leaves room within Kubernetes' 253 characters for a number and for the suffix of the peer's Secret."""


@lru_cache(4096)
def resource_name(site: str) -> str:
    """Derive an RFC 1123 name from a site name."""
    words = [re.sub(r"[^a-z0-9-]", "-", word).strip("-")[:63].rstrip("-") for word in site.lower().split(".")]
    return ".".join(filter(None, words))[:MAX_LENGTH].strip("-.") or "peer"
