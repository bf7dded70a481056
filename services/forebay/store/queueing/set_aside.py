"""Decides which dead letters are set aside, in which queue, and where they go when they are resent. No I/O."""

from collections.abc import Container, Iterable, Sequence
from typing import NamedTuple

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.amqp_codec.copy_keys import copies_of, record_copies
from forebay.store.queueing.limits import QueueDepth, has_limit, overshoot
from forebay.store.queueing.publishing.admission import Admission
from forebay.store.queueing.spec import QueueSpec
from forebay.util.qualified_names import qualify, split

SET_ASIDE = "amq.set-aside"
"""The queue of each virtual host that keeps letters until an administrator resends or purges them."""
LIMITED = "amq.set-aside.limited"
"""The same for the queues that must not be able to fill the disk. It drops its oldest letters at a limit."""
NO_EXCHANGE = "amq.none"
"""Nobody can create it. The letters of a queue that has lost its target are addressed to it."""


def is_set_aside_queue(name: str) -> bool:
    """Return whether a qualified name is reserved for letters that are set aside."""
    return split(name)[1] in (SET_ASIDE, LIMITED)


def queue_for(source: QueueSpec, *, refused: bool) -> str:
    """Return the queue in which letters are set aside. Those that a target has `refused` are never dropped."""
    if source.sets_aside:
        return source.name
    is_bounded = source.temporary or (source.overflow == "drop-head" and has_limit(source))
    return qualify(split(source.name)[0], LIMITED if is_bounded and not refused else SET_ASIDE)


def room_for_letters(source: QueueSpec, depth: QueueDepth, letter_bytes: int) -> int:
    """Return the bytes of letters of one size that a queue's limits leave room for; 0 if it has no limit."""
    too_many, excess_bytes = overshoot(source, depth)
    rooms = (source.max_length, -too_many * letter_bytes), (source.max_bytes, -excess_bytes)
    return max(0, min((room for limit, room in rooms if limit is not None), default=0))


class Answer(NamedTuple):
    """What one queue does with its share of the letters."""

    queue: QueueSpec
    admission: Admission


def missed_by(
    letters: Sequence[pb.Message], answers: Iterable[Answer], cycling: Container[int], failed: Container[int]
) -> dict[int, list[str]]:
    """Return the positions of the letters to set aside, each with the only queues that may still get it, if any.

    `cycling` has those that are dropped. `failed` has those that a queue has lost, or has refused and not passed on.
    """
    taken: set[int] = set()
    refusals: dict[int, list[str]] = {}
    for queue, admission in answers:
        if queue.internal and not queue.delays:  # A subscriber that only watches a topic keeps nothing.
            continue
        taken.update(admission.kept, admission.expired)
        passes_on = queue.overflow == "reject-publish-dead-letter"
        for at in admission.refused:
            if passes_on and at not in failed:
                taken.add(at)
            elif not queue.temporary:
                refusals.setdefault(at, []).append(queue.name)
    return {
        at: refusals.get(at, []) if at in taken or letter.deaths[0].refused_by else []
        for at, letter in enumerate(letters)
        if at in refusals or not (at in taken or at in cycling)
    }


def with_refusals(letter: pb.Message, queues: Sequence[str]) -> pb.Message:
    """Return a letter as it is set aside."""
    if not queues:
        return letter
    copy = pb.Message()
    copy.CopyFrom(letter)
    copy.deaths[0].refused_by[:] = queues
    return copy


def readdress(letter: pb.Message, source: QueueSpec) -> None:
    """Address a letter to the present target of the queue that it came from."""
    copies = copies_of(letter) if source.dead_letter_key is None else ()
    letter.ClearField("exchange")
    if not source.has_dead_letter_address:
        letter.exchange = source.dead_letter_exchange or ""
    letter.address = letter.deaths[0].address if source.dead_letter_key is None else source.dead_letter_key
    record_copies(letter, copies)
