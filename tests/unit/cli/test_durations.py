"""Every command spells durations and counts in the same way."""

import pytest
from typer.main import get_command
from typer.testing import CliRunner

from forebay.cli.durations import parse_seconds
from forebay.cli.kubectl.main import app as plugin
from forebay.cli.main import app

pytestmark = pytest.mark.slow


def options(command):
    for inner in getattr(command, "commands", {}).values():
        yield from options(inner)
    yield from (each for each in command.params if each.param_type_name == "option")


@pytest.fixture(scope="module")
def all_options():
    return [*options(get_command(app)), *options(get_command(plugin))]


@pytest.mark.parametrize(("text", "seconds"), [("30", 30), ("0.5", 0.5), ("0.5s", 0.5), ("250ms", 0.25), ("1m30s", 90)])
def test_a_duration_has_units_or_is_in_seconds(text, seconds):
    assert parse_seconds(text) == seconds


@pytest.mark.parametrize("text", ["", "soon", "-1", "nan", "5 minutes"])
def test_an_invalid_duration_is_refused(text):
    with pytest.raises(ValueError, match="is not a duration"):
        parse_seconds(text)


def test_no_option_takes_only_seconds(all_options):
    assert not [each.opts for each in all_options if "SECONDS" in (each.metavar or "")]


@pytest.mark.parametrize(
    ("value", "message"), [("2h", "2h is out of range; use 0.1s to 3600s"), ("soon", "'soon' is not a duration")]
)
def test_an_invalid_duration_option_names_the_remedy(value, message):
    result = CliRunner().invoke(app, ["top", "--interval", value], env={"COLUMNS": "200"})
    assert result.exit_code == 2
    assert message in result.output


def test_too_long_a_delay_is_refused_once_and_in_the_units_of_the_option():
    words = ["store", "publish", "jobs", "--body", "x", "--delay", "3700d", "-o", "json"]
    result = CliRunner().invoke(app, words, env={"COLUMNS": "200"})
    assert result.exit_code == 2
    assert result.output.count("3700d is out of range; use 0s to 3650d") == 1
