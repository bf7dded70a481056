"""A burst after light traffic, whose round trips say nothing about full datagrams on a slow link."""

import pytest

from forebay.protocols.conduit.wire.extras import NO_EXTRAS
from support.conduit.simulated_network import SimNet, numbered
from support.conduit.wan import RID, pair


@pytest.mark.slow
@pytest.mark.parametrize(
    ("bandwidth", "rtt", "queue", "options"),
    [
        (32e3, 0.02, 0.2, {}),
        (32e3, 0.02, 5.0, {}),
        (64e3, 0.02, 1.0, {}),
        (256e3, 0.001, 0.2, {}),
        pytest.param(64e3, 0.02, 1.0, {"session": {"extras": NO_EXTRAS}}, id="cumulative acknowledgements"),
    ],
)
def test_burst_on_a_slow_link_sends_at_most_twice_its_payload_size(bandwidth, rtt, queue, options):
    net, burst = SimNet(), numbered(200, 200)
    link = net.connect("device", "hub", bandwidth=bandwidth, rtt=rtt, queue=queue)
    device, hub = pair(net, **options)
    publisher = device.publish(RID)
    for _ in range(20):
        device.write(publisher, b"light")
        net.run(0.2)
    before = link.offered_bytes
    device.write(publisher, *burst)
    seconds = net.run_until(lambda: hub.received[RID][20:] == burst)
    assert link.offered_bytes - before <= 2 * 40_000
    assert 40_000 * 8 / seconds >= 0.5 * bandwidth
