"""gRPC reads its environment variables only once, so a command sets them before it imports gRPC."""

import subprocess
import sys

import pytest


def output_of(code):
    return subprocess.check_output([sys.executable, "-c", f"import os, sys; {code}"], env={}, text=True).strip()


@pytest.mark.slow
def test_commands_have_not_imported_grpc_when_they_set_its_variables():
    assert output_of("import forebay.cli.kubectl.main; print('grpc' in sys.modules)") == "False"


@pytest.mark.slow
def test_importing_the_clients_leaves_the_environment_alone():
    imports = "from forebay.client import *; import forebay.client.router, forebay.client.conduitservice"
    assert output_of(f"before = dict(os.environ); {imports}; print(os.environ == before)") == "True"
