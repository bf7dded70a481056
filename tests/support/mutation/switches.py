"""Compiles all mutants into the product, each behind a switch, in a directory of byte code outside the source.

Every process with that `PYTHONPYCACHEPREFIX` loads the byte code. The switches are the bytes of a shared file, so they
also turn a mutant on in the servers and subprocesses of a test, and show which mutants' code these have run.
"""

import ast
import marshal
import sys
from collections.abc import Sequence
from importlib.util import MAGIC_NUMBER
from pathlib import Path

from support.mutation.mutants import PRODUCT, Mutant

VARIABLE = "FOREBAY_MUTANT_SWITCHES"
"""Names the shared file."""
OFF, REACHED, ON = range(3)
UNCHECKED_HEADER = MAGIC_NUMBER + b"\1\0\0\0" + bytes(8)
"""Makes Python load the byte code without comparing it with the source (PEP 552)."""
OPEN_SWITCHES = f"""
import builtins, collections, mmap, os
try:
    with open(os.environ["{VARIABLE}"], "r+b") as file:
        builtins._switches_ = mmap.mmap(file.fileno(), 0)
except KeyError, OSError:  # for example in a process of another user
    builtins._switches_ = collections.defaultdict(int)

def is_on(number):
    if _switches_[number] == {ON}:
        return True
    _switches_[number] = {REACHED}
    return False

builtins._is_on_ = is_on
"""
PRELUDE = f"hasattr(__import__('builtins'), '_is_on_') or exec({OPEN_SWITCHES!r}, {{}})"


class SwitchInserter(ast.NodeTransformer):
    def __init__(self, mutants: Sequence[Mutant]) -> None:
        self._mutants = {mutant.node: (number, mutant.replacement) for number, mutant in enumerate(mutants)}

    def visit(self, node: ast.AST) -> ast.AST:
        self.generic_visit(node)
        if node not in self._mutants:
            return node
        number, replacement = self._mutants[node]
        if isinstance(node, ast.stmt):
            (switch,) = ast.parse(f"if _is_on_({number}): {replacement}").body
        else:
            switch = ast.parse(f"{replacement} if _is_on_({number}) else None", mode="eval").body
        for each in ast.walk(switch):
            ast.copy_location(each, node)
        switch.orelse = [node] if isinstance(node, ast.stmt) else node
        return switch


def compile_mutants(mutants: Sequence[Mutant], prefix: Path) -> None:
    """Replace the mutants of an earlier run. A mutant's position in the sequence is the number of its switch."""
    root = Path.cwd()
    mirror = prefix / root.relative_to(root.anchor)
    for file in [file for directory in PRODUCT for file in (mirror / directory).rglob("*.pyc")]:
        if file.read_bytes().startswith(UNCHECKED_HEADER):
            file.unlink()
    inserter = SwitchInserter(mutants)
    for path, module in {mutant.path: mutant.module for mutant in mutants}.items():
        inserter.visit(module)
        futures = sum(getattr(each, "module", None) == "__future__" for each in module.body)
        module.body.insert(futures + (ast.get_docstring(module) is not None), ast.parse(PRELUDE).body[0])
        target = (mirror / path).with_suffix(f".{sys.implementation.cache_tag}.pyc")
        target.parent.mkdir(parents=True, exist_ok=True)
        target.write_bytes(UNCHECKED_HEADER + marshal.dumps(compile(module, root / path, "exec", dont_inherit=True)))
