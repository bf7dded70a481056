"""A simulated Store: its pods, their clients, and the outcomes that the clients received."""

import asyncio
import inspect
import logging
import os
import tempfile
from collections import Counter, defaultdict
from contextlib import contextmanager, suppress
from contextvars import Context
from functools import wraps
from pathlib import Path
from random import Random

import structlog

from forebay.common.errors import ServiceError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.config.document import ConfigDocument
from forebay.store.backing.ranges import held_by
from forebay.store.replication.primary.comparison import DIFFERS
from support.store.hub import CONFIRMED, DUPLICATE, RecordingConsumer, RecordingPublisher, message
from support.store.simulation.loop import PROCESS, VirtualLoop
from support.store.simulation.network import ApiServer, Network
from support.store.simulation.node import IDENTITY, Node, simulated

QUEUES = {
    "plain": {"bindings": ["plain", "both"], "alwaysPersistent": False},
    "ranked": {"bindings": ["ranked", "both"], "alwaysPersistent": False, "maxPriority": 1},
}
"""Messages to the address `both` share their bodies in the message store."""
TRANSIENT = b"transient"
COMPARISON_SECONDS = 30
SHARED_MEMORY = Path("/dev/shm")


class Log(list):
    """The lines that the pods and the faults have logged."""

    def __init__(self):
        super().__init__()
        self.grown = asyncio.Event()

    def append(self, line):
        super().append(line)
        self.grown.set()


