"""The size that the threshold of `compact-spill` is compared with. It counts only what a run can still reduce.

- Entries that are not packed count, in every service, unless they are only those that the last run has left.
- An Outfeed's backlog counts in full while it exceeds one of the Compaction's limits. Otherwise, packing would keep
  the threshold from ever being reached again, and the limits would not be enforced.
- A service that cannot read blocks reports nothing to pack, so only the limits start a run for it.
"""

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from forebay.api.v1alpha1.compaction import SpillLimits
from forebay.pb.outfeed.v1 import outfeed_pb2 as pb

if TYPE_CHECKING:
    from forebay_operator.pods import PodView

_LIMITED_PLACES = (pb.WAITING_PLACE_BACKLOG, pb.WAITING_PLACE_DEFERRED)
"""A run skips the entries that are being sent."""


def reducible_bytes(views: Sequence["PodView"], limits: SpillLimits | None, *, has_new_entries: bool = True) -> int:
    """Return the size of the largest backlog that a run can reduce, given the pods that use a Spill."""
    return max((size for view in views for size in _sizes(view, limits, has_new_entries)), default=0)


def _sizes(view: "PodView", limits: SpillLimits | None, has_new_entries: bool) -> Iterator[int]:
    # The entries of an older service, which reports no usage, may always be new.
    if has_new_entries or view.spill_usage is None:
        yield view.packable_bytes
    if limits:
        yield from (
            peer.backlog.bytes for peer in view.peers if _is_too_large(peer, limits) or _is_too_old(peer, limits)
        )


def _is_too_large(peer: pb.PeerStatus, limits: SpillLimits) -> bool:
    """Apply the limit as the job does: to the deferred entries and to the others separately."""
    backlog = peer.backlog
    others = backlog.bytes - backlog.deferred_bytes - backlog.resend_bytes
    return limits.max_size is not None and max(backlog.deferred_bytes, others) > limits.max_size


def _is_too_old(peer: pb.PeerStatus, limits: SpillLimits) -> bool:
    ages = [each.age.ToTimedelta() for each in peer.waiting_ages if each.place in _LIMITED_PLACES]
    return limits.max_age is not None and any(age > limits.max_age for age in ages)
