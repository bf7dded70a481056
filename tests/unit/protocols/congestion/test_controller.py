"""The controller drives a minimal protocol over modeled links, on a virtual clock."""

import pytest

from support.common.link_model import duplex
from support.congestion.flows import DATAGRAM, Flow, Simulation

pytestmark = pytest.mark.slow

LINKS = [
    pytest.param(bandwidth, rtt, loss, marks=[pytest.mark.slow] if bandwidth > 256e3 else [])
    for bandwidth in (256e3, 2e6)
    for rtt in (0.05, 0.2, 0.6)
    for loss in (0.0, 0.05)
]


def rates(simulation, flows, seconds):
    """Run, and return the bits per second that each flow has delivered meanwhile."""
    before = [flow.delivered_bytes for flow in flows]
    simulation.run(seconds)
    return [(flow.delivered_bytes - start) * 8 / seconds for flow, start in zip(flows, before, strict=True)]


@pytest.mark.parametrize(("bandwidth", "rtt", "loss"), [*LINKS, pytest.param(10e6, 0.2, 0.05, marks=pytest.mark.slow)])
def test_one_flow_uses_the_link_and_retransmits_little(bandwidth, rtt, loss):
    simulation = Simulation()
    flow = Flow(simulation, *duplex(bandwidth, rtt, loss))
    assert rates(simulation, [flow], 20)[0] > 0.75 * bandwidth
    assert flow.sent_bytes < 1.25 * flow.offered * DATAGRAM


@pytest.mark.parametrize(("bandwidth", "rtt", "loss"), LINKS)
def test_flow_that_starts_later_gets_a_fair_share_of_the_bandwidth(bandwidth, rtt, loss):
    simulation, links = Simulation(), duplex(bandwidth, rtt, loss)
    flows = [Flow(simulation, *links), Flow(simulation, *links, start=3.0)]
    simulation.run(5 + 30 * rtt)
    shares = rates(simulation, flows, 20 if bandwidth > 256e3 else 100)
    assert max(shares) < 2 * min(shares)


def test_queueing_delay_stays_low_on_a_link_with_a_deep_buffer():
    simulation, links = Simulation(), duplex(1e6, 0.05, queue=10.0)
    Flow(simulation, *links)
    simulation.run(2)
    for _ in range(100):
        simulation.run(0.1)
        assert links[0].backlog(simulation.now) < 0.2


def test_a_shallow_buffer_causes_bounded_loss():
    simulation = Simulation()
    flow = Flow(simulation, *duplex(1e6, 0.2, queue=0.02))
    assert rates(simulation, [flow], 20)[0] > 0.6e6
    assert flow.sent_bytes < 1.3 * flow.delivered_bytes


@pytest.mark.parametrize("change", [{"delay": 0.3}, {"bandwidth": 256e3}, {"bandwidth": 2e6}], ids=str)
def test_a_flow_adapts_to_a_change_of_the_path(change):
    simulation, links = Simulation(), duplex(1e6, 0.05, 0.02)
    flow = Flow(simulation, *links)
    simulation.run(3)
    vars(links[0]).update(change)
    simulation.run(10)
    assert rates(simulation, [flow], 6)[0] > 0.7 * links[0].bandwidth


def test_a_flow_sends_little_in_an_outage_and_recovers_after_it():
    simulation, links = Simulation(), duplex(1e6, 0.2)
    flow = Flow(simulation, *links)
    links[0].outage(4, 20)
    simulation.run(5)
    before = flow.sent_bytes
    simulation.run(19)
    assert flow.sent_bytes - before < 15 * DATAGRAM
    simulation.run(4)
    assert rates(simulation, [flow], 5)[0] > 0.7e6


def test_congestion_window_does_not_grow_while_it_is_underused():
    simulation = Simulation()
    flow = Flow(simulation, *duplex(1e6, 0.05), supply=0)
    initial = flow.path.window
    for _ in range(100):
        flow.supply += 1
        flow.send()
        simulation.run(0.1)
    assert (flow.delivered, flow.path.window) == (100, initial)


def test_a_local_path_is_not_paced():
    simulation = Simulation()
    flow = Flow(simulation, *duplex(None, 0.0002), supply=2000)
    simulation.run(0.002)
    assert flow.delivered == 2000
