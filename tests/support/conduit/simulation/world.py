"""Runs the plan of one seed: starts the programs, injects the faults, and waits for the recovery."""

import asyncio
import gc
from dataclasses import dataclass
from random import Random
from traceback import format_exception
from zlib import crc32

from forebay.protocols.conduit.transport.notifier import Notifier
from support.conduit.simulation.applications import run_client, run_device, run_shovel
from support.conduit.simulation.conduit_node import admit_devices, run_node
from support.conduit.simulation.grpc_channel import GrpcNetwork
from support.conduit.simulation.ledger import Ledger
from support.conduit.simulation.loop import SimulationLoop
from support.conduit.simulation.model import Fault, FaultKind, Kind, Wait
from support.conduit.simulation.patches import simulated
from support.conduit.simulation.plan import Plan
from support.conduit.simulation.process import Process
from support.conduit.simulation.redis import FakeRedis, SubscriptionTable
from support.conduit.simulation.scenarios import OUTAGES
from support.conduit.simulation.udp import UdpNetwork

PROGRAMS = {Kind.NODE: run_node, Kind.DEVICE: run_device, Kind.CLIENT: run_client, Kind.SHOVEL: run_shovel}
PROCESS_FAULTS = {FaultKind.CRASH, FaultKind.STOP, FaultKind.FREEZE}
"""A machine has at most one of these at a time."""
STOP_SECONDS = 25
"""Time after which a stopping process is killed."""
RECOVERY_SECONDS = 25
"""Time to reconnect after the last fault. A device that returns as a stranger leaves a session that must expire."""
RECOVERY_ROUND_TRIPS = 20
MAX_BACKLOG_SECONDS = 600
"""Limit on the time in which a small window or queue passes on the samples that the faults have left behind."""


@dataclass
class Result:
    violations: list[str]
    log: list[str]
    confirmed_calls: int
    traffic_digest: int
    """A checksum of all messages and their times. Runs that differ in anything differ in this."""


def simulate(seed):
    """Run a seed, and return its result."""
    world = World(seed)
    # A collection would run the `finally` blocks of abandoned tasks at an arbitrary moment.
    gc.disable()
    try:
        with simulated(world):
            try:
                return world.loop.run_until_complete(world.run())
            finally:
                world.close()
    finally:
        gc.enable()