class World:
    def __init__(self, loop, root, mirrors, log):
        self.loop, self.random, self.root, self.log = loop, loop.random, root, log
        self.network = Network(loop)
        self.api = ApiServer(self.network)
        self.nodes = self.network.nodes = {name: Node(self, name) for name in (f"pod-{n}" for n in range(mirrors + 1))}
        self.processes = []
        self.errors = []
        self.spec = {"mirrors": mirrors, "minInSyncReplicas": 1}  # Many scenarios publish to a lone primary.
        self.queues = dict(QUEUES)
        self.corrupted = set()
        """Bodies that were damaged on a running replica."""
        self.dead_letter_queue = ""
        """A queue whose messages count as held by the queues that they came from."""
        self.confirmed, self.requested, self.settled = set(), set(), set()
        """Pairs of queue and body: stored for certain, possibly removed by a consumer, removed for certain."""
        self.repeatable = set()
        """Bodies that may be stored twice: a crash can keep a message without its number, with or without mirrors."""
        self.copies = defaultdict(set)
        """For each pair of queue and body: the pods that have been given it, or have stored it as a mirror."""
        self.provoked_repairs = 0
        """The number of differences between replicas that the test has caused on purpose."""
        self._revision = self._created = 0
        self._unconfirmed, self._next_number = [], 1

    # Pods
    def configure(self, *nodes, delay=0.0):
        """Send the present configuration to these pods, or to all."""
        self._revision += 1
        manifests = [_manifest("Store", IDENTITY[1], self.spec)]
        manifests += [
            _manifest("StoreQueue", name, {"storeRef": {"name": IDENTITY[1]}, **spec})
            for name, spec in self.queues.items()
        ]
        document = ConfigDocument(self._revision, tuple(manifests), from_kubernetes=True)
        for node in nodes or self.nodes.values():
            if delay:
                self.later(self.random.uniform(0, delay), self._deliver, node, document)
            else:
                self._deliver(node, document)

    def _deliver(self, node, document):
        if node.document is None or node.document.revision < document.revision:
            node.document = document
            if node.process:
                node.process.spawn(node.process.configure())

    def later(self, seconds, action, *arguments):
        self.loop.call_later(seconds, action, *arguments, context=Context())

    def note(self, text):
        self.log.append(f"{self.loop.now:8.3f} {text}")

    def stored(self, process, copies):
        for each in copies:
            self.copies[each.uid.removeprefix("uid-"), pb.Message.FromString(each.content).body].add(process.name)

    def crashed(self, process):
        self.note(f"{process.name} {'loses power' if process.crash_loses_power else 'is killed'} at a disk operation")
        process.node.kill(power_loss=process.crash_loses_power)
        self.later(self.random.uniform(0.1, 8), process.node.start)

    def deposed(self, process, problem):
        self.note(f"{process.name} exits: {problem}")
        process.node.kill()
        self.later(1.0, process.node.start)

    async def start(self):
        self.configure()
        for node in self.nodes.values():
            node.start()
        await self.until(self.all_in_sync)

    @property
    def primary(self):
        """The serving process of the highest epoch."""
        serving = [node.process for node in self.nodes.values() if node.process and node.process.hub]
        leading = [process for process in serving if process.pod.primary]
        return max(leading, key=lambda process: process.pod.primary.in_sync.term.epoch, default=None)

    def mirrors(self):
        return [node for node in self.nodes.values() if node is not self.primary.node]

    def all_in_sync(self):
        return bool(self.primary) and len(self.primary.pod.members()) == self.spec["mirrors"] + 1

    async def until(self, condition, within=120.0, every=0.05):
        """Wait in virtual time. Raises the first error of any crashed process."""
        deadline = self.loop.now + within
        while not (found := condition()):
            if self.errors:
                raise self.errors[0]
            assert self.loop.now < deadline, f"not within {within} s: {self.problems()}"
            await asyncio.sleep(every)
        return found

    def problems(self):
        """Return the degradations of all running pods."""
        running = [node.process for node in self.nodes.values() if node.process]
        return {(each.name, found.reason): found.message for each in running for found in each.service.degradations()}

    async def on(self, process, coroutine):
        """Run a client's call in a process. Returns None if that ends first, or answers with an error."""
        task = self.loop.create_task(coroutine, context=process.context.copy())
        process.calls.append(task)
        await asyncio.wait([task])
        with suppress(ServiceError, asyncio.CancelledError):
            return task.result()
        return None

    # Clients
    def publish(self, address, count=1, size=0, process=None):
        """Publish without a name. The task returns whether all messages were confirmed."""
        process = process or self.primary
        return asyncio.ensure_future(self.on(process, self._publish(process, self._messages(address, count, size))))

    async def publish_messages(self, process, messages):
        await self.on(process, self._publish(process, messages))

    async def publish_transient(self, process, address):
        """Use up a sequence number on the primary alone."""
        await self.on(process, self._publish(process, [message(address, TRANSIENT, transient=True)]))

    async def publish_numbered(self, process, address, count):
        """Publish as one named publisher, which first sends again whatever was not confirmed."""
        if not self._unconfirmed:
            self._unconfirmed = self._messages(address, count, self.random.choice([0, 0, 5000]))
        messages, first = self._unconfirmed, self._next_number
        if await self.on(process, self._publish(process, messages, "numbered", first)) and first == self._next_number:
            self._unconfirmed, self._next_number = [], first + len(messages)

    def unconfirmed(self):
        """Return the bodies that the named publisher will send again."""
        return {each.body for each in self._unconfirmed}

    def _messages(self, address, count, size):
        first, self._created = self._created, self._created + count
        return [
            message(address, (b"%d" % n).ljust(size), priority=n % 2, **({"ttl_ms": 1 << 30} if n % 5 == 0 else {}))
            for n in range(first, self._created)
        ]

    async def _publish(self, process, messages, name="", first=1):
        if not process.hub:
            return False
        publisher = RecordingPublisher(process.hub, name, first)
        try:
            publisher.send(messages)
            for each in messages:
                for queue in _queues_of(each.address):
                    self.copies[queue, each.body].add(process.name)
            while len(publisher.poll()) < len(messages):
                publisher.changed.clear()
                await publisher.changed.wait()
        finally:
            publisher.session.close()
        accepted = [
            each for each, outcome in zip(messages, publisher.poll(), strict=True) if outcome in (CONFIRMED, DUPLICATE)
        ]
        if process.alive:
            pairs = [
                (queue, each.body) for each in accepted if not each.transient for queue in _queues_of(each.address)
            ]
            self.confirmed.update(pairs)
            self._check_copies(process, pairs)
        return process.alive and len(accepted) == len(messages)

    def _check_copies(self, process, confirmed):
        """Record an error if a message that is still needed was confirmed with too few copies."""
        minimum = process.service._minimum.required
        needed = [pair for pair in confirmed if pair not in self.requested and pair[1] not in self.corrupted]
        holders = {pair: self.copies[pair] | self.copies[self.dead_letter_queue, pair[1]] for pair in needed}
        if few := [pair for pair in needed if len(holders[pair]) < minimum]:
            self.errors.append(AssertionError(f"confirmed with fewer than {minimum} copies: {_short(few)}"))

    async def consume(self, process, queue, count):
        """Receive up to `count` messages, and acknowledge a random subset."""

        async def consume():
            if not process.hub:
                return
            consumer = RecordingConsumer(process.hub, queue, credit=count, prefetch=count)
            try:
                await asyncio.sleep(0.02)
                consumer.poll()
                chosen = [each for each in consumer.received if process.listening and self.random.random() < 0.7]
                for delivery in chosen:
                    self.requested.add((queue, delivery.message.body))
                    consumer.settle(delivery.number)
                with suppress(TimeoutError):
                    await consumer.until(lambda: len(consumer.settled) >= len(chosen) or consumer.session.failure)
                if process.alive:
                    self.settled.update(
                        (queue, each.message.body) for each in chosen if each.number in consumer.settled
                    )
            finally:
                consumer.close()

        await self.on(process, consume())

    # Checks
    async def contents(self, queue):
        found, position = [], 0
        while True:
            assert self.primary, f"no primary: {self.problems()}"
            page = await self.on(self.primary, self.primary.hub.queue(queue).browse(position, 1000))
            found += [delivery.message.body for delivery in page.deliveries]
            if not (position := page.next):
                return found

    async def check_messages(self):
        """Assert that the primary has exactly what its clients may expect."""
        held = [(queue, body) for queue in self.queues for body in await self.contents(queue) if body != TRANSIENT]
        moved = {body for queue, body in held if queue == self.dead_letter_queue}
        lost = _short(pair for pair in self.confirmed - self.requested - set(held) if pair[1] not in moved)
        assert not lost, f"confirmed messages are lost: {lost}"
        for process in self.processes:
            if process.pod.primary and not process.pod.volume.verified:  # it serves what its own recovery found
                self.repeatable |= process.interrupted
        once = [(queue, body) for queue, body in held if body not in self.repeatable]
        returned = _short(self.settled.intersection(once))
        assert not returned, f"settled messages have returned: {returned}"
        duplicated = _short(Counter(once) - Counter(set(once)))
        assert not duplicated, f"messages are duplicated: {duplicated}"

    async def check_replicas(self):
        """Assert that all in-sync replicas hold the same messages, marks and catalog."""
        await self.until(self.all_in_sync)
        await self.on(self.primary, self.primary.hub.flush())
        expected, deliveries = await _describe(self.primary)
        for name in self.primary.pod.members()[1:]:
            replica = self.nodes[name].process.pod.volume.replica
            found, counts = await _describe(self.nodes[name].process)
            assert found == expected, f"{name} differs from the primary"
            assert all(map(int.__ge__, counts, deliveries, strict=False)), f"{name} has missed deliveries"
            for index in replica.storage.preloaded.values():
                index.finish_replay()  # as at a promotion
                assert index.recovered_bytes == sum(entry.size for entry in _entries(index)), f"{name} miscounts bytes"
            assert replica.storage.persistent.stats.messages == len(found[1]), f"{name} leaks bodies"

    async def compare_replicas(self):
        """Run the Store's own comparison, unless the primary is stuck. Assert that no repair so far was a surprise."""
        if primary := self.primary:
            try:
                async with asyncio.timeout(COMPARISON_SECONDS):
                    await self.on(primary, primary.pod.primary.comparison.compare())
            except TimeoutError:
                assert primary.paused is not None or self.problems(), "the comparison of a healthy Store hangs"
        repairs = [line for line in self.log if DIFFERS in line]
        assert len(repairs) == self.provoked_repairs, f"expected {self.provoked_repairs} repairs: {repairs}"


