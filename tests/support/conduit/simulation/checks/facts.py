"""What has really happened to each copy of a sample. The observers of all layers record it here."""

from collections import defaultdict, deque
from dataclasses import dataclass, field
from enum import Enum, auto
from math import inf

from forebay.conduit.durable.formats import Overflow
from forebay.protocols.conduit.reliability.discards import LOCAL
from forebay.protocols.conduit.wire.messages import DiscardAck
from support.store.simulation.loop import PROCESS


class Fate(Enum):
    WAITING = auto()
    TAKEN = auto()
    DISCARDED = auto()
    GIVEN_UP = auto()
    """Discarded by a peer that is closing."""
    LOST = auto()
    SKIPPED = auto()
    """Lost, because it was never sent to a suspended peer that `skip_suspended` may ignore."""


@dataclass(eq=False, slots=True)
class Copy:
    sample: bytes
    publisher: object
    position: int
    time: float
    process: object
    lost_before: int
    """The publisher's count of lost samples when the copy was written."""
    fates: dict = field(default_factory=dict)
    """The fate at each destination, which is a `Peer` or `LOCAL`."""
    blocked: list = field(default_factory=list)
    """Each write in which the copy has waited for a transmit window, with its index in that write."""
    is_proven: bool = False
    """Whether it has passed the strictest check, which saves repeating that."""

    @property
    def has_expired(self):
        return any(index >= write.written and (write.expired or write.failed) for write, index in self.blocked)

    def __str__(self):
        fates = {"local" if to is LOCAL else to.address[0]: fate.name for to, fate in self.fates.items()}
        return f"sample {int(self.sample)} at position {self.position} on {self.process.machine.name}, {fates}"


@dataclass(slots=True)
class Channel:
    """One conduit to one peer."""

    conduit: object
    peer: object
    receiver: object
    """The peer's process."""
    unacknowledged: deque = field(default_factory=deque)
    """Each copy in the window that is meant for the peer, after the sequence number of its last fragment."""

    def claims(self, message):
        """Yield the unacknowledged copies that an acknowledgement covers, each with the fate that it reports."""
        has_discards = isinstance(message, DiscardAck)
        window = self.conduit.window
        end = self.conduit.numbers.after((message.ack if has_discards else message).number, window.base)
        for number, copy in self.unacknowledged if end <= window.sent else ():
            if number >= end:
                return
            if has_discards and any(first <= number - end < stop for first, stop in message.ranges):
                yield copy, Fate.GIVEN_UP if message.is_loss else Fate.DISCARDED
            else:
                yield copy, Fate.TAKEN


class Facts:
    def __init__(self, world):
        self.world = world
        self.ledger = world.ledger
        self.report = world.ledger.report
        self.copies = defaultdict(list)
        """The copies of each sample."""
        self.positions = defaultdict(dict)
        """Each publisher's copies, by their position."""
        self.local_copies = defaultdict(deque)
        """Each publisher's copies that wait for the subscriptions of its own node."""
        self.channels = {}
        """By the sending machine, the receiving machine and the conduit's number."""
        self.suspended_until = {}
        """When the latest suspension of each peer has ended, or infinity."""
        self.taken = defaultdict(lambda: defaultdict(dict))
        """By process and sample, when each subscription last took it."""
        self.written = defaultdict(dict)
        """By table, when each sample last reached Redis."""
        self.synced = defaultdict(dict)
        """By table, when each sample last reached the disk."""
        self.excused_until = {}
        """Until when each durable subscription has taken samples that it need not store."""

    @property
    def now(self):
        return self.world.loop.now

    def copy_at(self, publisher, position, sample):
        """Return the copy of a sample that a layer puts at a position."""
        copy = self.positions[publisher].get(position)
        if copy is None:
            copy = Copy(sample, publisher, position, self.now, PROCESS.get(), publisher.lost)
            self.positions[publisher][position] = copy
            self.copies[sample].append(copy)
        elif copy.sample != sample:
            self.report("wrong position", f"sample {int(sample)} is in the place of {copy}")
        return copy

    def takers(self, process, copy):
        """Return the subscriptions of a process that have taken a sample since a copy of it was written."""
        return [subscription for subscription, time in self.taken[process][copy.sample].items() if time >= copy.time]

    def lacks(self, subscription, sample, since, times):
        """Return whether a durable subscription has yet to store a sample. `times` is `written` or `synced`."""
        is_excused = is_excused_now(subscription) or self.excused_until.get(subscription, -inf) >= since
        return not is_excused and times[subscription._table].get(sample, -inf) < since

    def awaits_disk(self, process, copy):
        """Return whether a durable subscription of a process has taken a copy that is not on its disk."""
        if copy is not self.copies[copy.sample][-1]:  # It may have taken only a later copy.
            return False
        archives = (each for each in self.takers(process, copy) if hasattr(each, "_table"))
        return any(self.lacks(archive, copy.sample, copy.time, self.synced) for archive in archives)

    def awaits_local_disk(self, copy):
        is_deleting = copy.process.machine in self.ledger.deleting_nodes
        return copy.fates.get(LOCAL) is Fate.TAKEN and not is_deleting and self.awaits_disk(copy.process, copy)


def is_excused_now(subscription):
    """Return whether a durable subscription need not store its samples: its user has deleted it, or lets it drop."""
    has_outage = subscription.problem or not subscription._spill.available
    return subscription.deleted or bool(has_outage and subscription.log.state.overflow is Overflow.DROP_OLDEST)
