"""A fake of the senders of an earlier release."""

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
