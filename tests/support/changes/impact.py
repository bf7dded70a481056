"""Finds the files that a change can affect, besides those that it edits.

The map shows which tests run a function of the product. It cannot show who reads a constant, a field or a fixture, so
changes to those are followed by name, from file to file.
"""

import ast
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import cache
from pathlib import PurePosixPath

PRODUCT = ("services/", "operator/", "spark/")
PLUGINS = ("tests/support/plugin.py", "tests/support/suite/", "tests/support/changes/")
PLAIN_DECORATORS = {"property", "cached_property", "staticmethod", "classmethod"}
LISTS_NAMES = re.compile(r"\.__all__|walk_packages\(")
FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef)

Files = Mapping[str, str]
"""The text of each Python file, and a digest of each other file, by path."""


@dataclass(frozen=True)
class Definition:
    name: str
    text: str
    is_probed: bool = False
    """A probe shows which tests run this function, so a change in what it uses need not be followed to its callers."""


def affected_files(old: Files, new: Files) -> set[str]:
    """Return the files whose tests must run again. A test file counts as its own test."""
    every_file = {*old, *new}
    changed = {path for path in every_file if old.get(path) != new.get(path)}
    if any(not path.endswith((".py", ".md")) for path in changed):
        return every_file
    affected = set(changed)
    if any(path.endswith(".md") for path in changed):
        affected.update(path for path in every_file if path.endswith(".md"))  # A test may list the pages.
    try:
        affected.update(_users(changed, old, new))
    except SyntaxError:
        return every_file
    if any(path.startswith(PLUGINS) for path in affected):
        return every_file
    directories = tuple(path.removesuffix("conftest.py") for path in affected if path.endswith("/conftest.py"))
    return affected | {path for path in every_file if path.startswith(directories)}


def _users(changed: set[str], old: Files, new: Files) -> Iterator[str]:
    sources = {path: text for path, text in new.items() if path.endswith(".py")}
    pending = {
        (path, definition.name)
        for path in changed
        if path.endswith(".py")
        for definition in _definitions(path, old.get(path, "")) ^ _definitions(path, new.get(path, ""))
    }
    if any(path.startswith(PRODUCT) for path in changed):
        pending.update(_inspectors(sources))
    followed = set()
    while pending:
        followed.add(each := pending.pop())
        origin, name = each
        for path, text in sources.items():
            if path == origin or _uses(path, text, origin, name):
                yield path
                users = (user for user in _definitions(path, text) if not user.is_probed and _has_word(user.text, name))
                pending |= {(path, user.name) for user in users} - followed


def _inspectors(sources: Files) -> Iterator[tuple[str, str]]:
    """Yield the definitions of tests that list the product's names, which neither runs nor mentions them."""
    for path, text in sources.items():
        if not path.startswith((*PRODUCT, *PLUGINS)) and LISTS_NAMES.search(text):
            yield from ((path, each.name) for each in _definitions(path, text) if LISTS_NAMES.search(each.text))


def _uses(path: str, text: str, origin: str, name: str) -> bool:
    if name not in text or (path.startswith(PRODUCT) and not origin.startswith(PRODUCT)):
        return False
    module = _module_name(origin)
    if name == module or f"{module} as " in text:
        return _has_word(text, name)
    return re.search(rf"\b{module}(\.| import ([\w ,]*|\([^)]*)\b){name}\b", text) is not None


def _has_word(text: str, word: str) -> bool:
    return re.search(rf"\b{word}\b", text) is not None


def _module_name(path: str) -> str:
    file = PurePosixPath(path)
    return re.escape(file.parent.name if file.stem in ("__init__", "__main__") else file.stem)


@cache
def _definitions(path: str, text: str) -> frozenset[Definition]:
    # Python does not use byte code for a script, so its probes would not run.
    has_probes = path.startswith(PRODUCT) and "__main__" not in text
    return frozenset(_describe(ast.parse(text).body, _module_name(path), has_probes))


def _describe(statements: list[ast.stmt], module: str, has_probes: bool) -> Iterator[Definition]:
    for node in statements:
        match node:
            case ast.Expr(ast.Constant()):
                continue
            case ast.If(ast.Name("TYPE_CHECKING")):
                yield from _describe(node.body + node.orelse, module, has_probes)
            case ast.Import() | ast.ImportFrom():
                for alias in node.names:
                    yield Definition(alias.asname or alias.name, f"{getattr(node, 'module', '')} {alias.name}")
            case ast.FunctionDef() | ast.AsyncFunctionDef() if has_probes:
                # The command line takes its options and its help from signatures and docstrings.
                node.body = [ast.Expr(ast.Constant(ast.get_docstring(node)))]
                yield Definition(node.name, ast.unparse(node), is_probed=True)
            case ast.ClassDef() if has_probes:
                node.body = [member for member in node.body if not _is_plain_method(member)]
                yield Definition(node.name, ast.unparse(node))
            case ast.FunctionDef(name) | ast.AsyncFunctionDef(name) | ast.ClassDef(name):
                yield Definition(name, ast.unparse(node))
            case ast.Assign([ast.Name(name)]) | ast.AnnAssign(ast.Name(name)):
                yield Definition(name, ast.unparse(node))
            case _:
                yield Definition(module, ast.unparse(node))  # It affects whoever imports or starts the module.


def _is_plain_method(node: ast.stmt) -> bool:
    return isinstance(node, FUNCTIONS) and PLAIN_DECORATORS.issuperset(map(ast.unparse, node.decorator_list))
