"""gRPC reads its environment variables only once, so a command sets them before it imports gRPC."""

import subprocess
import sys

import pytest

from support.common.environment import CHECKOUT

COUNT_THREADS_AFTER_FORK = """
import grpc
import psutil

channel = grpc.insecure_channel("127.0.0.1:9")
if os.fork() == 0:
    print(psutil.Process().num_threads(), flush=True)
    os._exit(0)
os.wait()
"""


def output_of(code):
    return subprocess.check_output([sys.executable, "-c", f"import os, sys; {code}"], env={}, text=True).strip()


@pytest.mark.slow
def test_commands_have_not_imported_grpc_when_they_set_its_variables():
    assert output_of("import forebay.cli.kubectl.main; print('grpc' in sys.modules)") == "False"


@pytest.mark.slow
def test_importing_the_clients_leaves_the_environment_alone():
    imports = "from forebay.client import *; import forebay.client.router, forebay.client.conduitservice"
    assert output_of(f"before = dict(os.environ); {imports}; print(os.environ == before)") == "True"


@pytest.mark.slow
def test_grpc_starts_no_threads_in_a_fork_of_the_demo():
    """They could crash the child in which PySpark starts Java."""
    demo = str(CHECKOUT / "examples/pipeline/demo.py")
    assert output_of(f"import runpy; runpy.run_path({demo!r}){COUNT_THREADS_AFTER_FORK}") == "1"
