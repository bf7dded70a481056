"""Which URIs and patterns are valid, and the one form in which a pattern is written.

A URI names a resource, as `/plant/oven-1/temp`. In a pattern `?` stands for one character of a part, `*` for any number
of them, none too, and `**` for any number of characters, slashes too.
"""

from __future__ import annotations

import re

from forebay.conduit.core.errors import InvalidUriError

MAX_URI = 256
"""Characters that a URI may have unless a node is told otherwise. A zhe program takes 100, or 40 in its large form."""

_INVALID_CHARACTER = re.compile(r"[^A-Za-z0-9_\-/?*]")
_WILDCARDS = re.compile(r"[*?]{2,}")
_TOKENS = re.compile(r"\*{2,}|\*|\?")


def uri_error(uri: str, limit: int = MAX_URI) -> str | None:
    """Which rule a URI or pattern breaks, and what would do; None for a valid one."""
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
    """Whether it holds wildcards, and so may stand for many resources."""
    return "*" in uri or "?" in uri


def literal_prefix(uri: str) -> str:
    """What comes before the first wildcard: every URI that matches begins with it."""
    return uri[: min((position for position in map(uri.find, "*?") if position >= 0), default=len(uri))]


def literal_suffix(uri: str) -> str:
    """What comes behind the last wildcard: every URI that matches ends with it."""
    return uri[max(uri.rfind("*"), uri.rfind("?")) + 1 :]


def canonical(uri: str, limit: int = MAX_URI) -> str:
    """The valid URI or pattern that matches the same strings, of which there is one way to write its wildcards.

    Raises `InvalidUriError` when there is none.
    """
    found = _WILDCARDS.sub(_ordered, uri)
    check_uri(found, limit)
    return found


def _ordered(match: re.Match[str]) -> str:
    """A run of wildcards in order: single characters, then one star, or two if any were adjacent.

    What follows `**` is left as it is unless it is a star: the last character before a part's end cannot be told else.
    """
    tokens = _TOKENS.findall(match[0])
    deep = next((position for position, token in enumerate(tokens) if len(token) > 1), len(tokens))
    ahead, behind = tokens[:deep], tokens[deep:]
    singles = "?" * ahead.count("?")
    if behind:
        return singles + "**" + "?" * behind.count("?")
    return singles + "*" * ("*" in ahead)
