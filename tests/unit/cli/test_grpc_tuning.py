"""gRPC reads GRPC_EXPERIMENTS once, when it is imported."""

import os
import subprocess
import sys

import pytest

from forebay.cli import grpc_tuning


@pytest.mark.parametrize(
    ("version", "before", "after"),
    [("1.85.3", None, "-event_engine_client,-event_engine_listener"), ("1.86.0", None, None), ("1.85.3", "", "")],
)
def test_grpc_experiments_are_set_for_known_releases_unless_already_set(monkeypatch, version, before, after):
    with monkeypatch.context() as patch:
        patch.setattr(os, "environ", {} if before is None else {"GRPC_EXPERIMENTS": before})
        patch.setattr(grpc_tuning, "version", lambda _: version)
        grpc_tuning.tune_grpc()
        assert os.environ.get("GRPC_EXPERIMENTS") == after


def output_of(code):
    return subprocess.check_output([sys.executable, "-c", f"import os, sys; {code}"], env={}, text=True).strip()


@pytest.mark.slow
def test_commands_have_not_imported_grpc_when_they_tune_it():
    assert output_of("import forebay.cli.kubectl.main; print('grpc' in sys.modules)") == "False"


@pytest.mark.slow
def test_importing_the_clients_leaves_the_environment_alone():
    imports = "from forebay.client import *; import forebay.client.router, forebay.client.conduitservice"
    assert output_of(f"before = dict(os.environ); {imports}; print(os.environ == before)") == "True"
