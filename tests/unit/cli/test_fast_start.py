"""The values that skip Typer's conversion."""

from pathlib import Path
from typing import Annotated

import pytest
import typer
from typer._coercion import build_runtime_param
from typer.models import ParameterInfo
from typer.testing import CliRunner

from forebay.cli.durations import duration_option
from forebay.cli.fast_start import _is_final, skip_needless_conversions
from forebay.cli.kubectl.main import app as plugin
from forebay.cli.main import app
from forebay.cli.options import Output

REVIEWED_SETTINGS = """
    allow_dash atomic autocompletion callback case_sensitive clamp default default_factory deprecated dir_okay encoding
    envvar errors exists expose_value file_okay formats gt help hidden is_eager lazy lt max max_length metavar min
    min_length mode param_decls parser path_type pattern readable resolve_path rich_help_panel shell_complete
    show_choices show_default show_envvar writable
"""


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


def test_typer_has_no_new_setting_that_could_check_a_skipped_value():
    assert set(vars(ParameterInfo())) == set(REVIEWED_SETTINGS.split())


def test_values_are_still_checked_if_typer_describes_parameters_differently(monkeypatch):
    monkeypatch.setattr("forebay.cli.fast_start._is_final", lambda _, param: param.renamed)
    assert run("--count=3") == (0, ["", "A", 3, "2.0", Output.TABLE, None])
    assert run("--name=X") == (2, [])


def parameters(command):
    yield from command.params
    for inner in getattr(command, "commands", {}).values():
        yield from parameters(inner)


@pytest.mark.slow
@pytest.mark.parametrize("application", [app, plugin], ids=["forebay", "kubectl-forebay"])
def test_typer_would_leave_every_skipped_value_unchanged(application):
    command = typer.main.get_command(application)
    context, skipped = typer.Context(command), 0
    for param in parameters(command):
        texts = ["", " Odd\n", "-1", "x" * 5000]
        values = [param.default, *([texts] if param.multiple or param.nargs == -1 else texts)]
        if final := [value for value in values if value is not None and _is_final(value, param)]:
            original = build_runtime_param(param.type_descriptor)
            assert repr([original.coerce(value, param=param, ctx=context) for value in final]) == repr(final), (
                param.name
            )
            skipped += 1
    assert skipped > 100
