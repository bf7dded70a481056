"""Describes the events of a queue's trace, for the command and the console. No I/O."""

from forebay.client.store.selector import REASONS
from forebay.pb.store.v1 import store_pb2 as pb


def kind_name(event: pb.TraceEvent) -> str:
    """Return what has happened, such as `dead_lettered`."""
    is_known = event.kind in pb.TraceKind.values()
    return pb.TraceKind.Name(event.kind).removeprefix("TRACE_KIND_").lower() if is_known else str(event.kind)


def reason_name(event: pb.TraceEvent) -> str:
    """Return why the message was dead-lettered or dropped, such as `expired`; empty for other events."""
    return next((name for name, reason in REASONS.items() if reason == event.reason), "")
