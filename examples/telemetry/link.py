"""A lossy link: relays UDP from port 7450 to the gateway on port 7448, and drops a tenth of the datagrams each way."""

import random
import select
import signal
import socket
import sys

LISTEN, GATEWAY, LOSS = ("127.0.0.1", 7450), ("127.0.0.1", 7448), 0.1


def bound(address: tuple[str, int]) -> socket.socket:
    opened = socket.socket(type=socket.SOCK_DGRAM)
    opened.bind(address)
    return opened


signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
front = bound(LISTEN)
# The gateway tells devices apart by their addresses, so each gets a socket of its own.
sockets, devices = {}, {}
while True:
    for ready in select.select([front, *devices], [], [])[0]:
        datagram, sender = ready.recvfrom(65536)
        if random.random() < LOSS:  # noqa: S311 no secret
            continue
        if ready is not front:
            front.sendto(datagram, devices[ready])
            continue
        if sender not in sockets:
            sockets[sender] = bound((LISTEN[0], 0))
            devices[sockets[sender]] = sender
        sockets[sender].sendto(datagram, GATEWAY)
