import os
import subprocess
import sys

import pytest
from typer.testing import CliRunner

from forebay_operator.errors import SettingsFileError
from forebay_operator.main import app, own_namespace


def test_operator_help_mentions_kubeconfig_and_the_settings_option():
    text = CliRunner().invoke(app, ["--help"]).output
    assert "KUBECONFIG" in text
    assert "--settings" in text


def test_invalid_settings_file_exits_with_an_error_naming_the_field(tmp_path, monkeypatch):
    monkeypatch.setenv("POD_NAMESPACE", "system")
    (tmp_path / "settings.yaml").write_text("images: {}")
    result = CliRunner().invoke(app, ["--settings", str(tmp_path / "settings.yaml")])
    assert result.exit_code == 1
    assert "images: is an unknown field" in result.output


def test_operator_requires_the_pod_namespace_variable(monkeypatch):
    monkeypatch.delenv("POD_NAMESPACE", raising=False)
    with pytest.raises(SettingsFileError, match="POD_NAMESPACE"):
        own_namespace()


@pytest.mark.slow
def test_operator_disables_native_grpc_logging():
    code = "import os, forebay_operator.main; print(os.environ['GRPC_VERBOSITY'])"
    # Use a subprocess, because this process may have imported other Forebay programs.
    environment = {name: value for name, value in os.environ.items() if name != "GRPC_VERBOSITY"}
    printed = subprocess.check_output([sys.executable, "-c", code], env=environment, text=True)
    assert printed.strip() == "NONE"
