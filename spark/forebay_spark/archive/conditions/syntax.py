"""Parses a SQL condition far enough to find its comparisons, brackets and CASE expressions.

All other syntax remains a list of tokens, which deltalake's SQL engine checks later.

Operators have the same precedence as in that engine, with one exception. Here the right operand of `IS DISTINCT FROM`
ends at the next AND or OR, as in standard SQL. The engine would include the AND or OR in that operand.
"""

import re
from dataclasses import dataclass

MALFORMED = "it is not one SQL expression: check its keywords and parentheses, and nest at most 35 levels"
TEXT = r"'(?:[^']|'')*'"
DATE = r"\d{4}-\d\d-\d\d"
UNSIGNED = r"(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][-+]?\d{1,3})?"

_TOKEN = re.compile(
    r"(?P<space>(?:\s+|--[^\n]*|/\*.*?\*/)*)"
    rf"""(?P<text>[eE]'(?:[^'\\]|\\.|'')*'|{TEXT}|"[^"]*"|`[^`]*`|\$\$.*?\$\$"""
    rf"|{DATE}|{UNSIGNED}|\w+|<=>|[<>!=]=|<[<>@]|[->=@]>|.|\Z)",
    re.DOTALL,
)
_CLOSING = {"(": ")", "[": "]", "{": "}"}
_OPERATORS = {"=", "==", "<>", "!=", "<=>", "<", "<=", ">", ">="}
_DELIMITERS = {"", ",", *_CLOSING.values(), *_OPERATORS}
_CASE_WORDS = {"CASE", "WHEN", "THEN", "ELSE", "END"}
_JOINING_WORDS = {"AND", "OR", "AS"}
_WORDS_AFTER_OPERAND = {"IS", "IN", "BETWEEN", "WHEN", "THEN", "ELSE", "END", *_JOINING_WORDS}


@dataclass(frozen=True)
class Group:
    """A bracketed list of expressions in a SQL condition, such as the arguments of a function.

    `function` is the name before the parentheses, if there is one.
    """

    items: list[Expression]
    opening: str = "("
    function: str = ""

    @property
    def closing(self) -> str:
        """The closing bracket."""
        return _CLOSING[self.opening]


@dataclass(frozen=True)
class Comparison:
    """A comparison of two expressions. BETWEEN is parsed into two comparisons."""

    left: Expression
    operator: str
    right: Expression


@dataclass(frozen=True)
class Membership:
    """A test of the form `subject IN (items)`."""

    subject: Expression
    items: list[Expression]


@dataclass(frozen=True)
class Case:
    """A parsed SQL expression `CASE subject WHEN test THEN result ... ELSE result END`.

    `subject` is empty in the form `CASE WHEN ...`. The last item of `results` is the ELSE value.
    """

    subject: Expression
    tests: list[Expression]
    results: list[Expression]


type Expression = list[str | Group | Comparison | Membership | Case]


def tokenize(condition: str) -> list[str]:
    """Split a condition into tokens, dropping comments and a final semicolon.

    A token that follows whitespace or a comment gets one leading space.
    """
    found = _TOKEN.finditer(condition)
    tokens = [(" " if match["space"] else "") + match["text"] for match in found if match["text"]]
    return tokens[:-1] if tokens and word(tokens[-1]) == ";" else tokens


def word(token: str) -> str:
    """Return a token stripped and in upper case, for comparison with keywords."""
    return token.strip().upper()


def ends_value(token: str) -> bool:
    """Return whether a SQL token can end an operand, as a name, a literal or a closing bracket does.

    Keywords count as names, except LIKE and ILIKE.
    """
    return bool(re.search(r"""[\w'"`$)\]}]\Z|\d\.\Z""", token)) and word(token) not in ("LIKE", "ILIKE")


def parse(tokens: list[str]) -> Expression:
    """Parse the tokens of a condition into an expression. Raises `ValueError`."""
    parser = _Parser(tokens)
    expression = parser.expression()
    parser.expect("")
    return expression


