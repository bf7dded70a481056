"""The worker pool with real upstream clients: failing or stalled trackers leak no resources."""

import asyncio
from contextlib import asynccontextmanager
from random import Random

import pytest

from forebay.announcer.forwarding.dispatcher import Dispatcher
from forebay.announcer.forwarding.forwarders import ForwarderCondition
from forebay.announcer.forwarding.outcome import FailureCause
from forebay.announcer.forwarding.settings import ForwardingSettings
from forebay.announcer.forwarding.status import forwarder_statuses
from forebay.announcer.forwarding.worker_pool import WorkerPool
from forebay.announcer.upstream.upstreams import UpstreamClient
from forebay.common.clock import SystemClock
from support.announcer.dispatcher_harness import announce, spec
from support.announcer.trackers import HttpTracker, bencoded_reply
from support.common.eventually import eventually
from support.common.open_files import open_files
from support.common.ports import free_port

pytestmark = pytest.mark.slow


class ForwardingStack:
    def __init__(self, specs, settings):
        self.clock = SystemClock()
        self.upstreams = UpstreamClient(self.clock)
        self.dispatcher = Dispatcher(settings, Random(0), self.clock.monotonic())
        self.dispatcher.configure(settings, specs, self.clock.monotonic())
        self.outcomes = []
        self.pool = WorkerPool(self.dispatcher, self.upstreams.announce, self.add_upstream_peers, self.clock)

    def handle_announce(self, torrent="torrent", initial=False):
        self.dispatcher.handle_announce(announce(torrent), lambda _: not initial, self.clock.monotonic())

    def add_upstream_peers(self, announce, forwarder, answer):
        self.outcomes.append((forwarder, answer))

    def states(self):
        return {status.name: status for status in forwarder_statuses(self.dispatcher, self.clock.monotonic())}

    async def idle(self):
        await eventually(lambda: self.pool.status().pending == 0)


@asynccontextmanager
async def running_pool(specs, **settings):
    tasks = asyncio.all_tasks()
    harness = ForwardingStack(specs, ForwardingSettings(**settings))
    pool_task = asyncio.create_task(harness.pool.run())
    try:
        yield harness
    finally:
        pool_task.cancel()
        await asyncio.wait([pool_task])
        await harness.upstreams.close()
        await eventually(lambda: asyncio.all_tasks() <= tasks)


async def test_each_forwarder_records_the_outcome_of_its_own_tracker(tracker, udp_tracker):
    specs = [spec("udp", udp_tracker.url()), spec("dead", f"http://127.0.0.1:{free_port()}/announce")]
    specs += [
        spec(path, tracker.url(f"/{path}")) for path in ("announce", "gzip", "404", "429", "never", "retry-in-ten")
    ]
    async with running_pool(specs) as harness:
        harness.handle_announce(initial=True)
        await eventually(lambda: len({name for name, _ in harness.outcomes}) == len(specs))
        states = harness.states()
    assert sorted(name for name, state in states.items() if state.samples) == ["announce", "gzip", "udp"]
    assert {name: states[name].last_error_cause for name in ("dead", "404", "429", "never")} == {
        "dead": FailureCause.CONNECTION_REFUSED,
        "404": FailureCause.REJECTED,
        "429": FailureCause.TOO_MANY_REQUESTS,
        "never": FailureCause.RETRY_NEVER,
    }
    assert states["429"].condition is ForwarderCondition.SUSPENDED
    assert states["retry-in-ten"].condition is ForwarderCondition.ENABLED


async def test_repeated_tracker_failures_leak_no_sockets(tracker, scale):
    tracker.replies["/refusal"] = bencoded_reply(failure_reason="unregistered torrent")
    before = open_files()
    async with running_pool([spec(url=tracker.url("/refusal"))], fail_threshold=0, attempts=1) as harness:
        for number in range(1000 * scale):
            harness.handle_announce(f"t{number}")
        await harness.idle()
        assert len(tracker.requests) == 1000 * scale
        assert tracker.connections <= 20
    await eventually(lambda: tracker.open == 0)
    await eventually(lambda: open_files() <= before)


async def test_a_tracker_that_never_answers_is_suspended_and_leaves_no_connection(tracker):
    async with running_pool([spec(url=tracker.url("/silent"), timeout=0.05)], workers=3, attempts=1) as harness:
        for number in range(30):
            harness.handle_announce(f"t{number}")
        await eventually(lambda: harness.states()["one"].cause is FailureCause.TIMEOUT)
    await eventually(lambda: tracker.open == 0)


async def test_stalled_trackers_do_not_block_worker_pool_shutdown():
    tracker = HttpTracker()
    await tracker.start()
    async with running_pool([spec(url=tracker.url("/silent"))]) as harness:
        for number in range(50):
            harness.handle_announce(f"t{number}")
        await eventually(lambda: tracker.open == 10)
    await eventually(lambda: tracker.open == 0)
    await tracker.stop()


async def test_misbehaving_trackers_use_bounded_workers_tasks_and_connections(tracker, udp_tracker, scale):
    udp_tracker.drop_connects = 10**9
    paths = ("/silent", "/endless", "/reset", "/long", "/loop")
    specs = [spec(path.strip("/"), tracker.url(path), timeout=0.2) for path in paths]
    specs.append(spec("close-ends-it", tracker.url("/close-ends-it")))
    specs.append(spec("udp", udp_tracker.url(), timeout=0.2))
    tasks, files = len(asyncio.all_tasks()), open_files()
    async with running_pool(specs, workers=5, max_workers=10, attempts=1) as harness:
        before = len(asyncio.all_tasks())
        for number in range(20 * scale):
            harness.handle_announce(f"t{number}")
        while harness.pool.status().pending > sum(state.held for state in harness.states().values() if state.cause):
            await asyncio.sleep(0.05)
            assert harness.pool.workers <= 10
            assert len(asyncio.all_tasks()) - before <= 10 + 5 * len(specs) + len(tracker.tasks)
        assert tracker.max_open <= 2 * 5 * len(specs), "one that was given up may still be closing"
        states = harness.states()
    assert {name for name, state in states.items() if state.samples} == {"close-ends-it"}
    assert {states["silent"].condition, states["udp"].condition} == {ForwarderCondition.SUSPENDED}
    await eventually(
        lambda: (tracker.open, open_files() <= files, len(asyncio.all_tasks()) <= tasks) == (0, True, True)
    )


async def test_url_passkey_is_redacted_from_the_failure_reason(tracker):
    reason = "k-12345678 of http://t.example/?k=1 is unknown"
    tracker.replies["/k-12345678/announce"] = bencoded_reply(failure_reason=reason, retry_in="never")
    async with running_pool([spec("one", tracker.url("/k-12345678/announce"))]) as harness:
        harness.handle_announce(initial=True)
        await harness.idle()
        assert harness.states()["one"].reason == "… of http://t.example is unknown"
