"""Computes the backlog size that is compared with the threshold of a `compact-spill` Compaction.

Only data that the job could compress or drop counts:

- Uncompressed entries count, unless the last run left them as they were and too little data has been added since.
  Durable subscriptions are left out, because `SpillWatch` checks them separately.
- An Outfeed peer's whole backlog counts while it exceeds the Compaction's age or size limit. Otherwise, a compressed
  backlog would never reach the threshold again, and no run would enforce the limits.
- A service that cannot read compressed entries reports nothing to compress. Its backlog counts only when it exceeds a
  limit.
"""

from collections.abc import Iterator, Sequence

from forebay.api.v1alpha1.compaction import SpillLimits
from forebay.pb.outfeed.v1 import outfeed_pb2 as pb
from forebay_operator.pods import PodView

_LIMITED_PLACES = (pb.WAITING_PLACE_BACKLOG, pb.WAITING_PLACE_DEFERRED)
"""The sections of a peer's backlog to which a Compaction's age limit applies.

Entries that are currently being sent are not included, because the job skips them.
"""


def reducible_bytes(views: Sequence[PodView], limits: SpillLimits | None, *, has_new_entries: bool = True) -> int:
    """Return the size in bytes of the largest backlog in a Spill that a Compaction could shrink.

    Durable subscriptions do not count. `views` are the statuses of the pods that use the Spill.
    """
    return max((size for view in views for size in _sizes(view, limits, has_new_entries)), default=0)


def _sizes(view: PodView, limits: SpillLimits | None, has_new_entries: bool) -> Iterator[int]:
    if has_new_entries:
        yield view.packable_bytes
    if limits:
        yield from (
            peer.backlog.bytes for peer in view.peers if _is_too_large(peer, limits) or _is_too_old(peer, limits)
        )


def _is_too_large(peer: pb.PeerStatus, limits: SpillLimits) -> bool:
    """Return whether a peer's backlog exceeds the Compaction's size limit.

    The articles that the peer has asked to get later, and the other queued articles, are each compared with the limit
    on their own. The Spark job does the same. Articles that are counted in `resend_bytes` are left out.
    """
    backlog = peer.backlog
    others = backlog.bytes - backlog.deferred_bytes - backlog.resend_bytes
    return limits.max_size is not None and max(backlog.deferred_bytes, others) > limits.max_size


def _is_too_old(peer: pb.PeerStatus, limits: SpillLimits) -> bool:
    ages = [entry.age.ToTimedelta() for entry in peer.waiting_ages if entry.place in _LIMITED_PLACES]
    return limits.max_age is not None and any(age > limits.max_age for age in ages)