class _Parser:
    """A recursive descent parser with one method for each grammar rule, beginning at the lowest precedence."""

    def __init__(self, tokens: list[str]) -> None:
        self._tokens = tokens
        self._position = 0
        self._names: set[int] = set()
        """The token indexes at which the word CASE turned out to be a name rather than a keyword.

        Parsing them as keywords again would take exponential time.
        """

    def expression(self) -> Expression:
        parts = self._predicate()
        while self._peek() in _JOINING_WORDS:
            parts.append(f" {self._take()} ")
            parts += self._predicate()
        return parts

    def expect(self, expected: str) -> None:
        if not self._accept(expected):
            raise ValueError(MALFORMED)

    def _predicate(self) -> Expression:
        left = self._operand()
        while True:
            if self._peek() in _OPERATORS:
                operator = self._take().strip()
                left = [Comparison(left, operator, self._operand())]
            elif self._accept("IS"):
                left = self._is(left)
            elif self._accept("NOT"):
                left = [Group([["NOT ", *self._in_or_between(left)]])]
            elif self._peek() in ("IN", "BETWEEN"):
                left = self._in_or_between(left)
            else:
                return left

    def _is(self, left: Expression) -> Expression:
        operator = "IS NOT" if self._accept("NOT") else "IS"
        if not self._accept("DISTINCT"):
            return [*left, f" {operator} ", self._take()]
        self.expect("FROM")
        comparison = Comparison(left, f"{operator} DISTINCT FROM", self._predicate())
        return [Group([[comparison]])]

    def _in_or_between(self, subject: Expression) -> Expression:
        if self._accept("BETWEEN"):
            lower = Comparison(subject, ">=", self._operand())
            self.expect("AND")
            upper = Comparison(subject, "<=", self._operand())
            return [Group([[lower, " AND ", upper]])]
        self.expect("IN")
        if self._peek() == "(":
            return [Membership(subject, self._group().items)]
        return [*subject, " IN ", *self._operand()]  # as in position('a' IN text)

    def _operand(self) -> Expression:
        """Parse one operand of a SQL expression.

        A keyword is treated as a column name if it follows a dot. So is a keyword such as END or AS that stands where a
        value is expected. deltalake's SQL engine allows such column names.
        """
        parts: Expression = []
        while (ahead := self._peek()) not in _DELIMITERS:
            previous = self._tokens[self._position - 1] if parts else ""
            is_after_value = ends_value(previous)
            if word(previous) == ".":
                parts.append(self._take())
            elif ahead in _CLOSING:
                parts.append(self._group())
            elif ahead == "CASE" and (case := self._case()):
                parts.append(case)
            elif is_after_value and self._ends_operand():
                break
            elif not is_after_value and ahead == "NOT":
                parts += [f"{self._take()} ", *self._predicate()]
            elif not is_after_value and ahead in (*_CASE_WORDS, "AS"):
                parts.append(f' "{self._take().strip()}"')
            elif ahead.isidentifier() and self._peek(1) == "(":
                parts.append(self._group(function=self._take()))
            else:
                parts.append(self._take())
        return parts

    def _ends_operand(self) -> bool:
        if self._peek() == "NOT":
            return self._peek(1) in ("IN", "BETWEEN")
        return self._peek() in _WORDS_AFTER_OPERAND

    def _group(self, function: str = "") -> Group:
        opening = self._take().strip()
        items = [self.expression()]
        while self._accept(","):
            items.append(self.expression())
        self.expect(_CLOSING[opening])
        return Group(items, opening, function)

    def _case(self) -> Case | None:
        start = self._position
        if start in self._names:
            return None
        try:
            return self._whole_case()
        except ValueError:
            self._names.add(start)
            self._position = start
            return None

    def _whole_case(self) -> Case:
        self.expect("CASE")
        subject = [] if self._peek() == "WHEN" else self.expression()
        tests: list[Expression] = []
        results: list[Expression] = []
        while not tests or self._peek() == "WHEN":
            self.expect("WHEN")
            tests.append(self.expression())
            self.expect("THEN")
            results.append(self.expression())
        results.append(self.expression() if self._accept("ELSE") else ["NULL"])
        self.expect("END")
        return Case(subject, tests, results)

    def _peek(self, offset: int = 0) -> str:
        position = self._position + offset
        return word(self._tokens[position]) if position < len(self._tokens) else ""

    def _take(self) -> str:
        if self._position >= len(self._tokens):
            raise ValueError(MALFORMED)
        self._position += 1
        return self._tokens[self._position - 1]

    def _accept(self, expected: str) -> bool:
        is_next = self._peek() == expected
        if is_next:
            self._position += 1
        return is_next
