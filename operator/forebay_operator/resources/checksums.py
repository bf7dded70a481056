"""Digests for change detection."""

import hashlib
import json
from typing import Any

LENGTH = 32


def digest(value: Any) -> str:
    """Return a 32-digit hexadecimal digest of a JSON value.

    The digest of a secret may be exposed only if the secret cannot be guessed, e.g. 128 random bits.
    """
    text = json.dumps(value, sort_keys=True, separators=(",", ":"))
    return hashlib.sha256(text.encode()).hexdigest()[:LENGTH]


def server_digest(url: str) -> str:
    """Return a digest that identifies the Redis server in a URL, ignoring the URL's credentials and options.

    The URL may come from a Secret and be malformed, so everything that could be a password is omitted.
    """
    scheme, separator, rest = url.partition("://")
    rest = rest.partition("?")[0]
    return digest([scheme, rest.rpartition("@")[2]] if separator else [])
