"""Commands start without parsing the models' docstrings, and other programs keep the descriptions."""

import subprocess
import sys

import pytest

pytestmark = pytest.mark.slow

PROGRAM = """
import contextlib
from {module} import app
with contextlib.suppress(SystemExit):
    {call}
from forebay.api.v1alpha1 import MqttSettings
print(any(field.description for field in MqttSettings.model_fields.values()))
"""


@pytest.mark.parametrize(
    ("module", "call", "arguments", "has_descriptions"),
    [
        pytest.param("forebay.cli.main", "app()", "up -f missing.yaml", False, id="forebay"),
        pytest.param("forebay.cli.kubectl.main", "app()", "--version", False, id="plugin"),
        pytest.param("forebay_operator.main", "app()", "--settings missing.yaml", False, id="operator"),
        pytest.param("forebay.cli.main", "app(['validate', '-f', 'missing.yaml'])", "", True, id="program"),
    ],
)
def test_only_a_commands_own_process_omits_descriptions(tmp_path, module, call, arguments, has_descriptions):
    command = [sys.executable, "-c", PROGRAM.format(module=module, call=call), *arguments.split()]
    assert subprocess.check_output(command, cwd=tmp_path, text=True).split()[-1] == str(has_descriptions)
