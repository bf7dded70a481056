"""Rewrites regular expressions that start with a negative lookahead, such as `^(?!amq)`.

Such patterns are common in RabbitMQ, but a Store uses RE2, which does not support lookaheads.
"""

import re
from collections.abc import Iterator

_START = "^(?!"
_TOKEN = re.compile(r"\\.|\[\^?\]?(?:\\.|[^\]\\])*\]|.", re.DOTALL)
_LITERAL = re.compile(r"((?:[-\w/:]|\\[-./]|\[\.\])+)(?:\.\*)?")
MAX_LENGTH = 1024


def split_lookahead(pattern: str) -> tuple[str, list[str]]:
    """Split the leading negative lookaheads off a regular expression.

    Returns the rest of the expression, and the alternatives that the lookaheads exclude. For example, `^(?!a|b).*`
    gives `^.*` and `["a", "b"]`. An expression that is too long, or has an unclosed lookahead or a top-level `|`, is
    returned unchanged, with no alternatives.
    """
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
    """Rewrite a regular expression such as `^(?!amq).*` so that it needs no lookahead, which RE2 does not support.

    This works only if the expression does nothing but exclude some literal prefixes. Any other expression is returned
    unchanged.
    """
    rest, excluded = split_lookahead(pattern)
    prefixes = [re.sub(r"[][\\]", "", match[1]) for text in excluded if (match := _LITERAL.fullmatch(text))]
    if not excluded or len(prefixes) < len(excluded) or rest not in ("^", "^.*", "^.*$"):
        return pattern
    return f"^(?:{'|'.join(_non_prefix_patterns(prefixes))})"


def _non_prefix_patterns(prefixes: list[str]) -> Iterator[str]:
    """Yield regular expressions that together match the names that start with none of `prefixes`.

    There is one for each point at which a name can end, or differ from all the prefixes.
    """
    for start in sorted({prefix[:length] for prefix in prefixes for length in range(len(prefix))}):
        if not start.startswith(tuple(prefixes)):
            following = sorted({prefix[len(start)] for prefix in prefixes if prefix.startswith(start)})
            yield f"{re.escape(start)}(?:$|[^{re.escape(''.join(following))}])"


def _alternatives(text: str) -> tuple[list[str], str | None]:
    """Split the content of a regular expression group at its top-level `|` characters.

    Return the alternatives, and the text after the closing parenthesis, or None if there is no such parenthesis.
    """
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
