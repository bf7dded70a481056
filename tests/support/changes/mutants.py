"""The small, wrong changes that `make mutate` tries."""

import ast
import re
from collections.abc import Iterator
from dataclasses import dataclass

from support.changes.definitions import FUNCTIONS

OPPOSITES = [(ast.Lt, ast.LtE), (ast.Gt, ast.GtE), (ast.Eq, ast.NotEq), (ast.Is, ast.IsNot), (ast.In, ast.NotIn)]
SWAPPED = dict(OPPOSITES) | {second: first for first, second in OPPOSITES}
LOGGING = re.compile(r"print|(.*[._])?(log|logger|warnings?)\.(debug|info|warn|warning|error|exception|critical)")


@dataclass(frozen=True)
class Mutant:
    node: ast.stmt | ast.expr
    replacement: str
    statement_line: int
    """Where the statement around the node begins."""

    def apply(self, text: str) -> str:
        lines = text.encode().splitlines(keepends=True)  # The columns count bytes.
        start = sum(map(len, lines[: self.node.lineno - 1])) + self.node.col_offset
        end = sum(map(len, lines[: self.node.end_lineno - 1])) + self.node.end_col_offset
        data = b"".join(lines)
        return (data[:start] + self.replacement.encode() + data[end:]).decode()

    def __str__(self) -> str:
        return f"`{ast.unparse(self.node)}` -> `{self.replacement}`"


def mutants_of(text: str) -> Iterator[Mutant]:
    """Yield the mutants of the functions in a module. Log lines and error messages have none."""
    yield from _mutants(ast.parse(text), 0, is_in_function=False)


def _mutants(node: ast.AST, statement_line: int, *, is_in_function: bool) -> Iterator[Mutant]:
    if isinstance(node, (ast.Raise, ast.Assert, ast.JoinedStr, ast.arguments)) or _is_logging(node):
        return
    if isinstance(node, ast.stmt):
        statement_line = node.lineno
    if is_in_function:
        yield from (Mutant(old, new, statement_line) for old, new in _replacements(node))
    for child in ast.iter_child_nodes(node):
        yield from _mutants(child, statement_line, is_in_function=is_in_function or isinstance(node, FUNCTIONS))


def _replacements(node: ast.AST) -> Iterator[tuple[ast.stmt | ast.expr, str]]:
    match node:
        case ast.Expr(ast.Call() | ast.Await(ast.Call())):
            yield node, "pass"
        case ast.If(test) | ast.IfExp(test) | ast.While(test) if not isinstance(test, ast.Constant):
            if not _assigns(test):
                yield test, "False"
        case ast.Compare(left, [operator], right):
            yield node, f"({ast.unparse(ast.Compare(left, [SWAPPED[type(operator)]()], right))})"
        case ast.BoolOp(operator, operands):
            for dropped in operands:
                if not _assigns(dropped):
                    rest = [each for each in operands if each is not dropped]
                    yield node, f"({ast.unparse(ast.BoolOp(operator, rest))})"


def _assigns(node: ast.expr) -> bool:
    """Whether removing the expression would leave a name undefined, which any test would notice."""
    return any(isinstance(each, ast.NamedExpr) for each in ast.walk(node))


def _is_logging(node: ast.AST) -> bool:
    call = node.value if isinstance(node, ast.Expr) else node
    return isinstance(call, ast.Call) and LOGGING.fullmatch(ast.unparse(call.func)) is not None
