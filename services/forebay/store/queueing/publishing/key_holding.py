"""Keeps a publisher's messages from overtaking a refused one with the same ordering key. No I/O.

It applies to streams that set `keep_key_order`, and to each queue with an ordering key separately. Once a key is
blocked, that queue refuses the stream's later messages with the key. A message blocks its key in these cases:

- The queue refuses it, or its virtual host is full.
- It is too large, invalid or not permitted. The publisher may correct such a message and send it again.
- The queue accepts it, but crashes before the commit. The key is blocked before the queue runs again.

A message does not block its key if only another queue refuses it, because this queue has it. A message that is
unroutable or has no key blocks nothing. A duplicate is confirmed even if its key is blocked, because it overtakes
nothing, and the key stays blocked.
"""

from collections.abc import Mapping, Sequence

from forebay.protocols.store.held_messages import HELD_BACK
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
    """Make a queue refuse the messages that would overtake a refused message with the same ordering key.

    It changes `admission`, so call it after all other reasons for a refusal have been applied. `unfit` has the contents
    of the messages for this queue that were refused before any queue saw them, for example as too large.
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
    """The messages that one publisher stream sends to one queue in a batch.

    It blocks the ordering keys of the refused messages. As a `CommitWaiter`, it also blocks those of the accepted
    messages if their commit fails.
    """

    def __init__(self, keys: HeldKeys, spec: QueueSpec, base: int) -> None:
        """Start tracking the messages that one Publish stream sends to one queue in a batch.

        `keys` has the stream's blocked ordering keys. A message's sequence number is `base` plus its index in the
        batch.
        """
        self.admitted: dict[int, bytes] = {}
        self._keys = keys
        self._uid = spec.uid
        self._key_of = key_reader(spec.ordering_key)
        self._base = base

    def review(self, positions: Sequence[int], contents: Sequence[bytes], refused: Mapping[int, bytes]) -> list[int]:
        """Block the ordering key of each message in `refused`, so that later messages cannot overtake it.

        Return the batch indexes of the messages that must be refused too, because their key is blocked.
        """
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
        """Do nothing: the messages are stored, so their ordering keys need not be blocked."""

    def failed(self, reason: str) -> None:
        """Block the ordering keys of the accepted messages, because their commit has failed and they may be lost."""
        for at, content in self.admitted.items():
            self._hold(at, content)

    def _hold(self, position: int, content: bytes) -> None:
        if key := self._key_of(content):
            self._keys.hold(self._uid, key, self._base + position)

    def _is_held(self, content: bytes) -> bool:
        key = self._key_of(content)
        return bool(key) and self._keys.holds(self._uid, key)
