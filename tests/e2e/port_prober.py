"""Runs in a pod, and tries to reach ports of the test's other pods. Each argument is PROTOCOL/IP/PORT."""

import socket
import sys
from contextlib import suppress

for target in sys.argv[1:]:
    protocol, ip, port = target.split("/")
    with socket.socket(type=socket.SOCK_STREAM if protocol == "tcp" else socket.SOCK_DGRAM) as client:
        client.settimeout(0.5)
        with suppress(ConnectionError, TimeoutError):
            client.connect((ip, int(port)))
            client.send(b"hello")
