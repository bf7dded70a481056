"""Checks the receiving node.

- A queue holds the samples that it says it has taken. It gets each copy at most once, and in order.
- A sample counts as taken only once every subscription that lasts has it, and as discarded only if none lasts.
- Every acknowledgement and arrival report, even one that is then lost, covers only copies that were taken and are on
  disk, or that it lists as discarded. It lists no copy that was taken.
"""

from collections import Counter, defaultdict
from functools import partial

from forebay.client.conduit import Subscription
from forebay.conduit.durable.subscription import DurableSubscription
from forebay.conduit.streams.subscriber_queue import Slow, SubscriberQueue
from forebay.protocols.conduit import loopback
from forebay.protocols.conduit.datagram_dispatcher import DatagramDispatcher
from forebay.protocols.conduit.reliability import receive_manager
from forebay.protocols.conduit.reliability.discards import LOCAL
from support.conduit.simulation.checks.facts import Fate
from support.conduit.simulation.checks.watching import Checks, watches
from support.store.simulation.loop import PROCESS


class ReceiverChecks(Checks):
    def __init__(self, facts):
        super().__init__(facts)
        self._arrivals = defaultdict(Counter)
        self._last_positions = defaultdict(dict)
        self._offered_since = {}
        self._served = None
        """The local publisher whose samples are being delivered."""

    @watches(SubscriberQueue, "put")
    def _put(self, queue, delivery):
        before = queue.samples
        taken = yield
        self._record(queue, delivery, taken, taken if queue.slow is Slow.DROP else queue.samples - before)

    @watches(Subscription, "take")
    def _take(self, subscription, delivery):
        before = subscription.unread
        taken = yield
        self._record(subscription, delivery, taken, subscription.unread - before)

    @watches(DurableSubscription, "__call__")
    def _buffer(self, subscription, delivery):
        taken = yield
        self._record(subscription, delivery, taken, taken)

    def _record(self, subscription, delivery, taken, queued):
        if taken != queued:
            self.report("wrong count", f"a subscription has queued {queued} samples, but reports {taken}")
        if not taken:
            return
        times = self.facts.taken[PROCESS.get()]
        arrivals, last_positions = self._arrivals[subscription], self._last_positions[subscription]
        for sample in delivery.payloads[:taken]:
            times[sample][subscription] = self.facts.now
            arrivals[sample] += 1
            self._check_order(self.facts.copies[sample], arrivals[sample], last_positions)

    def _check_order(self, copies, arrivals, last_positions):
        first = copies[0]
        if arrivals > len(copies):
            self.report("taken more often than written", first)
        elif all(copy.publisher is first.publisher for copy in copies):
            last = last_positions.get(first.publisher, -1)
            if later := [copy.position for copy in copies if copy.position > last]:
                last_positions[first.publisher] = later[0]
            else:
                self.report("out of order", f"{copies[-1]} follows position {last}")

    @watches(receive_manager, "take_or_discard")
    @watches(loopback, "take_or_discard")
    def _offer(self, delivery, subscriptions, *_):
        queues = [_queue_of(subscription.handler) for subscription in subscriptions]
        offered_since = {queue: self._offered_since.setdefault(queue, self.facts.now) for queue in queues}
        accepted, discarded = yield
        lasting = [queue for queue in queues if not getattr(queue, "overrun", False)]
        times = self.facts.taken[PROCESS.get()]
        for sample in delivery.payloads[:accepted]:
            takers = times[sample]
            # A new subscription may begin after a sample that others have taken before.
            first = min(takers.values(), default=None)
            if not takers or any(queue not in takers and offered_since[queue] <= first for queue in lasting):
                self.report("counted, but not taken", f"sample {int(sample)} on {PROCESS.get().machine.name}")
        if discarded and lasting:
            self.report("discarded in spite of a subscription", PROCESS.get().machine.name)

    @watches(loopback.Loopback, "_serve")
    def _serve(self, queues, backlog):
        self._served = next(writer for writer, each in queues._backlogs.items() if each is backlog)
        yield

    @watches(loopback, "take_or_discard")
    def _offer_locally(self, delivery, *_):
        accepted, discarded = yield
        waiting = self.facts.local_copies[self._served]
        for index, sample in enumerate(delivery.payloads[: accepted + discarded]):
            if not waiting or waiting[0].sample != sample:
                self.report("out of order", f"sample {int(sample)} on {PROCESS.get().machine.name}")
                return
            waiting.popleft().fates[LOCAL] = Fate.TAKEN if index < accepted else Fate.DISCARDED

    @watches(loopback.Loopback, "discard_all")
    def _discard_all(self, queues):
        for writer in queues._backlogs:
            for copy in self.facts.local_copies.pop(writer, ()):
                copy.fates[LOCAL] = Fate.DISCARDED
        yield

    @watches(DatagramDispatcher, "answers")
    def _answer(self, _dispatcher, peer, answers, _now):
        process = PROCESS.get()
        for answer in answers:
            channel = self.facts.channels.get((peer.address[0], process.machine.host, answer.conduit))
            if channel and channel.receiver is process:
                for copy, fate in channel.claims(answer):
                    self._check_claim(process, copy, fate)
        yield

    def _check_claim(self, process, copy, fate):
        facts = self.facts
        takers = facts.takers(process, copy)
        if fate is Fate.TAKEN and not takers:
            self.report("acknowledged, but not taken", f"by {process.machine.name}: {copy}")
        elif fate is Fate.TAKEN and facts.awaits_disk(process, copy):
            self.report("acknowledged, but not stored", f"by {process.machine.name}: {copy}")
        # A node that has too many ranges to remember joins them.
        elif fate is Fate.DISCARDED and takers and len(facts.copies[copy.sample]) == 1 and not self._joins_ranges:
            self.report("taken, but reported as discarded", f"by {process.machine.name}: {copy}")

    @property
    def _joins_ranges(self):
        return self.facts.world.plan.has_small_limits


def _queue_of(handler):
    return handler.args[0] if isinstance(handler, partial) else getattr(handler, "_queue", handler)