def _entries(index):
    return [entry for seqs in held_by(index) for entry in index.read(seqs) if entry.persistent]


async def _describe(process):
    """Return what a replica holds, and the delivery count of each message."""
    volume = process.pod.volume
    indexes = {
        (uid, n): index for uid, levels in sorted(volume.replica.queues.items()) for n, index in enumerate(levels)
    }
    entries = [(key, entry) for key, index in indexes.items() for entry in _entries(index)]
    bodies = await volume.replica.storage.persistent.fetch(sorted({e.id for _, e in entries if e.body is None}))
    assert None not in bodies, f"{process.name} lacks bodies"
    held = [(key, entry._replace(deliveries=0)) for key, entry in entries]
    marks = {key: index.marks() for key, index in indexes.items()}
    return (held, bodies, marks, await volume.replica.catalog()), [entry.deliveries for _, entry in entries]


def _short(pairs):
    return sorted((queue, body.strip()) for queue, body in pairs)


def _queues_of(address):
    return ("plain", "ranked") if address == "both" else (address,)


def _manifest(kind, name, spec):
    metadata = {"name": name, "namespace": IDENTITY[0], "uid": f"uid-{name}"}
    return {"apiVersion": "forebay.dev/v1alpha1", "kind": kind, "metadata": metadata, "spec": dict(spec)}


