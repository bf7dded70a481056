"""The small, wrong changes that `make mutate` tries."""

import ast
import hashlib
import re
import subprocess
import sys
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

PRODUCT = ("services/", "operator/", "spark/")
GENERATED = "services/forebay/pb/"
FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef)
OPPOSITES = [(ast.Lt, ast.LtE), (ast.Gt, ast.GtE), (ast.Eq, ast.NotEq), (ast.Is, ast.IsNot), (ast.In, ast.NotIn)]
SWAPPED = dict(OPPOSITES) | {second: first for first, second in OPPOSITES}
LOGGING = re.compile(r"print|(.*[._])?(log|logger|warnings?)\.(debug|info|warn|warning|error|exception|critical)")


@dataclass(frozen=True)
class Mutant:
    path: str
    module: ast.Module
    node: ast.stmt | ast.expr
    replacement: str
    change: str

    def __str__(self) -> str:
        return f"{self.path}:{self.node.lineno}  {self.change}"


def changed_mutants(base: str, paths: Sequence[str], seed: str) -> list[Mutant]:
    """Return one mutant of each line that differs from `base`, in an order that the seed shuffles.

    A mutant's rank depends on its text and not on its line number, so an edit elsewhere leaves a sample as it is.
    """
    ranked = {}
    for path, lines in _changed_lines(base, paths).items():
        if not path.startswith(PRODUCT) or not path.endswith(".py") or path.startswith(GENERATED):
            continue
        by_line, repeats = defaultdict(list), Counter()
        for mutant in mutants_of(path, Path(path).read_bytes()):
            repeats[mutant.change] += 1
            if mutant.node.lineno in lines:
                by_line[mutant.node.lineno].append((f"{seed} {path} {mutant.change} {repeats[mutant.change]}", mutant))
        for choices in by_line.values():
            key, mutant = min(choices, key=lambda choice: _hash(choice[0]))
            ranked[_hash(f"line {key}")] = mutant  # The least hash would favor the lines with many choices.
    return [ranked[rank] for rank in sorted(ranked)]


def _hash(text: str) -> bytes:
    return hashlib.sha256(text.encode()).digest()


def _changed_lines(base: str, paths: Sequence[str]) -> dict[str, set[int]]:
    changed = defaultdict(set)
    options = "--unified=0", "--find-renames", "--no-prefix", "--no-color", "--no-ext-diff"
    for part in _git("diff", *options, base, "--", *paths).split("\n+++ ")[1:]:
        for first, count in re.findall(r"^@@ \S+ \+(\d+)(?:,(\d+))? @@", part, re.MULTILINE):
            changed[part.partition("\n")[0]].update(range(int(first), int(first) + int(count or 1)))
    for path in _git("ls-files", "--others", "--exclude-standard", "--", *paths).splitlines():
        changed[path].update(range(1, Path(path).read_bytes().count(b"\n") + 2))
    return changed


def _git(*arguments: str) -> str:
    result = subprocess.run(["git", *arguments], capture_output=True, text=True, check=False)
    if result.returncode:
        sys.exit(f"git {arguments[0]} failed: {result.stderr.strip()}")
    return result.stdout


def mutants_of(path: str, source: str | bytes) -> Iterator[Mutant]:
    """Yield the mutants of the functions in a module. Log lines and error messages have none."""
    module = ast.parse(source, path)
    for old, new in _changes(module, is_in_function=False):
        yield Mutant(path, module, old, new, f"`{ast.unparse(old)}` -> `{new}`")


def _changes(node: ast.AST, *, is_in_function: bool) -> Iterator[tuple[ast.stmt | ast.expr, str]]:
    if isinstance(node, (ast.Raise, ast.Assert, ast.JoinedStr, ast.arguments)) or _is_logging(node):
        return
    if is_in_function:
        yield from _replacements(node)
    for child in ast.iter_child_nodes(node):
        yield from _changes(child, is_in_function=is_in_function or isinstance(node, FUNCTIONS))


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
