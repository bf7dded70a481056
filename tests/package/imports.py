"""Finds the libraries that Forebay imports and an installation lacks, including lazy ones."""

import ast
import sys
from collections.abc import Iterator

from package.shell import Shell
from support.common.environment import CHECKOUT

PROGRAM = """\
for statement in {statements!r}:
    try:
        exec(statement, {{}})
    except ModuleNotFoundError as error:
        print(error.name)
"""


def _statements(node: ast.AST) -> Iterator[str]:
    if isinstance(node, ast.Import | ast.ImportFrom):
        statement = ast.unparse(node).removeprefix("lazy ")
        package = statement.split()[1].partition(".")[0]
        if package not in sys.stdlib_module_names and not package.startswith("forebay"):
            yield statement
    elif not (isinstance(node, ast.If) and ast.unparse(node.test) == "TYPE_CHECKING"):
        for child in ast.iter_child_nodes(node):
            if not isinstance(child, ast.expr):
                yield from _statements(child)


def missing_libraries(shell: Shell, directory: str) -> set[str]:
    """Run the imports of a source directory. A name that a library has removed or deprecated fails the test."""
    files = (CHECKOUT / directory).rglob("*.py")
    statements = sorted({each for file in files for each in _statements(ast.parse(file.read_text()))})
    (shell.directory / "imports.py").write_text(PROGRAM.format(statements=statements))
    return set(shell("python imports.py").stdout.split())