@contextmanager
def _captured(loop, log):
    def record(_, level, event):
        process = PROCESS.get()
        if process and process.alive and event["event"] != "starting queue":
            log.append(f"{loop.now:8.3f}   {process.name}: {event}")
        raise structlog.DropEvent

    before = structlog.get_config()
    structlog.configure(processors=[structlog.processors.format_exc_info, record], cache_logger_on_first_use=False)
    logging.disable(logging.CRITICAL)
    try:
        yield
    finally:
        logging.disable(logging.NOTSET)
        structlog.configure(**before)


class _Task(asyncio.Task):
    """Hashes by creation order instead of by address, so that a set of tasks iterates alike in every run."""

    def __init__(self, coroutine, *, loop, **options):
        self._number = next(loop.task_numbers)  # the base class hashes the task when it registers it
        super().__init__(coroutine, loop=loop, **options)

    def __hash__(self):
        return self._number


def _create_task(loop, coroutine, context=None, **options):
    task = _Task(coroutine, loop=loop, context=context, **options)
    if process := (context.get(PROCESS) if context else PROCESS.get()):
        process.tasks[task] = None
        task.add_done_callback(process.tasks.pop, context=Context())
    return task


def simulate(scenario, seed=0, mirrors=2):
    """Run `await scenario(world)` and return its result. A failure gets the seed and the log as notes."""
    loop, log = VirtualLoop(Random(seed)), Log()
    loop.set_task_factory(_create_task)
    loop.set_exception_handler(lambda _, context: log.append(str(context)))
    parent = SHARED_MEMORY if os.access(SHARED_MEMORY, os.W_OK) else None
    with simulated(), _captured(loop, log), tempfile.TemporaryDirectory(prefix="simulation-", dir=parent) as root:
        world = World(loop, Path(root), mirrors, log)
        try:
            result = loop.run_until_complete(scenario(world))
            loop.run_until_complete(world.compare_replicas())
            if world.errors:
                raise world.errors[0]
        except Exception as error:
            error.add_note("\n".join([f"seed {seed}", *log]))
            raise
        finally:
            _end(world)
    return result


def scenario(test):
    """Turn `async def test(world, ...)` into a test that runs on a simulated Store with three pods in sync."""

    @wraps(test)
    def run(**fixtures):
        async def started(world):
            await world.start()
            await test(world, **fixtures)

        simulate(started)

    signature = inspect.signature(test)
    run.__signature__ = signature.replace(parameters=list(signature.parameters.values())[1:])
    del run.__wrapped__
    return run


def _end(world):
    loop = world.loop
    for node in world.nodes.values():
        node.start = int
    for process in world.processes:
        process.alive = False
        loop.resume(process)
    while tasks := asyncio.all_tasks(loop):
        for task in tasks:
            task.cancel()
        loop.run_until_complete(asyncio.wait(tasks, timeout=1))
    loop.run_until_complete(loop.shutdown_asyncgens())
    loop.run_until_complete(asyncio.sleep(0.1))
    for process in world.processes:
        process.close_files()
    loop.close()
