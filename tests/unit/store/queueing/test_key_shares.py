"""Keys do not gather in the buffer of a busy consumer, and every consumer that can use its prefetch gets it."""

import pytest

from forebay.store.queueing.accounting.memory_usage import QueueMemory
from forebay.store.queueing.delivery import former_shares, key_share
from forebay.store.queueing.delivery.key_share import KeyShare
from support.common.fake_clock import FakeClock, settle
from support.common.power_loss import PowerLossDisk
from support.store.hub import CONFIRMED, HubHarness, RecordingConsumer, RecordingPublisher, message, queue

pytestmark = pytest.mark.slow


class Client(RecordingConsumer):
    """A consumer with a buffer, such as that of an AMQP library."""

    finished = 0

    @property
    def held(self):
        self.poll()
        return len(self.received) - self.finished

    async def finish(self, count=1):
        """Acknowledge the oldest deliveries."""
        self.settle(self.finished + 1, count)
        self.finished += count
        await settle()


class Queues(HubHarness):
    async def start(self, **spec):
        await self.open(queue("jobs", bindings=("key.*",), ordering_key="address", **spec))

    async def send(self, keys, each=1, **fields):
        publisher = RecordingPublisher(self.hub)
        publisher.send([message(f"key.{key}", b"", **fields) for _ in range(each) for key in keys])
        assert set(await publisher.outcomes(len(keys) * each)) == {CONFIRMED}

    def client(self, prefetch=50, **start):
        return Client(self.hub, "jobs", **{"credit": 1 << 20, "prefetch": prefetch, **start})

    async def work(self, client, jobs, seconds):
        """Let a client finish jobs one by one."""
        for _ in range(jobs):
            await self.pass_time(seconds)
            assert client.held
            await client.finish()


@pytest.fixture
async def queues():
    queues = Queues(PowerLossDisk(), FakeClock(), checked=False)
    yield queues
    await queues.close()


async def test_slow_job_holds_up_only_one_other_key(queues):
    await queues.start()
    await queues.send(range(20), each=2)
    slow, other = queues.client(), queues.client()
    await queues.work(other, 36, 0.1)
    assert (slow.held, other.held) == (2, 0)


@pytest.mark.parametrize("earlier_jobs", [1, 2, 5])
async def test_slow_job_after_ordinary_ones_gets_no_keys_for_as_long_as_others_work(queues, earlier_jobs):
    await queues.start()
    await queues.send(range(100))
    slow = queues.client()
    await queues.work(slow, earlier_jobs, 0.4)
    await queues.work(queues.client(prefetch=1), 70, 1)
    assert slow.held == 2


async def test_two_slow_jobs_in_a_row_do_not_end_the_bound(queues):
    await queues.start()
    await queues.send(range(200))
    slow, other = queues.client(prefetch=5), queues.client(prefetch=1)
    for jobs in (15, 60, 10, 10, 10, 10, 10):
        await queues.work(other, jobs, 0.4)
        await slow.finish()
    assert slow.held < 5


async def test_shorter_second_job_does_not_earn_the_whole_prefetch(queues):
    await queues.start()
    await queues.send(range(100))
    client, other = queues.client(), queues.client(prefetch=1)
    for jobs in (5, 2):
        await queues.work(other, jobs, 0.4)
        await client.finish()
    assert client.held == 4


async def test_consumer_that_begins_to_gather_gets_its_prefetch_after_one_partial_batch(queues):
    await queues.start()
    await queues.send(range(200))
    client, other = queues.client(), queues.client(prefetch=1)
    await queues.work(client, 3, 0.1)
    await queues.work(other, 3, 0.3)
    await client.finish(client.held)
    await queues.work(other, 18, 0.3)
    assert client.held == 50


@pytest.mark.parametrize("warm_up", [0, 3])
async def test_workers_that_start_one_after_another_leave_few_keys_behind_a_slow_job(queues, warm_up):
    await queues.start()
    await queues.send(range(100))
    slow = queues.client()
    await queues.work(slow, warm_up, 0.05)
    await queues.pass_time(0.3)
    await queues.work(queues.client(), 98 - warm_up, 0.04)
    assert slow.held == 2


