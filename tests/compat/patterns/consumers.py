"""Consumers of a Store: batches, pools, early and late acknowledgements, and retries."""

import asyncio
from collections import Counter, defaultdict, deque
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack, contextmanager
from threading import Barrier, Event

import pika

from compat.patterns.catalog import KEYED, pattern
from forebay.client import Store, make_message
from forebay.client.sync import SyncStore

BATCH = 50


def fill(site, keys, each=1):
    messages = [
        make_message(site.name, b"%d" % number, exchange="", headers={"key": str(key)})
        for number in range(each)
        for key in range(keys)
    ]
    with SyncStore(site.store, timeout=None) as store:
        store.publish_many(messages)


@contextmanager
def amqp_channel(site, prefetch):
    with pika.BlockingConnection(pika.URLParameters(f"{site.amqp_url}?stack_timeout=120")) as connection:
        channel = connection.channel()
        channel.basic_qos(prefetch_count=prefetch)
        yield channel


@contextmanager
def steady_neighbor(site):
    """Run another consumer, which keeps finishing messages."""

    def work():
        with amqp_channel(site, 1) as channel:
            for method, _, _ in channel.consume(site.name, inactivity_timeout=1):
                if stopped.wait(0.1):
                    return
                if method:
                    channel.basic_ack(method.delivery_tag)

    stopped = Event()
    with ThreadPoolExecutor() as pool:
        pool.submit(work)
        try:
            yield
        finally:
            stopped.set()


@pattern("full batches", queue=KEYED)
def subscribe_for_each_batch(site):
    fill(site, 3000)
    sizes = []
    with steady_neighbor(site), amqp_channel(site, BATCH) as channel:
        while sizes[-3:] != [BATCH] * 3:
            tags = []
            for method, _, _ in channel.consume(site.name, inactivity_timeout=0.25):
                tags += [method.delivery_tag] if method else []
                if not method or len(tags) == BATCH:
                    break
            channel.cancel()
            if tags:
                channel.basic_ack(tags[-1], multiple=True)
                sizes.append(len(tags))
    return "full batches"


@pattern(100, queue=KEYED)
def acknowledge_after_looking_ahead(site):
    fill(site, 3000)
    window, done = deque(), 0
    with steady_neighbor(site), amqp_channel(site, 10) as channel:
        for method, _, _ in channel.consume(site.name):
            window.append(method.delivery_tag)
            if len(window) == 10:
                channel.basic_ack(window.popleft())
                done += 1
            if done == 100:
                break
    return done


@pattern(32, queue=KEYED)
def pool_whose_threads_all_work_at_once(site):
    def work(_):
        job = consumer.receive()
        all_busy.wait()
        job.ack()
        return job.headers["key"]

    fill(site, 32)
    all_busy = Barrier(8)
    with SyncStore(site.store, timeout=None) as store, store.consume(site.name, prefetch=8) as consumer:
        with ThreadPoolExecutor(8) as pool:
            keys = set(pool.map(work, range(32)))
        assert consumer.flush()
    return len(keys)


@pattern([None, "0"], queue={})
def poll_with_a_timeout(site):
    with SyncStore(site.store, timeout=None) as store, store.consume(site.name) as consumer:
        nothing = consumer.receive(timeout=0.1)
        fill(site, 1)
        return [nothing, consumer.receive().body.decode()]


async def work_until(site, handle, results, count, workers=1, **options):
    """Run workers, each with its own connection, and return the first results of their handler."""
    async with AsyncExitStack() as stack:
        for _ in range(workers):
            store = await stack.enter_async_context(Store.connect(site.store))
            await stack.enter_async_context(store.worker(site.name, handle, shutdown_timeout=1, **options))
        return [await results.get() for _ in range(count)]


@pattern(["0", "1", "2"], queue=KEYED)
async def acknowledge_early_and_await_the_next_message(site):
    async def handle(job):
        key = job.headers["key"]
        if job.body == b"0":
            job.ack()
            await stops[key].wait()
            results.put_nowait(key)
        else:
            stops[key].set()

    stops, results = defaultdict(asyncio.Event), asyncio.Queue()
    await asyncio.to_thread(fill, site, 3, 2)
    return sorted(await work_until(site, handle, results, 3, concurrency=8, ack_frees_key=True))


def failing(times, results):
    """Return a handler that fails several times at each key's first message."""
    failures = Counter()

    async def handle(job):
        key = job.headers["key"]
        if job.body == b"0" and failures[key] < times:
            failures[key] += 1
            raise ConnectionError("the database is unavailable")
        results.put_nowait((key, int(job.body)))

    return handle


@pattern([[0, 1, 2]] * 10, queue=KEYED)
async def several_workers_retry_in_the_order_of_each_key(site):
    results = asyncio.Queue()
    await asyncio.to_thread(fill, site, 10, 3)
    done = await work_until(site, failing(1, results), results, 30, workers=3, concurrency=2)
    return [[number for key, number in done if key == str(each)] for each in range(10)]


@pattern([0, 1, 2])
async def retry_before_later_messages_of_a_quorum_queue(site):
    results = asyncio.Queue()
    async with Store.connect(site.store) as store:
        await store.declare_queue(site.name, arguments={"x-queue-type": "quorum"})
    await asyncio.to_thread(fill, site, 1, 3)
    done = await work_until(site, failing(22, results), results, 3, strict_order=True)
    return [number for _, number in done]
