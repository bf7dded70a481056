"""Rewrites a negative lookahead at the start of a pattern, which is common in RabbitMQ and which RE2 lacks."""

import re
from collections.abc import Iterator

_START = "^(?!"
_TOKEN = re.compile(r"\\.|\[\^?\]?(?:\\.|[^\]\\])*\]|.", re.DOTALL)
_LITERAL = re.compile(r"((?:[-\w/:]|\\[-./]|\[\.\])+)(?:\.\*)?")
MAX_LENGTH = 1024


def split_lookahead(pattern: str) -> tuple[str, list[str]]:
    """Return a pattern without its leading lookaheads, and the alternatives with which a name must not start."""
    rest = pattern
    excluded = []
    while rest.startswith(_START) and len(rest) <= MAX_LENGTH:
        alternatives, after = _alternatives(rest.removeprefix(_START))
        if after is None or len(_alternatives(after)[0]) > 1:
            return pattern, []
        excluded += alternatives
        rest = f"^{after}"
    return rest, excluded


def without_lookahead(pattern: str) -> str:
    """Return an equivalent in RE2 syntax if a pattern only excludes some prefixes, and otherwise the pattern."""
    rest, excluded = split_lookahead(pattern)
    prefixes = [re.sub(r"[][\\]", "", match[1]) for each in excluded if (match := _LITERAL.fullmatch(each))]
    if not excluded or len(prefixes) < len(excluded) or rest not in ("^", "^.*", "^.*$"):
        return pattern
    return f"^(?:{'|'.join(_departures(prefixes))})"


def _departures(prefixes: list[str]) -> Iterator[str]:
    """Yield a pattern for each point at which a name can end or leave all the prefixes."""
    for start in sorted({each[:length] for each in prefixes for length in range(len(each))}):
        if not start.startswith(tuple(prefixes)):
            following = sorted({each[len(start)] for each in prefixes if each.startswith(start)})
            yield f"{re.escape(start)}(?:$|[^{re.escape(''.join(following))}])"


def _alternatives(text: str) -> tuple[list[str], str | None]:
    """Split the content of a group at its own `|`. Also returns what follows the group, if it is closed."""
    found = [""]
    depth = 0
    for token in _TOKEN.finditer(text):
        depth += {"(": 1, ")": -1}.get(token[0], 0)
        if depth < 0:
            return found, text[token.end() :]
        if token[0] == "|" and not depth:
            found.append("")
        else:
            found[-1] += token[0]
    return found, None
