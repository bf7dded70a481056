"""Commands of the kubectl plugin that need no cluster."""

import pytest

from forebay.cli.kubectl.main import app

pytestmark = pytest.mark.slow


@pytest.fixture
def plugin(capsys):
    """Return a function that runs a command and returns its exit status, stdout and stderr."""

    def run(*arguments):
        with pytest.raises(SystemExit) as caught:
            app([*arguments])
        printed = capsys.readouterr()
        return caught.value.code or 0, printed.out, printed.err

    return run


@pytest.mark.parametrize(
    "command",
    [
        "status",
        "peers",
        "top",
        "explain",
        "refusals",
        "dead-letters",
        "replay",
        "forwarders",
        "queue",
        "swarms",
        "threads",
        "alarms",
        "clients",
        "access",
        "purges",
        "backup",
        "restore",
        "detached list",
        "detached reattach",
        "detached purge",
    ],
)
def test_every_plugin_command_has_help_with_an_example(plugin, command):
    status, out, _ = plugin(*command.split(), "--help")
    assert status == 0
    assert f"Usage: kubectl forebay {command}" in out
    assert f"Example: kubectl forebay {command}" in out
    assert "--namespace" in out


def test_plugin_reports_that_kubectl_is_not_on_the_path(plugin, monkeypatch, tmp_path):
    monkeypatch.delenv("KUBECTL", raising=False)
    monkeypatch.setenv("PATH", str(tmp_path))
    status, _, err = plugin("status")
    assert status == 1
    assert err.startswith("Error: kubectl not found on PATH\n")


def test_missing_kubeconfig_exits_with_the_unreachable_status(plugin, monkeypatch, tmp_path):
    fake_kubectl = tmp_path / "kubectl"
    fake_kubectl.write_text("#!/bin/sh\necho 'error: stat /nope: no such file or directory' >&2\nexit 1\n")
    fake_kubectl.chmod(0o755)
    monkeypatch.setenv("KUBECTL", str(fake_kubectl))
    status, _, err = plugin("status", "--kubeconfig", "/nope")
    assert status == 3
    assert "stat /nope" in err
    assert "--kubeconfig" in err