async def test_consumer_with_long_concurrent_jobs_gets_its_prefetch_after_the_first(queues):
    await queues.start()
    await queues.send(range(200))
    pool, other = queues.client(), queues.client()
    for _ in range(2):
        await queues.work(other, 10, 0.3)
        await pool.finish(pool.held)
        assert pool.held == 50


async def test_earlier_quick_job_does_not_hide_that_handlers_overlap(queues):
    await queues.start()
    pool = queues.client()
    await queues.send(["quick"])
    await queues.work(pool, 1, 0)
    await queues.send(range(20))
    await queues.work(pool, 1, 0.4)
    await queues.work(pool, 1, 0.05)
    assert pool.held > 2


@pytest.mark.parametrize("first", [1, 2], ids=["together", "out of order"])
async def test_subscribing_again_keeps_what_a_consumer_has_earned(queues, first):
    await queues.start()
    await queues.send(range(200))
    client = queues.client()
    await queues.pass_time(1)
    client.settle(first, client.held - 1)
    client.session.close()
    await settle()
    assert (queues.client().held, queues.client().held) == (50, 2)


def test_only_the_latest_bounds_are_remembered():
    shares = former_shares.FormerShares()
    for connection in range(former_shares.MAX_SHARES + 1):
        shares.keep(str(connection), None)
    assert [shares.take(connection) is None for connection in ("0", "1", "1", "other")] == [False, True, False, False]


async def test_bounds_of_former_consumers_count_as_cache_and_are_freed_with_it(queues):
    await queues.start()
    live = queues.hub.queue("jobs").live
    for client in [queues.client() for _ in range(4)]:
        client.session.close()
    assert QueueMemory.of(live).cache == 4 * former_shares.SHARE_BYTES
    live.shrink()
    assert QueueMemory.of(live).cache == 2 * former_shares.SHARE_BYTES


async def test_consumer_with_long_jobs_is_tried_with_its_prefetch_only_once(queues):
    await queues.start()
    await queues.send(range(30))
    client = queues.client(prefetch=10)
    await queues.work(client, 12, 2)
    assert client.held == 2


async def test_consumer_that_gathers_a_batch_gets_it_soon_and_then_at_once(queues):
    await queues.start()
    await queues.send(range(200))
    client = queues.client()
    await queues.pass_time(key_share.STANDSTILL_SECONDS + 0.3)
    for _ in range(3):
        assert client.held == 50
        await client.finish(50)


async def test_consumer_that_gathers_a_batch_gets_it_beside_one_that_keeps_settling(queues):
    await queues.start()
    await queues.send(range(200))
    gathering = queues.client()
    await queues.work(queues.client(), 18, 0.3)
    assert gathering.held == 50


async def gather(queues, clients, keys, size):
    """Publish these keys one by one, to clients that acknowledge only full batches."""
    for key in keys:
        await queues.send([key])
        await queues.pass_time(0.2)
        for client in clients:
            if client.held >= size:
                await client.finish(size)


async def test_consumer_that_gathers_a_batch_gets_it_beside_one_that_could_take_everything(queues):
    await queues.start()
    first = queues.client()
    await gather(queues, [first], range(10), 5)
    second = queues.client()
    await gather(queues, [first, second], range(10, 60), 5)
    assert second.finished


async def test_consumer_that_waits_for_the_rest_of_its_batch_is_not_passed_over(queues):
    await queues.start()
    clients = [queues.client(), queues.client()]
    await queues.send(range(30))
    await queues.pass_time(1)
    for client in clients:
        await client.finish(client.held)
    await queues.send(range(20))
    for client in clients:
        await client.finish(client.held)
    await queues.send(range(18))
    await queues.pass_time(10)
    await gather(queues, clients, range(20, 40), 10)
    assert min(client.finished for client in clients) > 20


async def test_consumer_that_looks_ahead_earns_its_window(queues):
    await queues.start()
    await queues.send(range(60))
    client = queues.client(prefetch=5)
    for _ in range(2):
        while client.held < 5:
            await queues.pass_time(0.5)
        await client.finish()
    for _ in range(20):
        assert client.held == 5
        await client.finish()
        await queues.pass_time(0.1)


