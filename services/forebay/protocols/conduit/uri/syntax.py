"""Syntax rules and the canonical form of URIs and patterns.

A URI names a resource, such as `/plant/oven-1/temp`. In a pattern, `?` matches one character of a path segment, `*`
matches zero or more of them, and `**` matches zero or more characters including slashes.
"""

import re

from forebay.protocols.conduit.errors import InvalidUriError

MAX_URI = 256
"""Default maximum URI length. zhe accepts 100 characters, or 40 in its large configuration."""

_INVALID_CHARACTER = re.compile(r"[^A-Za-z0-9_\-/?*]")
_WILDCARDS = re.compile(r"[*?]{2,}")
_TOKENS = re.compile(r"\*{2,}|\*|\?")


def uri_error(uri: str, limit: int = MAX_URI) -> str | None:
    """Return a text that says why a URI or pattern is invalid, or None if it is valid."""
    if len(uri) > limit:
        return f"it has {len(uri)} characters, but this node's limit is {limit}; use a shorter URI"
    if not uri.startswith(("/", "**")):
        return "it must start with / or **"
    if uri.endswith("/"):
        return "it must not end with /"
    invalid = _INVALID_CHARACTER.search(uri)
    if invalid:
        return (
            f"it contains {invalid[0]!r} at position {invalid.start()}; use only letters, digits, _, -, / "
            "and the wildcards ? and *"
        )
    return next((problem for text, problem in _FORBIDDEN if text in uri), None)


_FORBIDDEN = (
    ("//", "it contains //; use a single /"),
    ("***", "it contains ***; use **"),
    ("**?", "it contains **?, which is not supported; remove the ?"),
    ("*?", "it contains *?; use ?*"),
)


def check_uri(uri: str, limit: int = MAX_URI) -> None:
    """Raise `InvalidUriError` unless the URI or pattern is valid."""
    problem = uri_error(uri, limit)
    if problem:
        raise InvalidUriError(uri, problem)


def is_pattern(uri: str) -> bool:
    """Return whether `uri` contains wildcards."""
    return "*" in uri or "?" in uri


def literal_prefix(uri: str) -> str:
    """Return the text before the first wildcard. Every matching URI starts with it."""
    return uri[: min((position for position in map(uri.find, "*?") if position >= 0), default=len(uri))]


def literal_suffix(uri: str) -> str:
    """Return the text after the last wildcard. Every matching URI ends with it."""
    return uri[max(uri.rfind("*"), uri.rfind("?")) + 1 :]


def canonical(uri: str, limit: int = MAX_URI) -> str:
    """Return a pattern that matches the same URIs, with adjacent wildcards in their standard order.

    For example, `*?` becomes `?*`. Raises `InvalidUriError` if the result is not a valid pattern.
    """
    found = _WILDCARDS.sub(_ordered, uri)
    check_uri(found, limit)
    return found


def _ordered(match: re.Match[str]) -> str:
    """Rewrite adjacent wildcards in their standard order: first all `?`, and then one `*` or `**`.

    `**` is used if the input contains it. A `?` that follows `**` is not moved, because that would change the meaning:
    `**?` requires that the last character is not a slash.
    """
    tokens = _TOKENS.findall(match[0])
    deep = next((position for position, token in enumerate(tokens) if len(token) > 1), len(tokens))
    ahead, behind = tokens[:deep], tokens[deep:]
    singles = "?" * ahead.count("?")
    if behind:
        return singles + "**" + "?" * behind.count("?")
    return singles + "*" * ("*" in ahead)
