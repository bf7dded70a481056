"""The exit of a primary that has been replaced."""

import socket
import subprocess
import sys

import pytest

pytestmark = pytest.mark.slow

PROGRAM = """
import sys
from forebay.runtime.grpc.connections import disconnect_sockets

disconnect_sockets()
sys.stdin.read()
"""


def test_disconnect_sockets_closes_connections_while_the_process_still_runs():
    ours, theirs = socket.socketpair()
    command = [sys.executable, "-c", PROGRAM]
    with ours, theirs, subprocess.Popen(command, stdin=subprocess.PIPE, pass_fds=[theirs.fileno()]) as process:
        ours.settimeout(60)
        assert ours.recv(1) == b""
        assert process.poll() is None
