"""The help pages, and the product's description."""

import re
import tomllib

import pytest
from typer.testing import CliRunner

from forebay.cli.kubectl.main import app as plugin
from forebay.cli.main import app
from forebay_operator.main import app as operator
from support.common.environment import CHECKOUT


@pytest.mark.slow
@pytest.mark.parametrize(
    ("program", "words"),
    [(app, ""), (app, "store"), (app, "import"), (plugin, ""), (plugin, "store"), (operator, "")],
)
def test_help_has_no_python_types_and_no_ungrouped_commands(program, words):
    result = CliRunner().invoke(program, [*words.split(), "--help"], env={"COLUMNS": "200"})
    assert result.exit_code == 0
    assert not re.findall(r"<\w\S*>|\{[A-Z]|─ Commands ─", result.output)


@pytest.mark.parametrize("file", ["README.md", "charts/forebay/Chart.yaml", "services/forebay/cli/main.py"])
def test_description_is_that_of_the_package(file):
    description = tomllib.loads((CHECKOUT / "pyproject.toml").read_text())["project"]["description"]
    assert description.lower() in (CHECKOUT / file).read_text().lower()
