"""A fake of the senders of an earlier release."""

from forebay.protocols.router.endpoint.balancer import Balancer
from forebay.protocols.router.outbox import Outbox


def without_new_fields(monkeypatch):
    """Let senders behave as those of release 0.9.0."""
    take = Outbox.take

    def take_as_released(outbox, time):
        if parcel := take(outbox, time):
            for field in "partial_receipts", "member", "settled_from":
                parcel.ClearField(field)
        return parcel

    monkeypatch.setattr(Outbox, "take", take_as_released)


def without_probe_timeouts(monkeypatch):
    """Let probes omit the timeout of the requests that wait, as those of release 0.9.0 do."""
    member_probe = Balancer._member_probe

    def probe_as_released(balancer):
        probe = member_probe(balancer)
        probe.ClearField("timeout_ms")
        return probe

    monkeypatch.setattr(Balancer, "_member_probe", probe_as_released)
