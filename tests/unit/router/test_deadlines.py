"""The timeout of a request shrinks wherever the request waits."""

from forebay.protocols.router.outbox import Outbox, OutboxSettings
from unit.router.switches import attach, make_switch, parcel


def test_requests_with_different_deadlines_get_different_parcels():
    outbox = Outbox("a@x", "b@x", 1, OutboxSettings())
    for deadline in (10.0, 10.03125, 20.0, 0.0, 5.0):
        outbox.put("m", b"", None, 4, 0, 1, deadline)
    parcels = iter(lambda: outbox.take(9.0), None)
    assert [(each.count, each.timeout_ms) for each in parcels] == [(2, 1032), (1, 11_000), (1, 0), (1, -4000)]


def test_router_subtracts_queueing_time_from_request_timeouts():
    switch = make_switch()
    output_queue, parcels = attach(switch, "b"), [parcel() for _ in range(3)]
    parcels[0].timeout_ms, parcels[1].timeout_ms = 5000, 2000
    switch.parcels(parcels, None)
    output_queue.monotonic = lambda: switch.clock.monotonic() + 2
    assert [(each.timeout_ms, each.queued_ms) for each in output_queue.take().parcels] == [(3000, 0), (-1, 0), (0, 0)]
