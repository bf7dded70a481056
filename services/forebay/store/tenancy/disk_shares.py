"""Measures and limits the disk space that each virtual host uses.

When a virtual host is short of space, its expendable data is dropped. When it is full, its publishers are stopped.
"""

import asyncio
from collections.abc import Callable, Mapping
from math import inf

import structlog

from forebay.common.clock import Clock
from forebay.common.qualified_names import split
from forebay.store.broker.mqtt_log import MQTT_LOG
from forebay.store.broker.publish_gate import PublishGate
from forebay.store.broker.records import DELAYED_BYTES, SINGLE
from forebay.store.broker.table import Table
from forebay.store.budgets.alarms import HYSTERESIS
from forebay.store.budgets.quotas import Quota, Quotas, Reserves
from forebay.store.queueing.accounting.stored_bytes import size_of
from forebay.store.queueing.hub import QueueHub
from forebay.store.queueing.publishing.admission import Admission
from forebay.store.queueing.publishing.batch_routing import DELAYED, Admitted
from forebay.store.queueing.publishing.incoming_batch import IncomingBatch
from forebay.store.queueing.publishing.pending_confirm import Full
from forebay.store.tenancy.disk_relief import DiskRelief
from forebay.store.tenancy.shortage import LOW, FreeSpace, Space
from forebay.store.tenancy.undo_space import UndoSpace

log = structlog.stdlib.get_logger(__name__)

CHECK_SECONDS = 0.25


