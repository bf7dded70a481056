"""Escapes the characters that a terminal would interpret instead of showing."""

import re

# C0 and C1 controls, line and paragraph separators, bidirectional overrides, and surrogates, which cannot be encoded.
_UNSAFE = r"\x00-\x08\x0b-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069\ud800-\udfff"
_IN_TEXT = re.compile(f"[{_UNSAFE}]")
_IN_LINE = re.compile(rf"[{_UNSAFE}\t\n]")


def printable_text(text: str) -> str:
    """Replace control characters other than tabs and line feeds with backslash escapes."""
    return _IN_TEXT.sub(_escape, text)


def printable_line(text: str) -> str:
    """Replace all control characters with backslash escapes, so that the text occupies one line."""
    return _IN_LINE.sub(_escape, text)


def printable_json(text: str) -> str:
    """Make JSON text safe to print, by escaping the control characters that JSON allows to be unescaped.

    The result parses to the same value.
    """
    return _IN_TEXT.sub(lambda match: f"\\u{ord(match[0]):04x}", text)


def _escape(match: re.Match[str]) -> str:
    return match[0].encode("unicode_escape").decode()
