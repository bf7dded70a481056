"""The addresses of the tests' pods never lead off the machine. These tests send no packets."""

import subprocess
import sys

import pytest

from support.common.environment import TESTS
from support.common.prerequisites import missing
from support.kube.pod_network import missing_network_prerequisites

pytestmark = pytest.mark.slow


def run_in_new_namespace(program):
    if reason := missing_network_prerequisites():
        missing(reason)
    imports = "import os; from support.kube.pod_network import PodNetwork, batch, require_isolation"
    command = ["unshare", "--net", sys.executable, "-c", f"{imports}; {program}"]
    return subprocess.run(command, cwd=TESTS, capture_output=True, text=True, check=False)


def test_closed_network_leaves_no_route():
    result = run_in_new_namespace("PodNetwork().close(); os.system('ip route show table all')")
    assert (result.returncode, result.stdout, result.stderr) == (0, "", "")


def test_pods_are_refused_beside_a_default_route():
    uplink = 'batch("link add uplink type bridge", "link set uplink up", "route add default dev uplink")'
    assert "pods need an isolated network" in run_in_new_namespace(f"{uplink}; require_isolation()").stderr
