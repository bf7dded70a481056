"""Maps the name of a site in INN's files to the name of its Peerfeed."""

import re
from functools import lru_cache

MAX_LENGTH = 240
"""Maximum length of a Peerfeed name that is derived from an INN site name.

It is below Kubernetes' limit of 253 characters, to leave room for two suffixes: a number that makes the name unique,
and the suffix of the peer's Secret.
"""


@lru_cache(4096)
def resource_name(site: str) -> str:
    """Derive an RFC 1123 name from a site name."""
    words = [re.sub(r"[^a-z0-9-]", "-", word).strip("-")[:63].rstrip("-") for word in site.lower().split(".")]
    return ".".join(filter(None, words))[:MAX_LENGTH].strip("-.") or "peer"
