"""A switch on a fake clock, and builders for parcels, signals and receipts."""

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.router.registry import ThreadRecord
from forebay.router.settings import OutputQueueLimits, RouterSettings
from forebay.router.switch import Switch
from support.common.fake_clock import FakeClock

LIMITS = OutputQueueLimits(high=100, low=50, response=60)


def make_switch(**settings):
    values = {"domain": "x", "router": "r", "grace": 0.0, "output_queues": LIMITS} | settings
    return Switch(RouterSettings(**values), FakeClock())


def attach(switch, *names, process="p"):
    """Attach an output queue and register the named threads on it."""
    output_queue = switch.output_queue(process)
    switch.output_queues.add(output_queue)
    for name in names:
        switch.add_thread(ThreadRecord(name, 1, output_queue, process, switch.settings.router, 0))
    return output_queue


def parcel(recipient="b@x", sender="a@x", first=1, count=1, ttl=4, flags=4, messages=b"x" * 10):
    return pb.Parcel(
        sender=sender,
        recipient=recipient,
        incarnation=7,
        first=first,
        count=count,
        ttl=ttl,
        flags=flags,
        messages=messages,
    )


def signal(kind, sender="a@x", recipient="b@x", ttl=4):
    return pb.Signal(sender=sender, recipient=recipient, kind=kind, ttl=ttl)


def receipt(sender="a@x", recipient="b@x", ttl=4):
    return pb.Receipt(sender=sender, recipient=recipient, first=1, count=1, outcome=pb.OUTCOME_RECEIVED, ttl=ttl)
