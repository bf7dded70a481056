"""The mistakes that `make mutate` makes, and their switches."""

import pytest

from support.mutation.mutants import mutants_of
from support.mutation.switches import SwitchInserter

NESTED = """
def admit(size, log):
    log.append(size)
    return size < 10 and log != []
"""


@pytest.mark.parametrize(
    ("code", "expected"),
    [
        ("await file.sync()", ["`await file.sync()` -> `pass`"]),
        ("while is_full: x = 1", ["`is_full` -> `False`"]),
        ("return 1 if a < b else 0", ["`a < b` -> `False`", "`a < b` -> `(a <= b)`"]),
        ("return a and b", ["`a and b` -> `(b)`", "`a and b` -> `(a)`"]),
        ("if x := a: return x", []),
        ("self._log.warning(a == b)", []),
        ("raise Error(a or b)", []),
    ],
)
def test_mutants_of_a_statement(code, expected):
    assert [mutant.change for mutant in mutants_of("a.py", f"async def f():\n    {code}\n")] == expected


def test_code_outside_functions_has_no_mutants():
    assert list(mutants_of("a.py", "if a == b:\n    register()\n")) == []


def test_switch_turns_on_only_its_own_mutant():
    call, _, conjunction, comparison, _ = mutants_of("a.py", NESTED)
    code = compile(SwitchInserter([call, conjunction, comparison]).visit(call.module), "a.py", "exec")

    def outcome(mutant):
        names = {"_is_on_": lambda number: number == mutant}
        exec(code, names)  # noqa: S102
        return names["admit"](10, log := []), log

    assert outcome(None) == (False, [10])
    assert outcome(0) == (False, [])
    assert outcome(2) == (True, [10])
