"""Pods in a cluster with only one address family. As there, the loopback interface always has 127.0.0.1."""

import subprocess
import sys

import pytest

from support.common.environment import CHECKOUT
from support.common.prerequisites import missing
from support.kube.pod_network import missing_network_prerequisites

pytestmark = pytest.mark.slow

SETUP = {
    "192.0.2.5": "echo 1 > /proc/sys/net/ipv6/conf/all/disable_ipv6; ip address add 192.0.2.5 dev lo",
    "2001:db8::5": "ip address add 2001:db8::5 dev lo nodad",
}


@pytest.mark.parametrize("address", SETUP, ids=["IPv4", "IPv6"])
def test_services_and_the_operator_listen_on_the_pods_address(address, tmp_path):
    if reason := missing_network_prerequisites():
        missing(reason)
    isolated = "unshare", "--net", "--uts", "sh", "-ec", f'ip link set lo up; {SETUP[address]}; exec "$@"', "sh"
    command = [*isolated, sys.executable, "-m", "integration.cli.single_stack", address, tmp_path]
    done = subprocess.run(command, cwd=CHECKOUT / "tests", capture_output=True, text=True, check=False, timeout=600)
    assert done.returncode == 0, done.stderr