async def test_consumer_that_looks_ahead_earns_its_window_beside_one_that_keeps_settling(queues):
    await queues.start()
    await queues.send(range(100))
    client, other = queues.client(prefetch=5), queues.client(prefetch=1)
    for jobs in (14, 30, 0, 0):
        await queues.work(other, jobs, 0.4)
        assert client.held == 5
        await client.finish()


async def test_consumer_that_settles_out_of_order_has_no_bound(queues):
    await queues.start()
    await queues.send(range(200))
    client = queues.client()
    client.settle(2)
    await settle()
    assert len(await client.deliveries(51)) == 51


@pytest.mark.parametrize(
    ("first_ends", "spacing"), [((1.0, 1.5), 0.01), ((0.3, 1.0), 0.01), ((0.01, 1.0), 0.0002)], ids=str
)
def test_handlers_that_finish_in_order_and_apart_earn_their_number(first_ends, spacing):
    share = KeyShare()
    ends = list(first_ends)
    share.note_delivery(1, 0, 0.0)
    for number in range(1, 100):
        now = ends.pop(0)
        share.note_settlement(range(number, number + 1), len(ends) + 1, now)
        while len(ends) < min(share.bound, 40):
            share.note_delivery(number + len(ends) + 1, len(ends), now)
            ends.append(max(now + 1, ends[-1] + spacing))
    assert len(ends) == 40


async def test_burst_passes_a_consumer_whose_job_is_unusually_long(queues):
    await queues.start()
    slow, other = queues.client(), queues.client()
    for _ in range(3):
        await queues.send(range(30))
        while slow.held or other.held:
            for client in (slow, other):
                if client.held:
                    await client.finish(client.held)
    await queues.send(["long"])
    slow, other = (slow, other) if slow.held else (other, slow)
    await queues.pass_time(1)
    await queues.send(range(20))
    assert (slow.held, other.held) == (key_share.FIRST_BOUND, 19)


@pytest.mark.parametrize(
    ("spec", "start"),
    [
        ({}, {"credit": 50}),
        ({}, {"whole_prefetch": True}),
        ({}, {"exclusive": True}),
        ({"single_active_consumer": True}, {}),
    ],
    ids=["worker", "whole prefetch", "exclusive", "single active"],
)
async def test_consumer_has_no_bound_if_that_could_not_help(queues, spec, start):
    await queues.start(**spec)
    await queues.send(range(60))
    assert queues.client(**start).held == 50


async def test_lower_priority_gets_only_what_the_higher_has_no_prefetch_for(queues):
    await queues.start()
    high, low = queues.client(priority=1), queues.client()
    await queues.send(range(20))
    assert (high.held, low.held) == (20, 0)


@pytest.mark.parametrize(
    ("spec", "fields"),
    [
        ({"max_length": 5}, {}),
        ({"max_length": 5, "overflow": "reject-publish"}, {}),
        ({"max_bytes": 100}, {}),
        ({"ttl_ms": 0}, {}),
        ({}, {"ttl_ms": 100}),
    ],
)
async def test_bound_causes_no_loss(queues, spec, fields):
    await queues.start(**spec)
    client = queues.client()
    await queues.send(range(20), **fields)
    assert client.held == 20


async def test_patient_bound_gives_way_before_messages_expire(queues):
    await queues.start()
    client = queues.client(prefetch=10)
    await queues.send(range(12))
    await queues.work(client, 10, 5)
    await queues.send(range(20, 25), ttl_ms=3000)
    assert client.held == 2
    await queues.pass_time(4)
    assert client.held == 7


async def test_backlog_behind_full_consumers_needs_no_timer(queues):
    await queues.start()
    await queues.send(range(20))
    queues.client(prefetch=5)
    await queues.pass_time(2)
    assert queues.hub.queue("jobs").live.dispatcher.due_in() is None


async def test_removing_the_key_ends_the_bounds(queues):
    await queues.start()
    await queues.send(range(20))
    client = queues.client()
    assert client.held == 2
    await queues.apply(queue("jobs", bindings=("key.*",)))
    assert len(await client.deliveries(20)) == 20
