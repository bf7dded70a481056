"""The shell of these tests."""

import pytest

from package.shell import Shell


def test_a_command_that_hangs_fails_with_its_output(tmp_path):
    with pytest.raises(AssertionError, match=r"still running after 3 s: .*\n\s*42\n"):
        Shell(tmp_path)("expr 6 '*' 7; sleep 600; true", timeout=3)


@pytest.mark.parametrize(
    "line",
    [
        '{"level": "warning", "event": "slow"}',
        "12:00:00 [warning  ] slow",
        "x.py:1: DeprecationWarning: old",
        "E0101 12:00:00.000000   1 config.cc:137] Unknown experiment",
    ],
)
async def test_warning_at_start_fails_the_test(tmp_path, line):
    (tmp_path / "output").write_text(f"{line}\nready\n")
    with pytest.raises(AssertionError, match="warns at start"):
        async with Shell(tmp_path).serving("tail -f output", "ready"):
            pass
