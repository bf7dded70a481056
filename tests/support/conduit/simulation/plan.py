"""Chooses the machines, the load and the faults of a seed."""

from itertools import product
from math import inf
from random import Random

from support.conduit.simulation.model import (
    ALL_URIS,
    NOISE,
    VALUES,
    Fault,
    FaultKind,
    Kind,
    Load,
    Machine,
    Subscriber,
    Wait,
)
from support.conduit.simulation.redis import SYNC_SECONDS
from support.conduit.simulation.scenarios import LARGE_QUEUE, LEASE, SCENARIOS, Role
from support.conduit.simulation.turns import Turns

ROUND_TRIPS = (0.001, 0.02, 0.2, 0.6)
FAULT_SECONDS = (0.02, 0.3, 1, 3, 7, 12)
"""The longer ones outlast a lease, and then a short resume period."""
WARM_SECONDS = 4
"""Time by which the sessions are open, and the first calls have returned."""
REDIS_FAULTS = FaultKind.REDIS_OUTAGE, FaultKind.POWER_FAILURE, FaultKind.SLOW_REDIS, FaultKind.FLAKY_REDIS
SESSION_MARGIN = 3
"""Seconds by which a peer can seem silent for longer than its fault lasts."""
SILENCES = {FaultKind.OUTAGE, FaultKind.FREEZE, FaultKind.DEAF}
RESTARTS = {FaultKind.CRASH, FaultKind.STOP}
SESSION_FAULTS = {*SILENCES, FaultKind.LOSS, FaultKind.REVOKED, FaultKind.GRANTED}
"""The faults that can suspend or end a session between two running programs."""


