"""Permissions that are written as regular expressions."""

import re
from contextlib import suppress
from functools import lru_cache
from itertools import count
from typing import Any

import re2

CACHED_PATTERNS, CACHED_MATCHES = 512, 4096
PATTERN_BYTES = 256 << 10
"""Memory that one compiled pattern may use."""
NOTHING = r"[^\x00-\x{10FFFF}]"
_PLACEHOLDER = re.compile(r"\{(username|device)\}")
_HIDES_CAPTURES = re.compile(r"\)[*+{]|\(\?[-imsU]|\\Q")
"""Detects repeated groups, inline flags and quoted text in a permission's regular expression.

Such an expression is compiled separately for each user. Other expressions are shared, with capture groups in place of
`{username}` and `{device}`, but this syntax would make the captured names unreliable.
"""


@lru_cache(CACHED_PATTERNS)
def compile_pattern(pattern: str) -> Any:
    """Compile a regular expression that searches bytes in linear time. Raises `ValueError`."""
    options = re2.Options()
    options.log_errors = False
    options.never_capture = True
    options.max_mem = PATTERN_BYTES
    try:
        return re2.compile(pattern.encode(), options)
    except re2.error:
        raise ValueError(f"the pattern {pattern!r} is not in RE2 syntax, or too complex: simplify it") from None


def compile_once(pattern: str) -> Any:
    """Compile a regular expression like `compile_pattern`, but without caching the result.

    Use it for expressions that clients supply, which must not fill this module's cache or the RE2 library's.
    """
    compiled = compile_pattern.__wrapped__(pattern)
    re2.purge()
    return compiled


def _search(pattern: str, text: str) -> bool:
    return bool(pattern) and compile_pattern(pattern).search(text.encode(errors="replace")) is not None


_cached_search = lru_cache(CACHED_MATCHES)(_search)


def matches(pattern: str, text: str) -> bool:
    """Return whether a permission's regular expression matches anywhere in `text`.

    An empty expression matches nothing.
    """
    # A name that is too long to be valid must not fill the cache.
    return pattern == ".*" or (_cached_search if len(text) <= 255 else _search)(pattern, text)


def with_names(pattern: str, username: str, device: str) -> str:
    """Fill in the placeholders `{username}` and `{device}` in a permission's regular expression.

    If a name is empty, its placeholder is replaced with an expression that never matches.
    """
    names = {"username": username, "device": device}
    return _PLACEHOLDER.sub(lambda match: f"(?:{re2.escape(names[match[1]]) or NOTHING})", pattern)


def matches_with_names(pattern: str, text: str, username: str, device: str) -> bool:
    """Return whether a pattern with `{username}` and `{device}` placeholders matches a text.

    This usually avoids compiling a separate pattern for each name.
    """
    if "{" not in pattern:
        return matches(pattern, text)
    if shared := _shared_pattern(pattern, len(username), len(device)):
        compiled, placeholders = shared
        if not (match := compiled.search(text.encode(errors="replace"))):
            return False
        names = {"username": username.encode(), "device": device.encode()}
        if all(found in (None, names[key]) for found, key in zip(match.groups(), placeholders, strict=True)):
            return True
    # A name that the text lacks cannot match, so all such clients share a pattern too.
    if shared:
        username = username if username in text else ""
        device = device if device in text else ""
    return matches(with_names(pattern, username, device), text)


@lru_cache(CACHED_PATTERNS)
def _shared_pattern(pattern: str, username_length: int, device_length: int) -> tuple[Any, list[str]] | None:
    """Compile a permission pattern so that all users and devices with these name lengths can share it.

    Each placeholder becomes a group that captures any name. Return the regex and the placeholder of each group, or None
    if the pattern cannot be shared.
    """
    lengths = {"username": username_length, "device": device_length}
    numbers = count()

    def group(match: re.Match[str]) -> str:
        any_name = f".{{{lengths[match[1]]}}}" if lengths[match[1]] else NOTHING
        return f"(?P<name{next(numbers)}>{any_name})"

    placeholders = _PLACEHOLDER.findall(pattern)
    general = _PLACEHOLDER.sub(group, pattern)
    with suppress(ValueError):
        if not _HIDES_CAPTURES.search(general) and (compiled := compile_pattern(general)).groups == len(placeholders):
            return compiled, placeholders
    return None
