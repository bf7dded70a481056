"""Converts JSON to YAML, preserving values and line numbers, so that the YAML parser can read both formats.

YAML parsers accept most JSON as it is. They do not accept concatenated objects, such as the output of jq, or some
characters in strings.
"""

import json
import re

from forebay.api.files.text_file import decode_text

_BLANKS = re.compile(r"[ \t\n]*")
_STRING = re.compile(r'"[^"\\]*(?:\\.[^"\\]*)*"')
_SPECIAL = re.compile(r"[^ -~]")


def as_yaml(data: bytes) -> bytes:
    """Convert concatenated JSON objects in UTF-8 to a multi-document YAML stream. Return other data unchanged."""
    try:
        text = decode_text(data)
    except UnicodeDecodeError:
        return data
    decoder = json.JSONDecoder()
    parts: list[str] = []
    end = 0
    while (blanks := _BLANKS.match(text, end)) and (start := blanks.end()) < len(text):
        if text[start] != "{":
            return data
        try:
            end = decoder.raw_decode(text, start)[1]
        except ValueError, RecursionError:
            return data
        line_breaks = max(blanks[0].count("\n"), 1 if parts else 0)
        body = _STRING.sub(_escaped, text[start:end]).replace("\t", " ")
        parts.append("\n" * line_breaks + f"--- {body}")
    return "".join(parts).encode()


def quoted(text: str) -> str:
    """Return a string as a YAML scalar in ASCII."""
    return _SPECIAL.sub(lambda found: f"\\U{ord(found[0]):08x}", json.dumps(text, ensure_ascii=False))


def _escaped(string: re.Match[str]) -> str:
    return quoted(json.loads(string[0]))  # Decoding joins surrogate pairs, which YAML does not have.
