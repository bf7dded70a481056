"""Checks the durable subscriptions against the fake Redis.

- `stored` returns only once Redis has the samples that were taken before, and `confirmed` once they are on its disk.
- The acknowledgements that a sample delays are released only once it is on disk.
- No sample on disk is replaced or removed, because nothing consumes them.
"""

from collections import defaultdict, deque

from forebay.conduit.durable.formats import STATE_KEY, decode_delivery
from forebay.conduit.durable.subscription import DurableSubscription
from support.conduit.simulation.checks.facts import is_excused_now
from support.conduit.simulation.checks.watching import Checks, watches
from support.conduit.simulation.redis import SubscriptionTable


class StorageChecks(Checks):
    def __init__(self, facts):
        super().__init__(facts)
        self._unsynced = defaultdict(deque)
        """The samples of each subscription that have not been seen on disk, each with its time and its hold."""

    @watches(DurableSubscription, "__call__")
    def _buffer(self, subscription, delivery):
        hold, now = subscription._holds[-1], self.facts.now
        taken = yield
        self._unsynced[subscription] += ((sample, now, hold) for sample in delivery.payloads[:taken])
        self._excuse(subscription)

    @watches(DurableSubscription, "_release")
    def _release(self, subscription, _count):
        self._excuse(subscription)
        yield
        unsynced = self._unsynced[subscription]
        while unsynced and unsynced[0][2].released:
            self._check("released", subscription, [unsynced.popleft()], self.facts.synced)

    def _excuse(self, subscription):
        if is_excused_now(subscription):
            self.facts.excused_until[subscription] = self.facts.now

    @watches(DurableSubscription, "stored")
    def _stored(self, subscription):
        earlier = list(self._unsynced[subscription])
        yield
        self._check("stored", subscription, earlier, self.facts.written)

    @watches(DurableSubscription, "confirmed")
    def _confirmed(self, subscription):
        earlier = list(self._unsynced[subscription])
        yield
        self._check("confirmed", subscription, earlier, self.facts.synced)

    def _check(self, claim, subscription, entries, times):
        for sample, time, _ in entries:
            if self.facts.lacks(subscription, sample, time, times):
                self.report(f"{claim} before Redis has it", f"sample {int(sample)} of {subscription.identity.name}")
                return

    @watches(SubscriptionTable, "apply")
    def _apply(self, table, put, struck):
        for row in put:
            self._record(self.facts.written[table], row)
        replaced = [row.key for row in put if table.rows_on_disk.get(row.key, row).value != row.value]
        if keys := table.rows_on_disk.keys() & {*struck, *replaced} - {STATE_KEY}:
            self.report("stored samples were removed", min(keys))
        yield

    @watches(SubscriptionTable, "write_to_disk")
    def _write_to_disk(self, table, rows):
        for key in rows.keys() - table.rows_on_disk.keys():
            self._record(self.facts.synced[table], rows[key])
        yield

    def _record(self, times, row):
        if row.key != STATE_KEY:
            times.update(dict.fromkeys(decode_delivery(row.value).samples, self.facts.now))
