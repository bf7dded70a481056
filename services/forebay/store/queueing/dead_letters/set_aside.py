"""Decides in which queue dead letters are set aside, and where they go when they are resent. No I/O."""

from collections.abc import Sequence

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.copy_keys import copies_of, record_copies
from forebay.store.queueing.limits import has_limit
from forebay.store.queueing.spec import QueueSpec
from forebay.util.qualified_names import qualify, split

SET_ASIDE = "amq.set-aside"
"""The queue of each virtual host that keeps letters for an administrator, as long as the host has space."""
KEPT = "amq.set-aside.kept"
"""The same for letters that were to wait until a target takes them. It drops none."""
NO_EXCHANGE = "amq.none"
"""Nobody can create it. The letters of a queue that has lost its target are addressed to it."""


def is_set_aside_queue(name: str) -> bool:
    """Return whether a qualified name is reserved for letters that are set aside."""
    return split(name)[1] in (SET_ASIDE, KEPT)


def queue_for(source: QueueSpec, *, refused: bool) -> str:
    """Return the queue in which letters are set aside. `refused` says whether a target has refused any."""
    if source.sets_aside:
        return source.name
    was_to_wait = source.retains_dead_letters or source.rules.keeps_set_aside_letters
    were_promised = was_to_wait or not source.has_dead_letter_target
    may_drop = source.temporary or (source.overflow == "drop-head" and has_limit(source))
    is_kept = were_promised and (refused or not may_drop)
    return qualify(split(source.name)[0], KEPT if is_kept else SET_ASIDE)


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
