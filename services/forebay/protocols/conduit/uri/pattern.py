"""Matching of wildcard patterns against URIs and against other patterns.

A pattern is compiled to a nondeterministic automaton with one state before each token and one after the last. A set of
states is a bit mask. Matching time is bounded by the product of the two lengths, whatever the number of wildcards. This
matters because patterns come from peers, and a crafted one could stall a backtracking matcher such as `re`.
"""

from functools import lru_cache

from forebay.protocols.conduit.uri.syntax import is_pattern, literal_prefix, literal_suffix

_ANY = "**"
_PART = "*"
_ONE = "?"


class Pattern:
    """A compiled URI or pattern. Two patterns match if some string matches both."""

    __slots__ = (
        "_accepting",
        "_deep",
        "_literals",
        "_part",
        "_prefix",
        "_singles",
        "_stars",
        "_suffix",
        "_tokens",
    )

    def __init__(self, uri: str) -> None:
        self._prefix = literal_prefix(uri)
        self._suffix = literal_suffix(uri)
        self._tokens = _tokens(uri)
        self._accepting = 1 << len(self._tokens)
        self._deep = self._states(_ANY)
        self._part = self._states(_PART)
        self._stars = self._deep | self._part
        self._singles = self._states(_ONE)
        self._literals = {token: self._states(token) for token in self._tokens if token not in (_ANY, _PART, _ONE)}

    def matches(self, uri: str) -> bool:
        """Return whether this pattern matches a URI without wildcards."""
        if not (uri.startswith(self._prefix) and uri.endswith(self._suffix)):
            return False
        states = self._closure(1 << len(self._prefix))
        for character in uri[len(self._prefix) :]:
            states = self._after(states, character)
            if not states:
                return False
        return bool(states & self._accepting)

    def intersects(self, other: Pattern) -> bool:
        """Return whether some string matches both patterns."""
        if not (_agree(self._prefix, other._prefix) and _agree(self._suffix[::-1], other._suffix[::-1])):
            return False
        states = self._closure(1)
        for token in other._tokens:
            if token == _ANY:
                # Every later state is reachable by some string.
                states = (self._accepting << 1) - (states & -states)
            elif token == _PART:
                states = self._after_part(states)
            elif token == _ONE:
                states = self._after_one(states)
            else:
                states = self._after(states, token)
            if not states:
                return False
        return bool(states & self._accepting)

    def covers(self, uri: str) -> bool:
        """Return whether this pattern matches every URI that the URI or pattern `uri` matches.

        The check is conservative. It requires each wildcard in `uri` to be matched by a single wildcard of this pattern
        that is at least as general. From least to most general, the wildcards are `?`, `*` and `**`.
        """
        if not is_pattern(uri):
            return self.matches(uri)
        states = self._closure(1)
        for token in _tokens(uri):
            if token == _ANY:
                states = self._closure(states & self._deep)
            elif token == _PART:
                states = self._closure(states & self._stars)
            elif token == _ONE:
                states = self._closure((states & self._singles) << 1 | states & self._stars)
            else:
                states = self._after(states, token)
        return bool(states & self._accepting)

    def _states(self, token: str) -> int:
        return sum(1 << position for position, found in enumerate(self._tokens) if found == token)

    def _closure(self, states: int) -> int:
        """Return the automaton states `states`, plus those reached by letting a `*` or `**` match nothing.

        One step is enough, because a valid pattern never has two of those wildcards in a row.
        """
        return states | (states & self._stars) << 1

    def _after(self, states: int, character: str) -> int:
        """Advance the pattern's automaton over one character of a URI.

        Both `states` and the result are bit masks of the automaton's states.
        """
        moving, staying = self._literals.get(character, 0), self._deep
        if character != "/":
            moving |= self._singles
            staying |= self._part
        return self._closure((states & moving) << 1 | states & staying)

    def _after_one(self, states: int) -> int:
        """Return the states after consuming any one character except a slash."""
        moving = ~(self._literals.get("/", 0) | self._stars | self._accepting)
        return self._closure((states & moving) << 1 | states & self._stars)

    def _after_part(self, states: int) -> int:
        """Advance the pattern's automaton over any text without a slash, as the wildcard `*` matches.

        Both `states` and the result are bit masks of the automaton's states.
        """
        passable = self._accepting - 1 & ~self._literals.get("/", 0)
        # The carry of the addition runs from each state up to the next slash, or to the end.
        return states | ((states & passable) + passable) ^ passable


@lru_cache(maxsize=4096)
def compile_pattern(uri: str) -> Pattern:
    """Compile a valid URI or pattern. Recent results are cached."""
    return Pattern(uri)


def matches(first: str, second: str) -> bool:
    """Return whether some string matches both of two valid URIs or patterns."""
    if not is_pattern(second):
        return first == second or (is_pattern(first) and compile_pattern(first).matches(second))
    if not is_pattern(first):
        return compile_pattern(second).matches(first)
    return compile_pattern(first).intersects(compile_pattern(second))


def _agree(first: str, second: str) -> bool:
    """Return whether one string is a prefix of the other."""
    return first.startswith(second) or second.startswith(first)


def _tokens(uri: str) -> list[str]:
    tokens: list[str] = []
    for character in uri:
        if character == "*" and tokens and tokens[-1] == _PART:
            tokens[-1] = _ANY
        else:
            tokens.append(character)
    return tokens
