"""Maps conduit URIs to zenoh keys and back: `/plant/oven-1` is `plant/oven-1`, after an optional prefix."""

import re

from forebay.protocols.conduit.uri.syntax import is_pattern, uri_error

_WILDCARDS = re.compile(r"[*?]+")


class KeyMapper:
    """Converts between conduit URIs and zenoh keys.

    A zenoh key cannot be converted if it has characters that are invalid in a URI.
    """

    def __init__(self, prefix: str = "") -> None:
        """Create a mapper whose zenoh keys all begin with `prefix`, which has no trailing slash."""
        self._prefix = f"{prefix}/" if prefix else ""

    def to_key(self, uri: str) -> str | None:
        """Convert a conduit URI to a zenoh key. Returns None if `uri` is a pattern."""
        return None if is_pattern(uri) else self._prefix + uri[1:]

    def to_uri(self, key: str) -> str | None:
        """Convert a zenoh key to a conduit URI. Returns None if the key lacks the prefix or gives no valid URI."""
        if not key.startswith(self._prefix):
            return None
        uri = f"/{key[len(self._prefix) :]}"
        return None if is_pattern(uri) or uri_error(uri) else uri

    def to_key_expression(self, pattern: str) -> str:
        """Convert a conduit URI pattern to a zenoh key expression.

        The expression matches the key of every URI that the pattern matches. It may match additional keys.
        """
        parts = []
        for part in pattern.removeprefix("/").split("/"):
            if part != "**" and "**" in part:
                # Zenoh has no wildcard that spans slashes from inside a segment.
                parts.append("**")
                break
            parts.append(part if part in ("*", "**") else _WILDCARDS.sub("$*", part))
        return self._prefix + "/".join(("*" if part == "$*" else part) for part in parts)
