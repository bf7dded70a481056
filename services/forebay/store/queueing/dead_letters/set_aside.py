"""Decides which queue keeps undeliverable dead letters, and where they go when they are resent. No I/O."""

from collections.abc import Sequence

from forebay.common.qualified_names import qualify, split
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.copy_keys import copies_of, record_copies
from forebay.store.queueing.limits import has_limit
from forebay.store.queueing.spec import QueueSpec

SET_ASIDE = "amq.set-aside"
"""Name of each virtual host's queue for undeliverable dead letters that may be dropped to free disk space."""
KEPT = "amq.set-aside.kept"
"""Name of each virtual host's queue for undeliverable dead letters that must not be lost. It drops none."""
NO_EXCHANGE = "amq.none"
"""Name of an exchange that can never exist, so that messages sent to it are unroutable.

A queue without a dead-letter target addresses its dead letters to this exchange.
"""


def is_set_aside_queue(name: str) -> bool:
    """Return whether a name, qualified by its virtual host, is reserved for a queue of undeliverable dead letters."""
    return split(name)[1] in (SET_ASIDE, KEPT)


def queue_for(source: QueueSpec, *, refused: bool) -> str:
    """Return the name of the queue in which to store the undeliverable dead letters of the queue `source`.

    `refused` says whether a target queue has refused any of them.
    """
    if source.sets_aside:
        return source.name
    if source.sets_letters_aside:
        return kept_queue(source.name)
    was_to_wait = source.retains_dead_letters or source.rules.keeps_set_aside_letters
    were_promised = was_to_wait or not source.has_dead_letter_target
    may_drop = source.temporary or (source.overflow == "drop-head" and has_limit(source))
    is_kept = were_promised and (refused or not may_drop)
    return qualify(split(source.name)[0], KEPT if is_kept else SET_ASIDE)


def kept_queue(source: str) -> str:
    """Return the name of the queue `KEPT` in the virtual host of the queue `source`."""
    return qualify(split(source)[0], KEPT)


def with_refusals(letter: pb.Message, queues: Sequence[str]) -> pb.Message:
    """Return a copy of a dead letter that records `queues` as the target queues that refused it.

    The names go into the newest entry of its dead-letter history. If `queues` is empty, return the original.
    """
    if not queues:
        return letter
    copy = pb.Message()
    copy.CopyFrom(letter)
    copy.deaths[0].refused_by[:] = queues
    return copy


def readdress(letter: pb.Message, source: QueueSpec) -> None:
    """Set a dead letter's exchange and routing key from the current settings of `source`, its original queue."""
    copies = copies_of(letter) if source.dead_letter_key is None else ()
    letter.ClearField("exchange")
    if not source.has_dead_letter_address:
        letter.exchange = source.dead_letter_exchange or ""
    letter.address = letter.deaths[0].address if source.dead_letter_key is None else source.dead_letter_key
    record_copies(letter, copies)
