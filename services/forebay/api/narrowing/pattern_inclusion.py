"""Decides whether one permission regex matches every name that another regex matches.

RE2, which evaluates permissions, cannot compare patterns. This module therefore converts both patterns to finite
automata, and compares those. It supports only the syntax that RE2 and Python have in common, and does no I/O.
"""

import re
import sys
from collections.abc import Iterator
from contextlib import suppress
from functools import lru_cache
from itertools import count
from re import _parser  # type: ignore[attr-defined]  # the standard library has no public parser
from typing import Any

MAX_STEPS = 200_000
"""Maximum number of automaton steps in one comparison, which bounds its time."""
START, END = "start", "end"
_OTHER_SYNTAX = re.compile(r"\[[\[:]|\{,|\{0\d|,0\d|\(\?[^:P]|\\[^dw\W]|\{device\}|--|&&|~~|\|\|")
"""Detects regex syntax that this module cannot compare.

That is any syntax that Python and RE2 may read differently, and the placeholder `{device}`.
"""
_CATEGORIES = {"CATEGORY_DIGIT": [(48, 57)], "CATEGORY_WORD": [(48, 57), (65, 90), (95, 95), (97, 122)]}

Characters = tuple[bool, list[tuple[int, int]]]
"""A set of characters: whether it is negated, and its inclusive ranges of code points."""
States = frozenset[int]


class _UndecidedError(Exception):
    """Two patterns cannot be compared, because one has unsupported syntax or the comparison takes too long."""


@lru_cache(512)
def includes(wide: str, narrow: str) -> bool:
    """Return whether the regex `wide` matches every name that the regex `narrow` matches.

    Returns False if that cannot be determined. An empty pattern matches no name.
    """
    if not narrow or wide in (narrow, ".*"):
        return True
    if not wide:
        return False
    if wide.startswith(narrow + "|") and "\\Q" not in narrow:
        return True
    with suppress(_UndecidedError, re.error, RecursionError, OverflowError):
        return _compare(wide, narrow)
    return False


def _compare(wide_pattern: str, narrow_pattern: str) -> bool:
    steps = count()
    wide, narrow = _Automaton(wide_pattern, steps), _Automaton(narrow_pattern, steps)
    if narrow.matches_empty() and not wide.matches_empty():
        return False
    pending = [(wide.first(), narrow.first())]
    seen = set(pending)
    while pending:
        outer, inner = pending.pop()
        # Characters between the same two boundaries lead to the same states.
        for character in {0, *wide.boundaries(outer), *narrow.boundaries(inner)}:
            pair = wide.after(outer, character), narrow.after(inner, character)
            if pair in seen or _Automaton.MATCHED in pair[0]:
                continue
            if narrow.accepts(pair[1]) and not wide.accepts(pair[0]):
                return False
            seen.add(pair)
            pending.append(pair)
    return True


class _Automaton:
    """A nondeterministic automaton that searches for a pattern anywhere in a name."""

    MATCHED = 0

    def __init__(self, pattern: str, steps: Iterator[int]) -> None:
        if _OTHER_SYNTAX.search(pattern):
            raise _UndecidedError
        self._steps = steps
        self._states: list[tuple[Characters | str | None, list[int]]] = [((True, []), [self.MATCHED])]
        """The automaton's states.

        Each has the character set or anchor that it requires, if any, and the indexes of its next states.
        """
        self._entry = self._sequence(_parser.parse(pattern), self.MATCHED)

    def first(self) -> States:
        return self._closure([self._entry], START)

    def matches_empty(self) -> bool:
        return self.MATCHED in self._closure([self._entry], START, END)

    def accepts(self, states: States) -> bool:
        return self.MATCHED in self._closure(list(states), END)

    def after(self, states: States, character: int) -> States:
        following = [self._entry]
        for state in states:
            self._count_step()
            required, successors = self._states[state]
            if isinstance(required, tuple) and required[0] != any(a <= character <= b for a, b in required[1]):
                following += successors
        reached = self._closure(following)
        return frozenset([self.MATCHED]) if self.MATCHED in reached else reached

    def boundaries(self, states: States) -> Iterator[int]:
        for state in states:
            if isinstance(required := self._states[state][0], tuple):
                yield from (edge for low, high in required[1] for edge in (low, min(high + 1, sys.maxunicode)))

    def _closure(self, pending: list[int], *anchors: str) -> States:
        """Return the automaton states that can be reached from `pending` without consuming a character.

        `anchors` names the regex anchors (start, end) that hold at this point in the text. The result has only the
        states that wait for a character or for the end of the text.
        """
        seen = set()
        waiting = set()
        while pending:
            self._count_step()
            if (state := pending.pop()) not in seen:
                seen.add(state)
                required, successors = self._states[state]
                if required is None or required in anchors:
                    pending += successors
                elif required != START:
                    waiting.add(state)
        return frozenset(waiting)

    def _count_step(self) -> None:
        if next(self._steps) > MAX_STEPS:
            raise _UndecidedError

    def _add(self, required: Characters | str | None, *successors: int) -> int:
        self._count_step()
        self._states.append((required, list(successors)))
        return len(self._states) - 1

    def _sequence(self, items: Any, following: int) -> int:
        """Add automaton states for a sequence of parsed regex items, and return the index of the first state.

        The sequence's last state leads to the state `following`.
        """
        for operator, value in reversed(list(items)):
            following = self._item(operator.name, value, following)
        return following

    def _item(self, operator: str, value: Any, following: int) -> int:
        match operator:
            case "AT" if value.name in ("AT_BEGINNING", "AT_END"):
                return self._add(START if value.name == "AT_BEGINNING" else END, following)
            case "BRANCH":
                return self._add(None, *(self._sequence(branch, following) for branch in value[1]))
            case "SUBPATTERN":
                return self._sequence(value[-1], following)
            case "MAX_REPEAT" | "MIN_REPEAT":
                least, most, items = value
                return self._repeat(items, least, most, following)
        return self._add(_characters(operator, value), following)

    def _repeat(self, items: Any, least: int, most: int, following: int) -> int:
        if most == _parser.MAXREPEAT:
            following = self._add(None, following)
            self._states[following][1].append(self._sequence(items, following))
        else:
            for _ in range(most - least):
                following = self._add(None, following, self._sequence(items, following))
        for _ in range(least):
            self._count_step()
            following = self._sequence(items, following)
        return following


def _characters(operator: str, value: Any) -> Characters:
    match operator:
        case "ANY":
            return True, [(ord("\n"), ord("\n"))]
        case "LITERAL" | "NOT_LITERAL":
            return operator == "NOT_LITERAL", [(value, value)]
        case "RANGE":
            return False, [value]
        case "CATEGORY" if value.name in _CATEGORIES:
            return False, _CATEGORIES[value.name]
        case "IN":
            members = [_characters(kind.name, stated)[1] for kind, stated in value if kind.name != "NEGATE"]
            return len(members) < len(value), [one for member in members for one in member]
    raise _UndecidedError
