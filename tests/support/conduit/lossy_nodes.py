"""Loss rates, sequence numbers and waits for nodes on a simulated network."""

from random import Random

import pytest

LOSSES = [pytest.param(loss, id=f"{loss:.0%}") for loss in (0.0, 0.01, 0.1, 0.3)]
JITTER = (0.0002, 0.004)
"""A range of delays that reorders datagrams."""


def connect_all(net, *nodes):
    net.run_until(lambda: all(len(node.peers) == len(nodes) - 1 for node in nodes))


def wait_for_subscribers(net, source, rid, count=1):
    """Wait until the subscriptions of `count` peers are known."""
    net.run_until(lambda: len(source.node.declarations.subscribers(rid)) == count)


class NearWrapRandom(Random):
    """Makes sequence numbers start just before the wraparound."""

    def getrandbits(self, bits: int) -> int:
        return (1 << bits) - 50
