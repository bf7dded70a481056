"""Keeps a publisher's messages from overtaking a refused one with the same ordering key. No I/O.

It applies to streams with `keep_key_order`, and to each queue with an ordering key separately.

| A message | Its key in that queue |
|---|---|
| Is refused by the queue, or for its virtual host | Is held: the queue refuses the stream's later messages with it. |
| Is too large, invalid or denied | Is held too, because the publisher may correct the message and send it again. |
| Is admitted, but the queue crashes before the commit | Is held before the queue runs again. |
| Is refused only by another queue | Continues, since this queue has the message. |
| Is unrouted, or has no key | There is none to hold. |
| Is a duplicate, and its key is held | Stays held. The message is confirmed, since it overtakes nothing. |
"""

from collections.abc import Mapping, Sequence

from forebay.protocols.held_messages import HELD_BACK
from forebay.store.queueing.delivery.ordering_keys import find_conflict, key_reader
from forebay.store.queueing.publishing.admission import Admission
from forebay.store.queueing.publishing.held_keys import HeldKeys
from forebay.store.queueing.publishing.incoming_batch import IncomingBatch
from forebay.store.queueing.publishing.pending_confirm import REFUSED, PendingConfirm
from forebay.store.queueing.queue_process import QueueProcess
from forebay.store.queueing.spec import QueueSpec


def hold_back(
    queue: QueueProcess,
    admission: Admission,
    incoming: IncomingBatch,
    unfit: Mapping[int, bytes],
    confirm: PendingConfirm,
) -> None:
    """Refuse the admitted messages whose keys are held. Call it after all other rules.

    `unfit` has the contents of the messages for this queue that were refused before any queue saw them.
    """
    live = queue.live
    if find_conflict(queue.spec, claimed=bool(live and live.claim.owner)):
        return
    refused = {at: incoming.contents[at] for at in (*admission.refused, *admission.reused)} | dict(unfit)
    for run, positions in incoming.by_run(sorted([*admission.kept, *refused])).items():
        if (keys := run.numbering.held_keys) is None:
            continue
        share = _Share(keys, queue.spec, run.base)
        if held := share.review(positions, incoming.contents, refused):
            confirm.note(held, REFUSED, HELD_BACK)
            admission.refuse(dict.fromkeys(held, admission.reason or HELD_BACK))
        if live and share.admitted:
            live.core.wait(share)


class _Share:
    """One stream's messages for one queue. It is a `CommitWaiter` for those that the queue admits."""

    def __init__(self, keys: HeldKeys, spec: QueueSpec, base: int) -> None:
        """A message's number is `base` plus its position."""
        self.admitted: dict[int, bytes] = {}
        self._keys = keys
        self._uid = spec.uid
        self._key_of = key_reader(spec.ordering_key)
        self._base = base

    def review(self, positions: Sequence[int], contents: Sequence[bytes], refused: Mapping[int, bytes]) -> list[int]:
        """Hold the keys of the refused messages, and return the positions of those that must wait for one."""
        if self._keys.is_empty and not refused:
            self.admitted = {at: contents[at] for at in positions}
            return []
        held = []
        for at in positions:
            if at in refused:
                self._hold(at, refused[at])
            elif self._is_held(contents[at]):
                held.append(at)
            else:
                self.admitted[at] = contents[at]
        return held

    def committed(self) -> None:
        """See `CommitWaiter`."""

    def failed(self, reason: str) -> None:
        """See `CommitWaiter`."""
        for at, content in self.admitted.items():
            self._hold(at, content)

    def _hold(self, position: int, content: bytes) -> None:
        if key := self._key_of(content):
            self._keys.hold(self._uid, key, self._base + position)

    def _is_held(self, content: bytes) -> bool:
        key = self._key_of(content)
        return bool(key) and self._keys.holds(self._uid, key)
