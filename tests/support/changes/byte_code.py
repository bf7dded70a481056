"""Replaces the product's byte code in a directory of its own, so that probes and mutants never edit the checkout.

Every process with this `PYTHONPYCACHEPREFIX` loads it. A probe sets a byte in a shared file, so the code that a forked
server or a subprocess runs counts for the test that is running.
"""

import ast
import marshal
import sys
from collections.abc import Mapping
from importlib.util import MAGIC_NUMBER, source_hash
from pathlib import Path

from support.changes.definitions import FUNCTIONS

PREFIX_VARIABLE = "PYTHONPYCACHEPREFIX"
RUN_VARIABLE = "FOREBAY_PROBE_RUN"
"""Names the directory of one run of pytest."""
MAX_PROBES = 1 << 18
ANY_FUNCTION = 0
"""In place of a line: the probe that begins each function of a file."""
UNCHECKED = b"\1\0\0\0"
"""Makes Python load the byte code without comparing it with the source (PEP 552)."""
PRELUDE = f"""
def _open_hits_():
    import builtins, mmap, os
    if not hasattr(builtins, "_hits_"):
        try:
            name = "hits" + os.environ.get("PYTEST_XDIST_WORKER", "")
            with open(os.path.join(os.environ["{RUN_VARIABLE}"], name), "a+b") as file:
                file.truncate({MAX_PROBES})
                builtins._hits_ = mmap.mmap(file.fileno(), 0)
        except (KeyError, OSError):  # for example in a process of another user
            builtins._hits_ = bytearray({MAX_PROBES})
_open_hits_()
del _open_hits_
"""


def write(prefix: Path, file: Path, text: str, probes: Mapping[int, int]) -> None:
    """Compile `text` as the code of `file`, unless that is done. `probes` gives the number of each line's probe."""
    target = prefix / file.parent.relative_to(file.anchor) / f"{file.stem}.{sys.implementation.cache_tag}.pyc"
    header = MAGIC_NUMBER + UNCHECKED + source_hash(f"{PRELUDE}{sorted(probes.items())}{text}".encode())
    if target.exists() and target.read_bytes().startswith(header):
        return
    target.parent.mkdir(parents=True, exist_ok=True)
    target.unlink(missing_ok=True)
    try:
        code = compile(_with_probes(ast.parse(text), probes), str(file), "exec", dont_inherit=True)
    except SyntaxError:
        return  # The tests that import the file report it.
    partial = target.with_suffix(".partial")
    partial.write_bytes(header + marshal.dumps(code))
    partial.replace(target)


def _with_probes(tree: ast.Module, probes: Mapping[int, int]) -> ast.Module:
    if not probes:
        return tree
    for node in list(ast.walk(tree)):
        for field in ("body", "orelse", "finalbody"):
            if isinstance(statements := getattr(node, field, None), list):
                setattr(node, field, [new for old in statements for new in _preceded_by_probe(old, probes)])
        if isinstance(node, FUNCTIONS):
            node.body.insert(_start_of(node), _probe(probes[ANY_FUNCTION], node))
    tree.body[_start_of(tree) : _start_of(tree)] = ast.parse(PRELUDE).body
    return tree


def _preceded_by_probe(statement: ast.stmt, probes: Mapping[int, int]) -> list[ast.stmt]:
    number = probes.get(statement.lineno)
    return [statement] if number is None else [_probe(number, statement), statement]


def _probe(number: int, place: ast.stmt) -> ast.stmt:
    target = ast.Subscript(ast.Name("_hits_", ast.Load()), ast.Constant(number), ast.Store())
    return ast.fix_missing_locations(ast.copy_location(ast.Assign([target], ast.Constant(1)), place))


def _start_of(node: ast.Module | ast.FunctionDef | ast.AsyncFunctionDef) -> int:
    """Return the position after the statements that must come first."""
    futures = sum(getattr(each, "module", None) == "__future__" for each in node.body)
    return futures + (ast.get_docstring(node) is not None)
