"""What a service's handle reports as delivered, for a publisher on a simulated network."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from forebay.conduit.spilling.publisher_spill_queue import PublisherHandle
from support.conduit.simulated_network import SimNet, numbered
from support.conduit.wan import RID, start, subscribe


@pytest.mark.parametrize(("durable", "delivered"), [(False, 3), (True, 0)])
def test_plain_subscriber_does_not_confirm_samples_that_must_be_stored(durable, delivered):
    net = SimNet()
    hub = start(net, "hub")
    display = start(net, "display", "hub")
    subscribe(net, hub, display)
    number = hub.publish(RID)
    handle = PublisherHandle(SimpleNamespace(core=hub.node), number, Mock())

    hub.write(number, *numbered(3))
    if durable:
        handle.require_storage(0, 3)
    net.run(1.0)

    assert display.received[RID] == numbered(3)
    assert handle.taken_from(0) == delivered
