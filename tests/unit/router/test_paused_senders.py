"""A sender stays paused while its recipient works, and threads that wait for each other go on. Time is virtual."""

import asyncio
from collections import Counter
from contextlib import AsyncExitStack
from dataclasses import replace
from itertools import count, permutations
from types import SimpleNamespace

import pytest

from forebay.client.router import FlowSettings, OutboxSettings, ProcessSettings, QueueLimits
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.endpoint import handlers
from forebay.protocols.router.endpoint.wait_probes import WaitProbes
from forebay.router.gateway import embedded, gateway
from support.router.simulation import simulate
from support.router.threads import Inbox, cut_short

HIGH = 20
BATCH = 5
BLOCK_LIMIT = 3.0
LONG = 20.0
"""Seconds in which the block limit passes several times."""
SLOW = 0.5
"""Seconds per message with which a full queue takes longer than the block limit to drain."""
SETTINGS = ProcessSettings(
    queue=QueueLimits(high=HIGH, low=HIGH // 2),
    flow=FlowSettings(block_limit=BLOCK_LIMIT),
    outbox=OutboxSettings(window_messages=10 * HIGH),
    shutdown_timeout=0.1,
)
everywhere = pytest.mark.parametrize("place", ["process", "router", "grpc", "udp"])
any_arrangement = pytest.mark.parametrize(
    "arrangement", [(names, order) for names in ("abc", "cba") for order in (1, -1)], ids=str
)
"""The names of the threads, and the direction in which they start."""
STALLED = "skal-recipient-stalled"


@pytest.fixture(autouse=True)
def _small_limits_and_virtual_turns(monkeypatch):
    monkeypatch.setattr(embedded, "SETTINGS", SETTINGS)
    monkeypatch.setattr(handlers, "time", SimpleNamespace(monotonic=lambda: asyncio.get_running_loop().time()))


class Network:
    """Starts threads in one process, in processes of one router, or on alternate sides of a link."""

    def __init__(self, simulation, place, stack):
        self.simulation = simulation
        self.until = simulation.until
        self._place = place
        self._stack = stack
        self._numbers = count()
        self._process = None

    async def thread(self, name, handler=None, **options):
        is_west = self._place in ("grpc", "udp") and next(self._numbers) % 2
        node = self.simulation.west if is_west else self.simulation.east
        if self._process is None or self._place != "process":
            process = embedded.EmbeddedProcess(name, node.processes, (), self.simulation.loop)
            self._process = await self._stack.enter_async_context(cut_short(process))
        return await self._process.thread(name, handler, **options)

    async def arrange(self, arrangement, *roles):
        """Start a thread for each handler, and return the threads in the order of the handlers."""
        names, order = arrangement
        named = list(zip(names, roles, strict=False))
        return [await self.thread(name, handler) for name, handler in named[::order]][::order]

    def produce(self, thread, recipient):
        """Send without end, and await `drain` after each batch."""

        async def produce():
            while True:
                for _ in range(BATCH):
                    thread.send(recipient.address, "job")
                await asyncio.sleep(0.25)  # An xoff arrives before the next batch.
                await thread.drain()

        self._stack.callback(asyncio.create_task(produce()).cancel)

    @property
    def alarms(self):
        return [alarm for node in (self.simulation.east, self.simulation.west) for alarm in node.switch.alarms.raised()]


def run(scenario, place="router"):
    async def main(simulation):
        async with AsyncExitStack() as stack:
            await scenario(Network(simulation, place, stack))

    simulate(main, "udp" if place == "udp" else "grpc", rtt=0.02)


def working_for(seconds):
    async def work(thread, message):
        await asyncio.sleep(seconds)

    return work


async def longest_queue(thread, seconds=8 * BLOCK_LIMIT):
    longest = 0
    for _ in range(int(seconds * 4)):
        await asyncio.sleep(0.25)
        longest = max(longest, len(thread.queue))
    return longest


async def longest_queues(threads, seconds):
    return await asyncio.gather(*(longest_queue(thread, seconds) for thread in threads))


def fill(sender, recipient, messages, name="job", **fields):
    """Send messages, and keep the sender's handler from starting before the real xoff arrives."""
    for _ in range(messages):
        sender.send(recipient.address, name, fields=fields)
    sender.gate.pause(recipient.address)


@everywhere
@pytest.mark.slow
def test_sender_stays_paused_while_its_recipient_works(place):
    async def scenario(network):
        worker = await network.thread("worker", working_for(SLOW))
        network.produce(await network.thread("producer"), worker)
        assert HIGH - 1 <= await longest_queue(worker) < HIGH + BATCH
        assert network.alarms == []

    run(scenario, place)


@pytest.mark.slow
def test_many_senders_stay_paused():
    async def scenario(network):
        worker = await network.thread("worker", working_for(SLOW))
        for number in range(10):
            network.produce(await network.thread(f"producer-{number}"), worker)
        assert await longest_queue(worker) <= HIGH + 10 * BATCH
        assert network.alarms == []

    run(scenario)


@pytest.mark.slow
def test_sender_stays_paused_while_its_recipient_waits_for_a_slow_thread():
    async def scenario(network):
        last = await network.thread("last", working_for(2 * BLOCK_LIMIT))

        async def forward(thread, message):
            thread.send(last.address, "job")
            await thread.drain()

        middle = await network.thread("middle", forward)
        network.produce(await network.thread("producer"), middle)
        assert await longest_queue(middle, 2 * LONG) < HIGH + BATCH
        assert [(alarm.name, alarm.origin) for alarm in network.alarms] == [(STALLED, middle.address)]

    run(scenario)


@pytest.mark.parametrize("place", ["process", "grpc"])
@pytest.mark.parametrize("kind", ["producer", "handler", "callback"])
@pytest.mark.slow
def test_stalled_recipient_gets_one_message_in_each_interval_and_is_named_until_it_recovers(place, kind):
    async def scenario(network):
        async def forward(thread, message):
            thread.send(viewer.address, "news")

        async def forward_later(thread, message):
            asyncio.get_running_loop().call_later(0.015, thread.send, viewer.address, "news")
            await asyncio.sleep(0.01)  # The turn is over when the message is sent.

        async def produce():
            for _ in range(HIGH):
                await hub.drain()
                await forward(hub, None)

        inbox = Inbox(stalled=True)
        viewer = await network.thread("viewer", inbox)
        hub = await network.thread("hub", forward_later if kind == "callback" else forward)
        fill(hub, viewer, HIGH + 1)
        if kind == "producer":
            producing = asyncio.create_task(produce())
        else:
            for _ in range(HIGH):
                hub.send("hub", "news")
        await asyncio.sleep(BLOCK_LIMIT - 0.1)
        assert (len(viewer.queue), network.alarms) == (HIGH, [])
        await asyncio.sleep(4 * BLOCK_LIMIT)
        assert len(viewer.queue) == HIGH + (8 if kind == "callback" else 4)  # The next message is already begun.
        [alarm] = network.alarms
        assert (alarm.name, alarm.origin) == (STALLED, hub.address)
        assert viewer.address in alarm.comment
        inbox.open.set()
        await network.until(lambda: len(inbox.messages) == 2 * HIGH + 1 and not network.alarms, limit=BLOCK_LIMIT)
        if kind == "producer":
            await producing

    run(scenario, place)


@pytest.mark.parametrize(("seconds", "expected"), [(SLOW, [True, False]), (1.5 * BLOCK_LIMIT, [True])])
@pytest.mark.slow
def test_alarm_ends_during_a_pause_unless_the_recipient_keeps_stalling(seconds, expected):
    async def scenario(network):
        changes, durations = [], [2 * BLOCK_LIMIT]
        network.simulation.east.switch.alarms.watch(lambda alarm: changes.append(alarm.on))

        async def work(thread, message):
            await asyncio.sleep(durations.pop() if durations else seconds)

        sender = await network.thread("sender")
        fill(sender, await network.thread("worker", work), 3 * HIGH)
        await asyncio.sleep(5 * BLOCK_LIMIT)
        assert sender.gate.paused
        assert changes == expected

    run(scenario, "process")


@pytest.mark.parametrize(("kind", "extra"), [("producer", BATCH), ("handler", 4)])
@pytest.mark.slow
def test_recipient_with_a_raised_handler_limit_is_not_stalled(monkeypatch, kind, extra):
    flow = FlowSettings(block_limit=BLOCK_LIMIT, handler_limit=4 * 3600)
    monkeypatch.setattr(embedded, "SETTINGS", replace(SETTINGS, flow=flow))

    async def scenario(network):
        async def forward(thread, message):
            thread.send(renderer.address, "job")

        renderer, sender = await network.thread("renderer", working_for(3600)), await network.thread("sender", forward)
        fill(sender, renderer, HIGH + 1)
        if kind == "handler":
            network.produce(await network.thread("source"), sender)
        else:
            network.produce(sender, renderer)
        assert await longest_queue(renderer, 20 * BLOCK_LIMIT) == HIGH + extra
        assert network.alarms == []

    run(scenario, "process")


def test_alarm_names_a_stalled_member_that_keeps_a_send_window_full_until_the_sender_ends():
    async def scenario(network):
        member = await network.thread("member", working_for(1000))
        member.join("workers")
        sender = await network.thread("sender")
        while not sender.gate.paused:
            sender.send("workers", "job", balanced=True)
            await asyncio.sleep(0)
        sender.send("workers", "job", balanced=True)
        await network.until(lambda: network.alarms, limit=2 * BLOCK_LIMIT)
        assert member.address in network.alarms[0].comment
        sender.stop()
        await network.until(lambda: not network.alarms, limit=1)

    run(scenario)


@pytest.mark.parametrize("holder", [0, 1])
@pytest.mark.slow
def test_producer_that_holds_a_lock_which_its_worker_needs_goes_on_at_the_block_limit(holder):
    async def scenario(network):
        lock, changes = asyncio.Lock(), []
        network.simulation.east.switch.alarms.watch(changes.append)

        async def work(thread, message):
            async with lock:
                pass

        async def produce(holds_lock):
            async with lock if holds_lock else asyncio.Lock():
                fill(producer, worker, HIGH + 1)
                await producer.drain()
            producer.send("worker", "job")

        worker, producer = await network.thread("worker", work), await network.thread("producer")
        async with asyncio.timeout(BLOCK_LIMIT + 1):
            await asyncio.gather(produce(holder == 0), produce(holder == 1))
            await network.until(lambda: not len(worker.queue))
        assert [alarm.name for alarm in changes[:1]] == [STALLED]

    run(scenario)


@pytest.mark.slow
def test_sender_resumes_at_the_block_limit_if_its_probes_get_no_answer(monkeypatch):
    monkeypatch.setattr(WaitProbes, "received", lambda *_: None)

    async def scenario(network):
        network.produce(await network.thread("producer"), await network.thread("worker", working_for(SLOW)))
        assert await network.until(lambda: network.alarms) < 2 * BLOCK_LIMIT

    run(scenario)


@everywhere
@pytest.mark.parametrize("length", [2, 5])
@pytest.mark.slow
def test_threads_that_fill_each_others_queues_handle_every_message(place, length):
    handled = []

    async def scenario(network):
        async def pass_on(thread, message):
            handled.append(len(thread.queue))
            if hops := message.fields["hops"]:
                thread.send(successors[thread].address, "job", fields={"hops": hops - 1})
                await thread.drain()

        ring = [await network.thread(f"thread-{number}", pass_on) for number in range(length)]
        successors = dict(zip(ring, [*ring[1:], ring[0]], strict=True))
        for thread in ring:
            fill(thread, successors[thread], 2 * HIGH, hops=3)
        await network.until(lambda: len(handled) == length * 2 * HIGH * 4, limit=10 * BLOCK_LIMIT)
        assert max(handled) < 3 * HIGH
        assert {alarm.name for alarm in network.alarms} == {"skal-block-limit"}
        assert all("wait for each other" in alarm.comment for alarm in network.alarms)

    run(scenario, place)


@everywhere
@pytest.mark.parametrize("call", ["request", "send_confirmed"])
@pytest.mark.quick("send_confirmed-process")
def test_paused_thread_answers_its_recipient_while_its_producer_stays_paused(place, call):
    answers = []

    async def scenario(network):
        async def answer(thread, message):
            thread.reply(message, "answer")

        async def work(thread, message):
            await asyncio.sleep(SLOW)
            answers.append(await getattr(thread, call)(message.sender, "question"))

        worker = await network.thread("worker", work)
        network.produce(await network.thread("producer", answer), worker)
        assert await longest_queue(worker, 30) < HIGH + BATCH
        assert len(answers) > 2 * HIGH

    run(scenario, place)


@pytest.mark.slow
def test_handler_that_asks_through_another_thread_gets_its_answers():
    answers = []

    async def scenario(network):
        async def answer(thread, message):
            thread.reply(message, "answer")

        async def work(thread, message):
            await asyncio.sleep(SLOW)
            answers.append(await client.request(message.sender, "question"))
            await client.drain()

        worker, client = await network.thread("worker", work), await network.thread("client")
        network.produce(await network.thread("producer", answer), worker)
        assert await longest_queue(worker, 40) < HIGH + BATCH
        assert len(answers) > 2 * HIGH

    run(scenario, "process")


@pytest.mark.slow
@any_arrangement
def test_senders_outside_a_cycle_pause_in_place_of_the_thread_that_ends_it(arrangement):
    answers = []

    async def scenario(network):
        async def work(thread, message):
            await asyncio.sleep(SLOW)
            answers.append(await thread.request(message.sender, "question"))

        async def dispatch(thread, message):
            if message.name == "job":
                thread.send(worker.address, "job")
            else:
                thread.reply(message, "answer")

        worker, middle, producer = await network.arrange(arrangement, work, dispatch, None)
        network.produce(producer, middle)
        assert await longest_queue(worker, 60) < 2 * (HIGH + BATCH)
        assert len(answers) > 4 * HIGH

    run(scenario)


@any_arrangement
@pytest.mark.parametrize("place", ["process", "grpc"])
@pytest.mark.slow
def test_thread_that_adds_to_no_full_queue_ends_a_cycle(place, arrangement):
    results = []

    async def scenario(network):
        async def split(thread, message):
            for _ in range(BATCH):
                thread.send(message.sender, "result")
                await thread.drain()

        async def collect(thread, message):
            await asyncio.sleep(0.1)
            results.append(len(thread.queue))

        client, splitter = await network.arrange(arrangement, collect, split)
        fill(client, splitter, 2 * HIGH)  # The thread that must not go on has the fuller queue.
        fill(splitter, client, HIGH + 1)
        await network.until(lambda: results)
        await asyncio.sleep(0.5)
        assert len(splitter.queue) >= 2 * HIGH - 1
        await network.until(lambda: len(results) == HIGH + 1 + 2 * HIGH * BATCH, limit=60)
        # A link delays the xoff.
        assert place != "process" or max(results) <= HIGH + 1

    run(scenario, place)


@any_arrangement
@pytest.mark.slow
def test_queues_stay_near_their_limits_if_every_thread_of_a_cycle_adds_to_one(arrangement):
    results = []

    async def scenario(network):
        async def dispatch(thread, message):
            await asyncio.sleep(0.01)
            if message.name == "job":
                thread.send(splitter.address, "job")
            else:
                results.append(message)

        async def split(thread, message):
            for _ in range(BATCH):
                thread.send(message.sender, "result")
                await thread.drain()

        dispatcher, splitter, source = await network.arrange(arrangement, dispatch, split, None)
        fill(dispatcher, splitter, HIGH + 1)
        fill(source, dispatcher, HIGH + 1)
        network.produce(source, dispatcher)
        assert max(await longest_queues([dispatcher, splitter], 30)) < 2.5 * HIGH
        assert len(results) > 20 * HIGH

    run(scenario, "process")


@any_arrangement
def test_thread_whose_handler_awaits_a_reply_from_its_cycle_is_not_flooded(arrangement):
    lengths = []

    async def scenario(network):
        async def ask(thread, message):
            lengths.append(len(thread.queue))
            if len(lengths) == 1:
                await thread.request(first.address, "question", timeout=60)

        async def forward(thread, message):
            if message.name == "job":
                thread.send(splitter.address, "job")
            else:
                thread.reply(message, "answer")

        async def split(thread, message):
            for _ in range(BATCH):
                thread.send(asker.address, "result")
                await thread.drain()

        asker, first, splitter = await network.arrange(arrangement, ask, forward, split)
        fill(asker, first, HIGH)
        asker.gate.resume(first.address)
        fill(first, splitter, HIGH + 1)
        fill(splitter, asker, HIGH + 1)
        await network.until(lambda: len(lengths) == HIGH + 1 + (2 * HIGH + 1) * BATCH, limit=60)
        assert max(lengths) < 2.5 * HIGH

    run(scenario, "process")


@any_arrangement
@pytest.mark.slow
def test_producer_that_handles_its_results_slowly_is_not_flooded(arrangement):
    results = []

    async def scenario(network):
        async def echo(thread, message):
            thread.send(message.sender, "result")

        async def collect(thread, message):
            await asyncio.sleep(SLOW)
            results.append(message)

        client, server = await network.arrange(arrangement, collect, echo)
        network.produce(client, server)
        assert await longest_queue(client, 60) < 2 * (HIGH + BATCH)
        assert len(results) > 4 * HIGH

    run(scenario)


@pytest.mark.parametrize("members", [1, 3])
def test_members_that_fill_the_backlog_of_their_own_group_handle_every_message(members):
    pages = []
    links = 2 * SETTINGS.outbox.window_messages

    async def scenario(network):
        async def crawl(thread, message):
            pages.append(message)
            for _ in range(links if message.body else 0):
                thread.send("crawlers", "page", balanced=True)

        crawlers = [await network.thread(f"crawler-{number}", crawl) for number in range(members)]
        for crawler in crawlers:
            crawler.join("crawlers")
            crawler.send(crawler.address, "page", b"index")
        await network.until(lambda: len(pages) == members * (links + 1), limit=10 * BLOCK_LIMIT)

    run(scenario)


@pytest.mark.slow
def test_send_calls_wait_for_a_slow_recipient_even_if_they_are_rare(monkeypatch):
    monkeypatch.setattr(gateway, "IDLE_SECONDS", 1.0)

    async def scenario(network):
        inbox = Inbox(stalled=True)
        await network.thread("worker", inbox)
        request = pb.SendRequest(recipient="worker", messages=[pb.Message(name="job")] * (HIGH + 1))
        calls = network.simulation.east.gateway
        await calls.send(request, ())
        await asyncio.sleep(BLOCK_LIMIT)
        sending = asyncio.create_task(calls.send(request, ()))
        await asyncio.sleep(2 * BLOCK_LIMIT)
        assert not sending.done()
        inbox.open.set()
        await sending

    run(scenario)


@pytest.mark.slow
def test_two_producers_that_send_to_each_other_are_both_served():
    handled = Counter()

    async def scenario(network):
        async def work(thread, message):
            await asyncio.sleep(SLOW)
            handled[thread.name] += 1

        one, two = await network.thread("one", work), await network.thread("two", work)
        network.produce(one, two)
        network.produce(two, one)
        assert max(await longest_queues([one, two], 60)) < HIGH + BATCH
        assert min(handled.values()) > 4 * HIGH

    run(scenario)


@pytest.mark.parametrize(("place", "is_direct"), [("process", True), ("grpc", True), ("router", False)])
@pytest.mark.slow
def test_wait_that_probes_cannot_see_ends_at_the_block_limit(place, is_direct):
    handled = []

    async def scenario(network):
        permits = asyncio.Queue()

        async def grant(thread, message):
            permits.put_nowait(message)

        async def work(thread, message):
            await asyncio.sleep(SLOW)
            thread.send(producer.address, "ask")
            handled.append(await permits.get())

        async def forward(thread, message):
            thread.send(worker.address, "job")

        worker, producer = await network.thread("worker", work), await network.thread("producer", grant)
        network.produce(producer, worker if is_direct else await network.thread("middle", forward))
        # The producer sends one more batch when the worker stalls.
        assert await longest_queue(worker, LONG) < HIGH + 2 * BATCH
        assert len(handled) > HIGH

    run(scenario, place)


@pytest.fixture
def probes(monkeypatch):
    signals, received = [], WaitProbes.received

    def recording(self, thread, signal):
        signals.append(signal)
        received(self, thread, signal)

    monkeypatch.setattr(WaitProbes, "received", recording)
    return signals


@pytest.mark.slow
def test_threads_of_a_cycle_that_also_wait_for_a_slow_thread_send_few_probes(probes):
    async def scenario(network):
        slow = await network.thread("slow", working_for(SLOW))
        one, two = await network.thread("one", Inbox()), await network.thread("two", Inbox())
        for sender, recipient in [(one, two), (two, one), (one, slow), (two, slow)]:
            fill(sender, recipient, HIGH + 1)
        await asyncio.sleep(2 * BLOCK_LIMIT)
        assert one.gate.held
        assert len(probes) < 200

    run(scenario, "process")


@pytest.mark.slow
def test_threads_that_all_wait_for_each_other_go_on_with_few_probes(probes):
    size, handled = 10, []

    async def scenario(network):
        async def work(thread, message):
            handled.append(message)

        threads = [await network.thread(f"thread-{number}", work) for number in range(size)]
        for sender, recipient in permutations(threads, 2):
            for _ in range(HIGH):
                sender.send(recipient.address, "job")
        await network.until(lambda: handled, limit=BLOCK_LIMIT / 2)
        assert len(probes) < 2 * size**3
        await network.until(lambda: len(handled) == size * (size - 1) * HIGH, limit=10 * BLOCK_LIMIT)

    run(scenario, "process")


@everywhere
@pytest.mark.parametrize("caller", ["producer", "handler"])
@pytest.mark.slow
def test_timeout_around_drain_fires_only_with_until_room(place, caller, caplog):
    async def scenario(network):
        async def send(thread, _message=None):
            fill(thread, billing, HIGH + 1)
            await thread.drain()
            assert thread.gate.paused
            with pytest.raises(TimeoutError):
                async with asyncio.timeout(2 * LONG):
                    await thread.drain(until_room=True)
            inbox.open.set()
            await thread.drain(until_room=True)
            was_paused.set_result(thread.gate.paused)

        inbox, was_paused = Inbox(stalled=True), asyncio.Future()
        billing, shop = await network.thread("billing", inbox), await network.thread("shop", send)
        if caller == "handler":
            shop.send(shop.address, "start")
        else:
            await send(shop)
        async with asyncio.timeout(4 * LONG):
            assert not await was_paused

    run(scenario, place)
    assert caplog.text.count("until_room=True") == 1


@pytest.mark.slow
def test_handlers_that_drain_until_room_still_end_a_cycle():
    async def scenario(network):
        async def answer(thread, message):
            if message.name == "job":
                thread.send(message.sender, "done")
                await thread.drain(until_room=True)

        one, two = await network.thread("one", answer), await network.thread("two", answer)
        fill(one, two, 2 * HIGH)
        fill(two, one, 2 * HIGH)
        await asyncio.sleep(LONG)
        assert (len(one.queue), len(two.queue)) == (0, 0)

    run(scenario)
