"""Newsgroup patterns: wildmat (RFC 3977 section 4), extended with sets, escapes and poison patterns.

Patterns are comma-separated, and the last match decides. `*` matches any text, `?` one character, `[a-z]` one character
in a set and `[^a-z]` one outside it; a backslash escapes the next character. A `!` prefix excludes the group. An `@`
prefix poisons it: any article posted to that group is excluded, regardless of its other groups.
"""

import re
from collections.abc import Sequence
from enum import Enum
from functools import lru_cache
from itertools import groupby

from forebay.outfeed.errors import PatternError

# Possessive, or a list of sets with an error at its end would take exponential time.
_SET = r"\[\^?+\]?+[^\]]*+\]"
_ITEM = rf"(?>(?:\\.|{_SET}|[^,\\\[])*)"
_LIST = re.compile(rf"{_ITEM}(?>(?:,{_ITEM})*)", re.DOTALL)
_ITEMS = re.compile(_ITEM, re.DOTALL)
_TOKEN = re.compile(rf"\\(.)|({_SET})|(\*+)|(\?)|([^\\\[*?]+)", re.DOTALL)
_MEMBER = re.compile(r"(.)(?:-(.))?", re.DOTALL)


class Match(Enum):
    """The result of matching a newsgroup, or an article's newsgroups, against a list of patterns."""

    NO = "no pattern asks for it"
    YES = "wanted"
    POISON = "poisoned"


_SIGNS = {"!": Match.NO, "@": Match.POISON}


class Wildmat:
    """A compiled pattern list. Use `compile_wildmat`, which caches.

    The patterns form one regular expression in reverse order, so the first matching alternative decides. Every `*`
    except a pattern's last is atomic, which bounds matching time by pattern length times name length.
    """

    def __init__(self, patterns: str) -> None:
        self.patterns = patterns
        self._verdicts = [Match.NO]
        alternatives = []
        for verdict, run in groupby(reversed(_signed_items(patterns)), key=lambda pair: pair[0]):
            self._verdicts.append(verdict)
            alternatives.append("(" + "|".join(_expression(text) for _, text in run) + ")")
        self._regex = re.compile("|".join(alternatives), re.DOTALL)

    def match(self, group: bytes) -> Match:
        """Return whether the patterns include, exclude or poison one newsgroup. The name is decoded as UTF-8."""
        found = self._regex.fullmatch(group.decode("utf-8", "surrogateescape"))
        return self._verdicts[(found and found.lastindex) or 0]

    def decider(self, group: bytes) -> str:
        """Return the last pattern that matches a newsgroup, which is the one that takes effect, or "".

        This is slow, and is meant for explaining a routing decision to a user.
        """
        name = group.decode("utf-8", "surrogateescape")
        signs = {verdict: sign for sign, verdict in _SIGNS.items()}
        for verdict, text in reversed(_signed_items(self.patterns)):
            if re.fullmatch(_expression(text), name, re.DOTALL):
                return signs.get(verdict, "") + text
        return ""

    def match_all(self, groups: Sequence[bytes]) -> Match:
        """Match all newsgroups of an article against the patterns, and combine the results.

        For each group, the last matching pattern decides. Return POISON if that is an `@` pattern for any group,
        otherwise YES if any group is wanted, and otherwise NO.
        """
        verdicts = {self.match(group) for group in groups}
        if Match.POISON in verdicts:
            return Match.POISON
        return Match.YES if Match.YES in verdicts else Match.NO


@lru_cache(1024)
def compile_wildmat(patterns: str) -> Wildmat:
    """Compile a comma-separated pattern list. Raises `PatternError`."""
    return Wildmat(patterns)


def _signed_items(patterns: str) -> list[tuple[Match, str]]:
    """Split a comma-separated list of newsgroup patterns, and pair each pattern with its effect.

    The prefix of a pattern gives its effect: `Match.NO` for `!`, `Match.POISON` for `@`, and otherwise `Match.YES`.
    """
    if _LIST.fullmatch(patterns) is None:
        raise PatternError(f"groups {patterns!r} has an unclosed [ or a trailing backslash: escape it with a backslash")
    items = [item for found in _ITEMS.findall(patterns) if (item := found.strip())]
    signed = [(_SIGNS[item[0]], item[1:]) if item[0] in _SIGNS else (Match.YES, item) for item in items]
    if not signed or not all(text for _, text in signed):
        raise PatternError(f"groups {patterns!r} has an empty pattern: use * for all groups")
    return signed


def _expression(pattern: str) -> str:
    """Translate one pattern to a regular expression."""
    first, *parts = _between_stars(pattern)
    if not parts:
        return first
    return first + "".join(f"(?>.*?{part})" for part in parts[:-1]) + ".*" + parts[-1]


def _between_stars(pattern: str) -> list[str]:
    parts = [""]
    for escaped, members, stars, one, text in _TOKEN.findall(pattern):
        if stars:
            parts.append("")
        else:
            parts[-1] += "." if one else _set(members) if members else re.escape(escaped or text)
    return parts


def _set(brackets: str) -> str:
    """Translate a set such as [a-z] or [^a-z]. Members are literal, except for the dash of a range."""
    negated = brackets.startswith("[^")
    members = []
    for low, high in _MEMBER.findall(brackets[2 if negated else 1 : -1]):
        if high and low > high:
            raise PatternError(f"groups has a set {brackets!r} whose range {low}-{high} is empty: swap its ends")
        members.append(f"{re.escape(low)}-{re.escape(high)}" if high else re.escape(low))
    return f"[{'^' if negated else ''}{''.join(members)}]"
