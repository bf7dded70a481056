"""The top-level definitions of a Python file, and the names that each one uses."""

import ast
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import PurePosixPath

PRODUCT = ("services/", "operator/", "spark/")
FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef)
PLAIN_DECORATORS = {"property", "cached_property", "staticmethod", "classmethod"}


@dataclass(frozen=True)
class Definition:
    name: str
    """The full name, such as `forebay.spill.keys.PREFIX`. A statement that defines nothing has that of its module."""
    text: str
    uses: set[str] = field(default_factory=set, compare=False)


def module_of(path: str) -> str:
    parts = PurePosixPath(path).with_suffix("").parts[1:]
    return ".".join(part for part in parts if part not in ("__init__", "__main__"))


class Module:
    """The definitions leave out the bodies of the product's functions, because probes show who runs those."""

    def __init__(self, path: str, text: str) -> None:
        self._name = module_of(path)
        # Python uses no byte code for a script, so its probes would not run.
        self._has_probes = path.startswith(PRODUCT) and "__main__" not in text
        tree = ast.parse(text)
        self._imports = dict(each for node in ast.walk(tree) for each in _imported(node))
        self.uses = {*self._uses_of(tree), *self._imports.values()}
        self.definitions = set(self._describe(tree.body))

    def _describe(self, statements: list[ast.stmt]) -> Iterator[Definition]:
        for node in statements:
            match node:
                case ast.Expr(ast.Constant()):
                    continue
                case ast.If(ast.Name("TYPE_CHECKING")):
                    yield from self._describe(node.body + node.orelse)
                case ast.Import() | ast.ImportFrom():
                    yield from (Definition(f"{self._name}.{name}", full, {full}) for name, full in _imported(node))
                case ast.FunctionDef() | ast.AsyncFunctionDef() if self._has_probes:
                    # The command line takes its options and its help from signatures and docstrings.
                    node.body = [ast.Expr(ast.Constant(ast.get_docstring(node)))]
                    yield Definition(f"{self._name}.{node.name}", ast.unparse(node))
                case _:
                    if isinstance(node, ast.ClassDef) and self._has_probes:
                        node.body = list(map(_without_plain_method, node.body))
                    for name in [f"{self._name}.{each}" for each in _defined(node)] or [self._name]:
                        yield Definition(name, ast.unparse(node), set(self._uses_of(node)))

    def _uses_of(self, tree: ast.AST) -> Iterator[str]:
        for node in ast.walk(tree):
            match node:
                case ast.Name(name):
                    yield self._imports.get(name, f"{self._name}.{name}")
                case ast.Attribute(ast.Name() | ast.Attribute() as owner, name):
                    if module := self._imports.get(ast.unparse(owner)):
                        yield f"{module}.{name}"
                case ast.Constant(str(text)) if "." in text:
                    yield text.rpartition("/")[2]  # It may name a program, as a module or as a file.


def _imported(node: ast.AST) -> Iterator[tuple[str, str]]:
    """Yield the local and the full name of everything that a statement imports."""
    if isinstance(node, (ast.Import, ast.ImportFrom)):
        prefix = f"{node.module}." if isinstance(node, ast.ImportFrom) else ""
        yield from ((alias.asname or alias.name, prefix + alias.name) for alias in node.names)


def _defined(node: ast.stmt) -> list[str]:
    if isinstance(node, (*FUNCTIONS, ast.ClassDef)):
        return [node.name]
    if isinstance(node, (ast.Assign, ast.AnnAssign)):
        return [each.id for each in ast.walk(node) if isinstance(each, ast.Name) and isinstance(each.ctx, ast.Store)]
    return []


def _without_plain_method(node: ast.stmt) -> ast.stmt:
    """Keep only the name of a method. No probe shows who would run one that newly overrides another."""
    is_plain = isinstance(node, FUNCTIONS) and PLAIN_DECORATORS.issuperset(map(ast.unparse, node.decorator_list))
    return ast.Expr(ast.Constant(node.name)) if is_plain else node
