"""The mistakes that `make mutate` makes."""

import pytest

from support.changes.mutants import mutants_of

FUNCTION = "async def f():\n    {}\n"


@pytest.mark.parametrize(
    ("code", "expected"),
    [
        ("await file.sync()", ["pass"]),
        ("while is_full: x = 1", ["while False: x = 1"]),
        ("return 'é' if a < b else 0", ["return 'é' if False else 0", "return 'é' if (a <= b) else 0"]),
        ("return a and b and c", ["return (b and c)", "return (a and c)", "return (a and b)"]),
        ("if x := a: return x", []),
        ("self._log.warning(a == b)", []),
        ("raise Error(a or b)", []),
    ],
)
def test_mutants_of_a_statement(code, expected):
    text = FUNCTION.format(code)
    assert [mutant.apply(text) for mutant in mutants_of(text)] == [FUNCTION.format(each) for each in expected]


def test_code_outside_functions_has_no_mutants():
    assert list(mutants_of("if a == b:\n    register()\n")) == []