class World:
    def __init__(self, seed):
        self.plan = Plan(seed)
        self.loop = SimulationLoop(Random(f"timing {seed}"))
        self.loop.set_exception_handler(self._report_loop_error)
        self.ledger = Ledger(self.loop)
        self.faults = {machine: {} for machine in self.plan.machines}
        """The faults that each machine has at present, by their kind."""
        self.is_healed = False
        """Whether the last fault has ended."""
        self.processes = {}
        """The latest process of each machine."""
        self.udp = UdpNetwork(self)
        self.grpc = GrpcNetwork(self)
        self.redis = {node: FakeRedis(self, node) for node in self.plan.nodes}
        self._all_processes = []
        self._faults_changed = Notifier()
        self._log = []
        self._traffic_digest = 0

    def log(self, line):
        self._log.append(f"{self.loop.now:8.3f} {line}")

    def note_traffic(self, data):
        self._traffic_digest = crc32(data, crc32(self.loop.now.hex().encode(), self._traffic_digest))

    def begin_call(self, publisher):
        return self.ledger.begin(publisher, self.processes[publisher.peer], self.plan.has_clear_links(self.loop.now))

    def record_debts(self, call):
        """Tell the ledger which subscriptions a confirmed call had to wait for."""

        def awaits(subscription, machine, since):
            is_archive = isinstance(subscription, SubscriptionTable)
            if machine in self.ledger.deleting_nodes or (self.processes[machine].stopping.is_set() and not is_archive):
                return Wait.NEVER
            return self.plan.wait_for(call, machine, (since, self.loop.now), is_archive=is_archive)

        # A new process has yet to learn who subscribes.
        if call.sender is self.processes[call.publisher.peer] and not call.sender.stopping.is_set():
            self.ledger.record_debts(call, awaits)

    async def until(self, condition):
        """Wait until a condition on the current faults is true."""
        while not condition():
            await self._faults_changed.wait()

    async def run(self):
        plan = self.plan
        self.log(plan.scenario.name)
        self.log(f"device keys: {plan.has_device_keys}, resume: {plan.resume_period} s, window: {plan.window_samples}")
        self.log(f"small limits: {plan.has_small_limits}")
        for machine in plan.machines:
            self.log(f"{machine}, using {machine.node.name}" if machine.node else machine)
            self._start(machine)
        await asyncio.gather(*map(self._inject, plan.faults))
        self.is_healed = True
        await self._await_recovery()
        self.ledger.check_copies()
        confirmed = sum(bool(call.has_succeeded) for call in self.ledger.calls)
        return Result(self.ledger.violations[:], self._log[:], confirmed, self._traffic_digest)

    def close(self):
        """End all tasks, including those of crashed processes."""
        for process in self._all_processes:
            self.loop.resume(process)
        while tasks := asyncio.all_tasks(self.loop):
            for task in tasks:
                task.cancel()
            self.loop.run_until_complete(asyncio.wait(tasks, timeout=1))
        self.loop.run_until_complete(self.loop.shutdown_asyncgens())
        self.loop.close()

    def _start(self, machine):
        process = self.processes[machine] = Process(machine, self._report_error)
        process.main = process.spawn(PROGRAMS[machine.kind](self, process))
        self._all_processes.append(process)

    async def _inject(self, fault):
        await asyncio.sleep(fault.start)
        current = self.faults[fault.machine]
        if fault.kind in current or (fault.kind in PROCESS_FAULTS and current.keys() & PROCESS_FAULTS):
            return
        self.log(f"begin: {fault}")
        current[fault.kind] = fault
        self._apply(fault)
        if fault.kind is FaultKind.LEFT:
            return
        if fault.kind in PROCESS_FAULTS:
            await self._interrupt_process(fault)
        else:
            await asyncio.sleep(fault.seconds)
        self.log(f"end: {fault}")
        del current[fault.kind]
        self._apply(fault)
        if fault.kind is FaultKind.LIMITED:
            await self.until(lambda: not current.keys() & PROCESS_FAULTS)
            await self._inject(Fault(FaultKind.STOP, fault.machine, 0, 0))

    def _apply(self, fault):
        """React to the beginning or the end of a fault. The fakes and the programs look up the others themselves."""
        machine = fault.machine
        is_active = fault.kind in self.faults[machine]
        if fault.kind is FaultKind.OUTAGE and machine.node and is_active:
            self.grpc.reset(machine)
        elif fault.kind is FaultKind.MOVED and is_active:
            self.grpc.reset(machine)
            machine.node = next(node for node in self.plan.nodes if node is not machine.node)
        elif fault.kind in OUTAGES:
            self.redis[machine].unavailable = any(kind in OUTAGES for kind in self.faults[machine])
            if fault.kind is FaultKind.POWER_FAILURE and is_active:
                self.redis[machine].lose_power()
        elif fault.kind in (FaultKind.REVOKED, FaultKind.GRANTED):
            for node in self.plan.nodes:
                process = self.processes[node]
                self.loop.call_soon(admit_devices, self, process, context=process.context)
        self._faults_changed.wake()

    async def _interrupt_process(self, fault):
        process = self.processes[fault.machine]
        if fault.kind is FaultKind.STOP:
            process.stopping.set()
            await asyncio.wait([process.main], timeout=STOP_SECONDS)
        process.pause()
        if fault.kind is FaultKind.FREEZE:
            await asyncio.sleep(fault.seconds)
            self.loop.resume(process)
            return
        process.servicer = None
        self.ledger.abandon_calls(fault.machine)
        self.grpc.reset(fault.machine)
        await asyncio.sleep(fault.seconds)
        self._start(fault.machine)

    async def _await_recovery(self):
        ledger = self.ledger
        healed_at = self.loop.now
        longest_round_trip = max(machine.round_trip for machine in self.plan.machines)
        allowed_seconds = RECOVERY_SECONDS + RECOVERY_ROUND_TRIPS * longest_round_trip
        backlog_end = healed_at
        waiting = self.plan.publishers
        while waiting and self.loop.now < backlog_end + allowed_seconds:
            await asyncio.sleep(1)
            if self.plan.has_bottleneck and ledger.has_progressed(before=healed_at):
                backlog_end = min(self.loop.now, healed_at + MAX_BACKLOG_SECONDS)
            waiting = [publisher for publisher in waiting if not ledger.has_recovered(publisher, healed_at)]
        for publisher in waiting:
            self.ledger.report("no recovery", f"the calls of {publisher.name} fail since {healed_at:.3f} s")

    def _report_error(self, machine, error):
        self.log("".join(format_exception(error)))
        self.ledger.report("unexpected error", f"{error!r} in {machine.name}")

    def _report_loop_error(self, _loop, context):
        self.log("".join(format_exception(context.get("exception"))))
        self.ledger.report("unexpected error", f"{context['message']}: {context.get('exception')!r}")
