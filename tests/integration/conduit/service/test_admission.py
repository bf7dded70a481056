"""Whom a node without `authentication` admits outside Kubernetes."""

import time

from forebay.protocols.conduit.session.identity import PEER_ID
from forebay.protocols.conduit.wire.encoder import encode
from forebay.protocols.conduit.wire.locators import Locator
from support.common.eventually import eventually

REMOTE = [("192.0.2.7", 7448), ("::ffff:192.0.2.7", 7448, 0, 0), Locator("tcp", "2001:db8::7", 7448)]
LOCAL = [("127.0.0.2", 7448), ("::ffff:127.0.0.1", 7448, 0, 0), Locator("tcp", "::1", 7448)]


def answers_scout(node, source):
    """Hand the node a SCOUT as if its socket had received it, because the tests have only loopback."""
    core = node.service.node.runtime.core
    encode(scout := bytearray(), core.sessions.scout_message()._replace(properties=((PEER_ID, b"other"),)))
    return any(core.datagram_receiver.receive([(bytes(scout), source)], time.monotonic()))


async def test_node_answers_only_loopback_and_reports_other_peers(make_node):
    press = make_node()
    await press.start()
    assert all(answers_scout(press, source) for source in LOCAL)
    assert not any(answers_scout(press, source) for source in REMOTE)
    [degradation] = await eventually(press.service.degradations)
    assert degradation.reason == "PeersRefused"
    assert degradation.message == (
        "peer at tcp/[2001:db8::7]:7448: a datagram was refused: its sender is not on loopback; "
        "set spec.authentication, or set spec.allowAnonymous to true to admit anyone"
    )


async def test_node_that_allows_anonymous_peers_answers_any_address(make_node):
    press = make_node(allowAnonymous=True)
    await press.start()
    assert all(answers_scout(press, source) for source in REMOTE)
