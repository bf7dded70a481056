"""The values that skip Typer's conversion."""

from pathlib import Path
from typing import Annotated

import pytest
import typer
from typer.testing import CliRunner

from forebay.cli.durations import duration_option
from forebay.cli.fast_start import skip_needless_conversions
from forebay.cli.options import Output


def run(*words):
    skip_needless_conversions()
    application, seen = typer.Typer(), []

    @application.command()
    def command(
        name: Annotated[str, typer.Option(pattern="^[a-z]*$")] = "",
        loud: Annotated[str, typer.Option(parser=str.upper)] = "a",
        count: Annotated[int, typer.Option(min=1)] = 1,
        wait: Annotated[float, duration_option("--wait", "")] = 2,
        output: Output = Output.TABLE,
        file: list[Path] | None = None,
    ):
        seen.extend((name, loud, count, repr(wait), output, file))

    return CliRunner().invoke(application, words).exit_code, seen


def test_defaults_have_their_declared_types():
    assert run() == (0, ["", "A", 1, "2.0", Output.TABLE, None])


def test_given_values_are_converted():
    words = "--name=x", "--loud=b", "--count=3", "--wait=1m", "--output=json", "--file=f"
    assert run(*words) == (0, ["x", "B", 3, "60.0", Output.JSON, [Path("f")]])


@pytest.mark.parametrize("word", ["--name=X", "--count=0", "--wait=soon", "--output=xml"])
def test_invalid_value_is_refused(word):
    assert run(word) == (2, [])