class Plan:
    """Everything that a seed decides before the run."""

    def __init__(self, seed):
        self._random = Random(seed)
        turn, number = divmod(seed, len(SCENARIOS))
        self.scenario = scenario = SCENARIOS[number]
        self._choose = choose = Turns(scenario.name, turn).choose
        self._has_multicast = choose(scenario.has_multicast)
        self.has_device_keys = not self._has_multicast and choose((False, True))
        self.resume_period = choose(scenario.resume_periods)
        self.window_samples = choose(scenario.window_samples)
        """The size of every transmit window, or None for the default."""
        self.has_small_limits = choose((False, True))
        """Whether the product's internal limits are so low that this little traffic reaches them."""
        self._queue_samples = choose(scenario.queue_samples)
        self.machines = []
        self.nodes = [self._add(Kind.NODE, ROUND_TRIPS[:3]) for _ in range(choose(scenario.nodes))]
        if choose(scenario.has_archive):
            self._add_archives()
        self._add_programs()
        self._receivers = [*self.archives, *(each.peer for each in self.subscribers if self._is_reached(each))]
        self._random.shuffle(self._receivers)
        self.faults = [*self._scenario_faults(), *self._random_faults()]

    @property
    def devices(self):
        return [machine for machine in self.machines if machine.kind is Kind.DEVICE]

    @property
    def publishers(self):
        return [machine for machine in self.machines if machine.load]

    @property
    def subscribers(self):
        """The programs that subscribe to the samples of `deliver`."""
        return [machine for machine in self.machines if machine.subscriber and machine.subscriber.pattern != NOISE]

    @property
    def archives(self):
        return [node for node in self.nodes if node.has_archive]

    @property
    def revoking_node(self):
        """The node that revokes rights. It has a durable subscription if any node has one."""
        return max(self.nodes, key=lambda node: node.has_archive)

    @property
    def has_bottleneck(self):
        """Whether a small window or queue limits the rate, so that concurrent calls can time out without a fault."""
        has_small_buffer = self.has_small_limits and bool(self.archives)
        return self._has_small_window or has_small_buffer or self._queue_samples < LARGE_QUEUE

    @property
    def _has_small_window(self):
        has_large_samples = any(any(machine.load.sample_bytes) for machine in self.publishers)
        fills_group_window = self._has_multicast and has_large_samples  # That window does not grow.
        return bool(self.window_samples) or fills_group_window

    @property
    def longest_round_trip(self):
        return max(machine.round_trip for machine in self.machines if machine.node is None)

    def has_fault(self, kind):
        return any(fault.kind is kind for fault in self.faults)

    def has_clear_links(self, now):
        faults = (fault for fault in self.faults if fault.kind in SESSION_FAULTS)
        return not any(fault.start <= now < fault.start + fault.seconds + SESSION_MARGIN for fault in faults)

    def call_seconds(self, publisher):
        """Return the most time that a call of a publisher needs without faults and bottlenecks."""
        grpc_round_trip = publisher.round_trip if publisher.node else 0
        syncs = 0 if all(node.syncs_writes for node in self.nodes) else 2
        return 0.3 + 2 * grpc_round_trip + 2 * self.longest_round_trip + syncs * SYNC_SECONDS

    def wait_for(self, call, receiver, period, *, is_archive):
        """Return how long a call had to wait for a subscription on a peer.

        The period lasts from a time at which the peer got samples until the call's confirmation.
        """
        since, now = period
        publisher = call.publisher
        has_moved = any(fault.machine is publisher and fault.kind is FaultKind.MOVED for fault in self.faults)
        if has_moved or (is_archive and receiver.drops_oldest):
            return Wait.NEVER
        ends = () if receiver is publisher.peer else (receiver, publisher.peer)
        faults = [each for each in self.faults if each.machine in ends and each.kind in SESSION_FAULTS]
        if any(fault.kind is FaultKind.REVOKED for fault in faults):
            return Wait.NEVER
        if is_archive and self.archives == [receiver]:  # A gateway is expected even without a session.
            return Wait.ALWAYS
        if is_archive and ends:  # It outlasts its node's process, which the session does not.
            faults += [each for each in self.faults if each.machine is receiver and each.kind in RESTARTS]
        if not receiver.is_in_group:  # A member of the group gets samples also without a session.
            faults = [each for each in faults if each.start + each.seconds > since or each.kind in RESTARTS]
        silence = sum(fault.seconds if fault.kind in SILENCES else inf for fault in faults if fault.start < now)
        if silence < LEASE - SESSION_MARGIN:
            return Wait.ALWAYS
        if call.skip_suspended:
            return Wait.NEVER
        # The session of a suspended peer ends early if it holds up the others: with its full window, or by leaving no
        # room in the group's congestion window.
        may_end_early = self._has_small_window or receiver.is_in_group
        if not may_end_early and silence < LEASE + self.resume_period - SESSION_MARGIN:
            return Wait.ALWAYS
        return Wait.NEVER if receiver.is_in_group else Wait.DURING_SESSION

    def _add(self, kind, round_trips=ROUND_TRIPS):
        number = len(self.machines) + 1
        if kind in (Kind.CLIENT, Kind.SHOVEL):
            # A confirmation that is sent too early shows only if it is faster than the samples.
            round_trips = (0.001, 0.001, *round_trips)
        machine = Machine(kind, f"{kind}{number}", f"192.0.2.{number}", self._choose(round_trips))
        if kind in (Kind.CLIENT, Kind.SHOVEL):
            machine.node = self._random.choice(self.nodes)
        else:
            machine.is_in_group = self._has_multicast and (kind is Kind.NODE or self._random.random() < 0.8)
        if kind is Kind.DEVICE and not self.has_device_keys:
            machine.keeps_identity = self._random.random() < 0.7
        self.machines.append(machine)
        return machine

    def _add_archives(self):
        choose = self._choose
        for node in self._random.sample(self.nodes, choose((1, 1, len(self.nodes)))):
            node.has_archive = True
            node.has_second_archive = choose((False, False, True))
            node.drops_oldest = choose((False,) * 6 + (True,))
            node.syncs_writes = choose((False, False, False, True, True))

    def _add_programs(self):
        choose, scenario = self._choose, self.scenario
        for _ in range(choose((1, 1, 2))):
            publisher = self._add(choose(scenario.publishers))
            publisher.load = self._choose_load(publisher)
        for _ in range(choose(scenario.subscriber_counts)):
            self._add_subscriber(choose(scenario.subscribers) if self.publishers[0].node else Kind.CLIENT)
        reaches_devices = self.archives or any(machine.node for machine in self.subscribers)
        if not reaches_devices and any(device.load for device in self.devices):
            self._add_subscriber(Kind.CLIENT)
        for device in self.devices:
            if device.load and choose(scenario.has_own_subscription):
                device.subscriber = Subscriber(self._queue_samples, "hold", has_twin=choose(scenario.has_twin))
        if self.publishers[0].node and choose(scenario.has_own_subscription):
            self._add_subscriber(Kind.CLIENT).node = self.publishers[0].node
        if any(machine.load.has_noise for machine in self.publishers) and choose((False, True)):
            self._add(choose(scenario.subscribers)).subscriber = Subscriber(LARGE_QUEUE, "hold", NOISE)

    def _is_reached(self, subscriber):
        """Return whether the first publisher reaches it. Devices are not peers, and nodes do not forward samples."""
        return bool(self.publishers[0].node or subscriber.node)

    def _add_subscriber(self, kind):
        choose, scenario = self._choose, self.scenario
        machine = self._add(kind)
        if machine.node:  # A local subscriber has its samples before any mistake can matter.
            used = [each.node for each in self.machines if each is not machine]
            others = [node for node in self.nodes if node not in used]
            machine.node = self._random.choice([*self.nodes, *others, *others, *others])
        read_seconds = choose((0, 0.02)) if self._queue_samples < LARGE_QUEUE else 0
        pattern, has_callback = choose((ALL_URIS, VALUES)), kind is Kind.DEVICE and choose((False, True, True))
        machine.subscriber = Subscriber(
            self._queue_samples, choose(scenario.slow), pattern, read_seconds, has_callback, choose(scenario.has_twin)
        )
        return machine

    def _choose_load(self, publisher):
        choose = self._choose
        congestion = choose(self.scenario.congestions) if self.window_samples else "block"
        is_shovel = publisher.kind is Kind.SHOVEL
        flags = ((False,), (True,)) if is_shovel else ((False,), (True,), *[(False, True)] * 4)
        return Load(
            calls_per_second=choose(self.scenario.calls_per_second),
            samples_per_call=choose(self.scenario.samples_per_call),
            sample_bytes=choose(self.scenario.sample_bytes),
            durable=choose(((True,), *flags)) if self.archives else (False,),
            skip_suspended=choose(flags),
            congestion=congestion,
            deadline=choose(self.scenario.deadlines) if self.window_samples and congestion == "block" else 0,
            merge=choose((False, False, True)),
            timeout_factors=choose(((inf,), (inf,), (inf,), (1.2, inf), (0.002, 0.02, 0.2, 1.2, inf, inf))),
            switching=choose((False, True)),
            has_noise=not is_shovel and choose(self.scenario.has_noise),
        )

    def _scenario_faults(self):
        random = self._random
        for start, step in product(self.scenario.rounds, self.scenario.steps):
            for machine in self._machines_of(step.role):
                possible = (None, FaultKind.LIMITED, *self._possible_faults(machine))
                if kind := self._choose(tuple(kind for kind in step.kinds if kind in possible) or (None,)):
                    at = WARM_SECONDS + start + random.uniform(*step.start)
                    yield Fault(kind, machine, at, self._choose(step.seconds))

    def _machines_of(self, role):
        first_receiver = min(self._receivers or self.nodes, key=lambda peer: peer is self.publishers[0].peer)
        return {
            Role.PUBLISHERS: self.publishers,
            Role.PUBLISHING_NODES: [node for node in self.nodes if node in (each.node for each in self.publishers)],
            Role.SUBSCRIBERS: self.subscribers,
            Role.ARCHIVES: self.archives,
            Role.FIRST_ARCHIVE: sorted(self.archives, key=lambda node: node is self.publishers[0].peer)[:1],
            Role.FIRST_RECEIVER: [first_receiver],
            Role.OWN_SUBSCRIBERS: [machine for machine in self.subscribers if machine.peer is self.publishers[0].peer],
            Role.OTHER_SUBSCRIBERS: [machine for machine in self.subscribers if machine.peer is not first_receiver],
        }[role]

    def _random_faults(self):
        """Faults interact only if they hit the same machines at about the same time."""
        random = self._random
        weights = [2 if machine.load else 1 for machine in self.machines]
        targets = random.choices(self.machines, weights, k=random.choice((1, 2, 4)))
        first = random.choice((0, 3, 3, 3))
        period = random.choice((1, 4))
        for machine in random.choices(targets, k=random.choice(self.scenario.random_faults)):
            kind = random.choice(self._possible_faults(machine))
            yield Fault(kind, machine, first + random.uniform(0, period), random.choice(FAULT_SECONDS))
        # A revoked device needs a few seconds to open its next session.
        for device in self.devices:
            if self.has_device_keys and device.load and random.random() < 0.4:
                yield Fault(FaultKind.REVOKED, device, random.uniform(0, 4), random.choice((3, 7)))

    def _possible_faults(self, machine):
        kinds = [FaultKind.OUTAGE, FaultKind.CRASH]
        if machine.node is None:
            kinds += [FaultKind.DEAF, FaultKind.LOSS, FaultKind.STOP, FaultKind.FREEZE]
        elif len(self.nodes) > 1:
            kinds += [FaultKind.MOVED]
        if machine.kind is Kind.NODE:
            kinds += REDIS_FAULTS
        if machine.has_archive:
            kinds += [FaultKind.DELETED]
        if machine.node and machine.load:
            kinds += [FaultKind.FLAPPING, FaultKind.FLAPPING, FaultKind.LAG, FaultKind.STREAM_LAG]
        if machine.load and machine.kind is not Kind.SHOVEL:
            kinds += [FaultKind.BURST, FaultKind.CANCELLED]
        if machine.kind is Kind.CLIENT and machine.load:
            kinds += [FaultKind.OVERSIZED]
        if machine.subscriber:
            kinds += [FaultKind.UNSUBSCRIBED, FaultKind.UNREAD, FaultKind.CHURN]
            kinds += [FaultKind.LEFT] * machine.subscriber.has_twin
        if machine.kind is Kind.DEVICE:
            kinds += [FaultKind.GRANTED] * self.has_device_keys + [FaultKind.CLOSED] * bool(machine.load)
        return kinds
