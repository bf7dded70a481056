"""Splits one batch of replicated changes (a step) into gRPC requests of bounded size."""

from collections.abc import Iterable, Sequence

from forebay.msgstore import Put
from forebay.pb.store.v1 import mirror_pb2 as pb

REQUEST_BYTES = 1 << 20
"""Approximate size of a request. A larger change or body is sent alone."""


def to_contents(puts: Sequence[Put]) -> list[pb.MirrorContent]:
    """Convert the bodies that a commit writes to the message store."""
    return [pb.MirrorContent(id=put.id, data=b"".join(map(bytes, put.parts))) for put in puts]


def requests(contents: Sequence[pb.MirrorContent], changes: Iterable[pb.QueueChange]) -> list[pb.FollowRequest]:
    """Return the requests of one step, without its number. There is at least one."""
    found, used = [pb.FollowRequest()], 0
    for field, items in (("contents", contents), ("changes", changes)):
        for item in items:
            size = item.ByteSize()
            if used and used + size > REQUEST_BYTES:
                found.append(pb.FollowRequest())
                used = 0
            getattr(found[-1], field).append(item)
            used += size
    return found
