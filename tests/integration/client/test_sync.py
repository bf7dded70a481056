"""The blocking clients, called from threads, against a real store and a scripted outfeed."""

import asyncio
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from forebay.client import (
    ArticleTooLargeError,
    ClosedError,
    DeadlineExceededError,
    NotFoundError,
    NotStoredError,
    Outcome,
    SettledError,
    make_message,
)
from forebay.client.sync import SyncOutfeedClient, SyncStore
from integration.client.scripted_outfeed import listening
from support.common.ports import free_port
from support.store.server import run_store

pytestmark = pytest.mark.slow


@pytest.fixture
async def server(tmp_path):
    async with run_store({"jobs": {"bindings": ["jobs.#"]}}, tmp_path) as server:
        yield server


@pytest.fixture
def store(server):
    with SyncStore(server.address, timeout=120) as store:
        yield store


def test_threads_share_a_client_and_a_consumer(store):
    bodies = [b"%d" % number for number in range(400)]

    def receive(_):
        delivery = consumer.receive()
        delivery.ack()
        return delivery.body

    with ThreadPoolExecutor(8) as pool, store.consume("jobs", prefetch=16) as consumer:
        list(pool.map(lambda body: store.publish("jobs.new", body), bodies))
        assert sorted(pool.map(receive, bodies)) == sorted(bodies)
        assert consumer.flush()
    assert store.get("jobs") == []


def test_publish_many_iterates_in_the_calling_thread_and_deduplicates_a_rerun(store):
    def messages():
        for number in range(2500):
            assert threading.current_thread() is threading.main_thread()
            yield make_message("jobs.new", b"%d" % number)

    for _ in range(2):
        store.publish_many(messages(), name="import")
    assert [int(each.message.body) for each in store.browse("jobs")] == list(range(2500))
    assert store.purge("jobs") == 2500


def test_publish_many_allows_a_generator_to_reuse_its_message_object(store):
    def messages():
        message = make_message("jobs.new", b"")
        for body in (b"a", b"b"):
            message.body = body
            yield message

    store.publish_many(messages())
    assert [each.message.body for each in store.browse("jobs")] == [b"a", b"b"]


def test_a_consumer_works_after_timeouts_and_requeues_what_it_did_not_settle(store):
    with store.consume("jobs", prefetch=1) as consumer:
        for number in range(10):
            assert consumer.receive(0.001) is None
            store.publish("jobs.new", b"%d" % number)
            delivery = consumer.receive()
            assert delivery.body == b"%d" % number
            if number < 9:
                delivery.ack()
                with pytest.raises(SettledError):
                    delivery.requeue()
    assert [each.message.body for each in store.browse("jobs")] == [b"9"]


def test_closing_a_consumer_ends_the_iteration_of_another_thread(store):
    with ThreadPoolExecutor(1) as pool:
        with store.consume("jobs") as consumer:
            received = pool.submit(list, consumer)
        assert received.result() == []


async def test_a_lost_acknowledgement_is_reported_to_every_thread(server, store):
    store.publish("jobs.new", b"a")
    with store.consume("jobs") as consumer:
        delivery = consumer.receive()
        await server.kill()
        delivery.ack()
        assert not await asyncio.to_thread(consumer.flush)
        assert not consumer.flush()


def test_blocking_client_raises_the_same_errors_as_the_asyncio_client(store):
    with pytest.raises(NotStoredError, match="no queue is bound"):
        store.publish("elsewhere", b"")
    with store.consume("absent") as consumer, pytest.raises(NotFoundError):
        consumer.receive()
    store.close()
    with pytest.raises(ClosedError):
        store.queues()


def test_a_call_to_a_stopped_store_ends_at_the_timeout():
    store = SyncStore(f"127.0.0.1:{free_port()}", timeout=0.1)
    with store, pytest.raises(DeadlineExceededError, match=r"no result within 0\.1 s"):
        store.publish("jobs.new", b"")


FORKING = """
import os, sys
from forebay.client import ClientError
from forebay.client.sync import SyncStore

store = SyncStore(sys.argv[1])
if os.fork() == 0:
    store.publish("jobs.new", b"child")
    os._exit(0)
os.wait()
store.publish("jobs.new", b"parent")
if os.fork() == 0:
    try:
        store.queues()
    except ClientError as error:
        print(error, flush=True)
    os._exit(0)
os.wait()
"""


async def test_client_works_in_a_forked_child_only_if_unused_before_the_fork(server, store, monkeypatch):
    monkeypatch.setenv("GRPC_ENABLE_FORK_SUPPORT", "false")  # as the manual advises for a fork after a call
    pipe = asyncio.subprocess.PIPE
    script = await asyncio.create_subprocess_exec(
        sys.executable, "-Wignore::DeprecationWarning", "-c", FORKING, server.address, stdout=pipe, stderr=pipe
    )
    out, err = await script.communicate()
    assert (script.returncode, err) == (0, b"")
    assert b"make the first call after the fork" in out
    assert [each.message.body for each in store.get("jobs", 10)] == [b"child", b"parent"]


async def test_articles_are_numbered_across_chunks(service):
    def offer(port):
        with SyncOutfeedClient(f"127.0.0.1:{port}", timeout=120) as outfeed:
            with pytest.raises(ArticleTooLargeError, match="article 1024 has"):
                outfeed.offer([b"good"] * 1024 + [bytes(17 << 20)])
            return outfeed.offer(b"bad" if number == 1030 else b"good" for number in range(1040))

    async with listening(service) as port:
        verdicts = await asyncio.to_thread(offer, port)
    assert [verdict.first for verdict in verdicts if verdict.outcome == Outcome.OUTCOME_REJECTED] == [1030]
    assert sum(verdict.count for verdict in verdicts) == 1040