class DiskShares:
    """Divides the volume among the virtual hosts, and stops the publishers of those that are full.

    A virtual host is full when it reaches its `maxStoredBytes`, or when all remaining space is reserved for other
    hosts. Space is measured periodically, which adds no work per message. The function `mqtt_bytes` returns the size of
    the stored MQTT data, by virtual host.
    """

    def __init__(
        self,
        hub: QueueHub,
        table: Table,
        quotas: Quotas,
        gates: Mapping[str, PublishGate],
        mqtt_bytes: Callable[[], Mapping[str, int]],
        undo_space: UndoSpace,
        relief: DiskRelief,
        clock: Clock,
    ) -> None:
        self.free_limit = 0
        """The Store's `storage.freeLimit`: the bytes of disk space that must stay free."""
        self.full: dict[str, str] = {}
        """The virtual hosts that are out of disk space, each with a text that says why its publishers are stopped."""
        self.active = False
        """Whether any virtual host is out of disk space. Only then do published messages need to pass `review`."""
        self._hub = hub
        self._quota = quotas.add(
            Quota(quotas.tenants, "stored bytes", self._budget, setting="max_stored_bytes", enlarge="expand the volume")
        )
        self._gates = gates
        self._mqtt_bytes = mqtt_bytes
        self._undo_space = undo_space
        self._relief = relief
        self._clock = clock
        self._table = table
        self._delayed = hub.router.delayed_bytes
        self._free = FreeSpace()
        self._is_below_limit = False
        """Whether the free disk space has fallen below `free_limit`.

        As with the disk alarm, it stays true until the free space exceeds the limit by a margin, to prevent flapping.
        """

    def _budget(self) -> int:
        return self._quota.total_cost + max(0, self._free.measured - self.free_limit)

    async def run(self) -> None:
        """Periodically measure each virtual host's disk use and enforce its limits, until cancelled."""
        while True:
            await self._clock.sleep(CHECK_SECONDS)
            self.check()
            self.save()

    def load(self) -> None:
        """Load the saved total size of each virtual host's delayed messages.

        Call it after the Store's stored definitions have been loaded.
        """
        self._delayed.by_host.update(DELAYED_BYTES.get(self._table, SINGLE) or {})

    def save(self) -> None:
        """Save the total size of each virtual host's delayed messages, if it has changed."""
        if sizes := +self._delayed.by_host:
            DELAYED_BYTES.put(self._table, SINGLE, sizes)
        else:
            DELAYED_BYTES.delete(self._table, SINGLE)

    def check(self) -> None:
        """Measure each virtual host's disk use, and block or unblock its publishers accordingly.

        Where space is short, also drop data that may be discarded, such as the backlogs of offline MQTT sessions.
        """
        self._measure()
        reserves = self._quota.reserves()
        hosts = [host for host, size in self._quota.counts.items() if size]
        is_shared = reserves.holders > 1 or any(map(reserves.is_shared_by, hosts))
        withheld = self.free_limit + (reserves.total_unused if is_shared else 0)
        self._hub.storage.keep_free(withheld + int(self._budget() * LOW))  # Garbage goes before any message.
        for host in {*hosts, *self.full}:
            if bool(problem := self._problem(host, reserves)) != (host in self.full):
                self._set_full(host, problem)
        self.active = bool(self.full)
        self._relieve(hosts, reserves, withheld)

    def _relieve(self, hosts: list[str], reserves: Reserves, withheld: int) -> None:
        """Start dropping expendable data in the virtual hosts that are short of disk space.

        `withheld` is the free space, in bytes, at which publishers are stopped.
        """
        free = self._free.measured
        is_near_alarm = free < self.free_limit * (1 + HYSTERESIS)
        self._is_below_limit = free < self.free_limit or (self._is_below_limit and is_near_alarm)
        # If other files have taken so much that even an empty Store would be blocked, nothing is dropped in vain.
        can_make_room = free + self._hub.storage.size_bytes >= self.free_limit
        recovering = set(hosts) if self._is_below_limit else self._relief.busy_hosts | self.full.keys()
        self._relief.relieve(
            {host: self._space_of(host, reserves, recovering=host in recovering) for host in hosts if can_make_room},
            urgent=self._free.lasting_lack(int(withheld * (1 + HYSTERESIS))),
            protected=lambda host: 0 if is_near_alarm else reserves.unused(host),
        )

    def _space_of(self, host: str, reserves: Reserves, *, recovering: bool) -> Space:
        returning = max(self._free.expected, self.free_limit) - max(self._free.measured, self.free_limit)
        total = max(
            self._budget() + returning, self.free_limit
        )  # Another file may have filled the volume for a moment.
        room = reserves.room(host) + returning
        if (limit := self._quota.limit(host)) is None:
            return Space(total, room, inf, recovering)
        return Space(min(total, limit), room, limit - self._quota.counts[host], recovering)

    def _measure(self) -> None:
        storage = self._hub.storage
        sizes = self._hub.memory.queues.stored_bytes()
        sizes.update(mqtt := self._mqtt_bytes())
        if (delayed := self._hub.router.internal.get(DELAYED)) and delayed.live:
            sizes.update(self._delayed.measure(size_of(delayed.live)))
        # The copies stay in the budget, or filling and deleting queues would shrink the reserves.
        unattributed = self._undo_space.size_bytes
        if not mqtt and (recovering := self._hub.router.internal.get(MQTT_LOG)) and recovering.live:
            unattributed += size_of(recovering.live)
        # The queues of a fanout share their bodies, which must not inflate the budget and thereby the reserves.
        scale = min(1.0, storage.size_bytes / max(1, sizes.total() + unattributed))
        self._quota.clear()
        self._quota.add("", 0, int(unattributed * scale))
        for host, size in sizes.items():
            self._quota.add(host, size, int(size * scale))
        self._free.record(self._clock.monotonic(), storage.disk.free_bytes(), sizes.total() + unattributed)

    def _problem(self, host: str, reserves: Reserves) -> str:
        quota = self._quota
        margin = HYSTERESIS if host in self.full else 0.0
        if problem := quota.limit_problem(host, 1 + int((quota.limit(host) or 0) * margin)):
            return problem
        if reserves.unused(host) or not (reserves.total_unused and quota.counts[host]):
            return ""  # No reserve is at stake, so only the disk alarm applies.
        return quota.reserve_problem(host, 1 + int(reserves.total_unused * margin), reserves)

    def _set_full(self, host: str, problem: str) -> None:
        gate = self._gates[host]
        gate.full = problem
        if problem:
            self.full[host] = problem
            self._quota.refusals[host] += 1
            log.warning("a virtual host is full; its publishers are stopped", virtual_host=host, problem=problem)
        else:
            del self.full[host]
            log.info("a virtual host may publish again", virtual_host=host)
            asyncio.get_running_loop().call_soon(gate.resume)

    def review(self, incoming: IncomingBatch, admitted: Admitted) -> None:
        """Refuse the published messages of virtual hosts that are out of disk space. See `AdmissionRule`.

        This does not apply to AMQP and MQTT publishers, which are paused instead.
        """
        if incoming.messages.publisher.refused_if_host_full:
            for queue, admission in admitted:
                self._refuse(incoming, admission, "" if queue.spec.internal else queue.spec.name)

    def _refuse(self, incoming: IncomingBatch, admission: Admission, queue: str) -> None:
        """Update `admission`, which lists the messages that a queue accepts, to refuse those of full virtual hosts.

        A virtual host is full when it has used up its disk space. `queue` is the queue's name, or empty for a queue
        that all virtual hosts share.
        """
        if queue and split(queue)[0] not in self.full:
            return
        hosts = {at: split(queue or incoming.messages.read[at].exchange)[0] for at in admission.kept}
        if refused := [at for at, host in hosts.items() if host in self.full]:
            admission.kept = [at for at, host in hosts.items() if host not in self.full]
            admission.refused = sorted([*admission.refused, *refused])
            admission.reason = Full(self.full[hosts[refused[0]]])
        admission.host_full = True
