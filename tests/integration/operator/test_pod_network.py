"""The addresses of the tests' pods never lead off the machine. These tests send no packets."""

import os
import subprocess
import sys

import pytest

from support.common.environment import CHECKOUT
from support.common.prerequisites import missing
from support.kube.pod_network import missing_network_prerequisites

pytestmark = pytest.mark.slow
PROGRAM = """
import subprocess, sys
from support.kube.pod_network import PodNetwork, batch, remove_old

batch("link add uplink type bridge", "link set uplink up", "route add default dev uplink")
network = PodNetwork(int(sys.argv[1]))
network.close()
remove_old()
subprocess.run(["ip", "route", "get", network.address()], stderr=sys.stdout)
"""
NO_PROCESS = 2**22 + 1


def route_after_the_bridge(caller):
    if reason := missing_network_prerequisites():
        missing(reason)
    command = ["unshare", "--net", sys.executable, "-c", PROGRAM, str(caller)]
    return subprocess.check_output(command, cwd=CHECKOUT / "tests", text=True)


def test_pod_address_is_unreachable_while_its_caller_runs():
    assert "No route to host" in route_after_the_bridge(os.getpid())


def test_route_of_an_ended_run_is_removed():
    assert "dev uplink" in route_after_the_bridge(NO_PROCESS)
