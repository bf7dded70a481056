"""The blocking clients of all five services, against the services of `TemporaryServices`."""

import pickle
import socket
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from queue import SimpleQueue
from unittest.mock import AsyncMock

import pytest

from forebay.client import (
    TIMEOUT_ERRORS,
    ClientError,
    ClosedError,
    DeadlineExceededError,
    NotFoundError,
    Outcome,
    UnavailableError,
    make_message,
)
from forebay.client.conduitservice import Publisher
from forebay.client.router import Dropped, NoReplyError, Process, QueueLimits, RegistrationError, UndeliveredError
from forebay.client.sync import SyncConduitClient, SyncProcess
from forebay.pb.announcer.v1.announcer_pb2 import ClientAnnounce
from forebay.testing import TemporaryServices
from support.common.eventually import eventually
from support.common.ports import free_port
from support.outfeed.articles import compose_article


@pytest.fixture(scope="module")
def services():
    with TemporaryServices() as running:
        yield running


def echo(thread, message):
    thread.reply(message, "echo", message.body)


@pytest.mark.slow
def test_announces_are_answered_and_listed(services):
    announcer = services.announcer()
    [answer] = announcer.announce([ClientAnnounce(info_hash=bytes(20), peer_id=b"p" * 20, ip="192.0.2.1", port=6881)])
    assert not answer.failure
    assert list(announcer.swarms()) == announcer.scrape(bytes(20))
    assert announcer.forwarders() == []


def test_each_of_many_threads_gets_the_verdict_on_its_own_article(services):
    outfeed = services.outfeed()
    articles = [compose_article(f"thread-{number}").content if number % 2 else b"invalid" for number in range(16)]
    with ThreadPoolExecutor(8) as pool:
        verdicts = list(pool.map(lambda article: outfeed.offer([article]), articles))
    found = [(each.first, each.count, each.outcome == Outcome.OUTCOME_REJECTED) for [each] in verdicts]
    assert found == [(0, 1, True), (0, 1, False)] * 8


def test_threads_share_a_publisher_and_closing_ends_a_subscription(services):
    samples = [b"%02d" % number for number in range(20)]
    with ThreadPoolExecutor(8) as pool:
        with SyncConduitClient.from_secret(services.secret("ConduitNode")) as client:
            attachment = client.attach("test")
            subscription, publisher = attachment.subscribe("/plant/**"), attachment.publisher("/plant/oven")
            assert subscription.receive(0) is None
            assert set(pool.map(lambda sample: publisher.deliver([sample]), samples)) == {1}
            received = []
            while len(received) < len(samples):
                received += subscription.receive().samples
            assert sorted(received) == samples
            rest = pool.submit(list, subscription)
            assert attachment.attached
        assert rest.result() == []
    assert attachment.ended.result() is None
    with pytest.raises(ClosedError):
        publisher.publish([b"late"])


@pytest.mark.slow
async def test_closed_attachment_takes_no_more_samples(services):
    with SyncConduitClient(services.address_of("ConduitNode")) as client:
        with client.attach() as attachment:
            attachment.subscribe("/abandoned")
            publisher = client.attach().publisher("/abandoned")
            assert publisher.matched()
        assert not attachment.attached
        await eventually(lambda: not publisher.matched())


def test_delivery_without_a_subscriber_ends_at_the_timeout(services):
    with SyncConduitClient(services.address_of("ConduitNode"), timeout=None) as client, client.attach() as attachment:
        publisher = attachment.publisher("/nobody")
        client._timeout = 0.05
        with pytest.raises(TIMEOUT_ERRORS):
            publisher.deliver([b"17"])
        client._timeout = None
        assert (publisher.publish([b"18"]).accepted, publisher.unmatched) == (1, 1)


def test_durable_subscription_keeps_what_was_not_acknowledged(services):
    client = services.conduit()
    client.create_subscription("kept", "/kept")
    client.attach().publisher("/kept").deliver([b"a", b"b"], durable=True)
    with client.consume("kept") as consumer:
        consumer.ack(consumer.receive(), 1)
        consumer.stop()
        assert list(consumer) == []
    assert client.delete_subscription("kept") == 1


@pytest.mark.slow
async def test_receive_without_waiting_finds_what_has_arrived(services):
    client = services.conduit()
    client.create_subscription("polled", "/polled")
    attachment = client.attach()
    readers, publisher = [attachment.subscribe("/polled"), client.consume("polled")], attachment.publisher("/polled")
    for sample in (b"a", b"b"):
        publisher.deliver([sample], durable=True)
        await eventually(lambda: all(each._target._waiting for each in readers))
        assert [each.receive(0).samples for each in readers] == [[sample]] * 2
    client.delete_subscription("polled")
    with pytest.raises(NotFoundError):
        readers[1].receive()


def test_threads_share_a_router_thread_for_requests(services):
    server = services.router().thread("echo", echo)
    with SyncProcess.from_secret(services.secret("Router"), name="shop") as process, ThreadPoolExecutor(8) as pool:
        assert not process.attached
        shop = process.thread("shop")
        bodies = [b"%d" % number for number in range(20)]
        assert list(pool.map(lambda body: shop.request("echo", "ping", body).body, bodies)) == bodies
        process.thread("silent", lambda *_: None)
        with pytest.raises(NoReplyError):
            shop.request("silent", "ping", timeout=0.01)
        with pytest.raises(RegistrationError):
            process.thread("echo")
        assert process.attached
    assert shop.ended.result() is None
    assert not server.ended.done()
    with pytest.raises(ClosedError):
        process.thread("late")


def test_on_event_may_block_and_call_its_thread(services):
    events = SimpleQueue()

    def on_event(thread, event):
        thread.join("mourners")
        events.put(event)

    process = services.router()
    sender = process.thread("reporter", on_event=on_event)
    process.thread("refuser", lambda thread, message: thread.reject(message), manual_ack=True)
    sender.send("refuser", "charge")
    assert isinstance(events.get(), Dropped)


def test_handler_that_fails_goes_on_and_flush_raises_its_failure(services):
    process = services.router()
    process.thread("parser", lambda thread, message: thread.reply(message, "number", b"%d" % int(message.body)))
    sender = process.thread("typist")
    sender.send("parser", "text", b"ten")
    assert sender.request("parser", "text", b"10").body == b"10"
    with pytest.raises(UndeliveredError, match=r"parser@\w+ raised ValueError\)"):
        process.flush()
    process.flush()


@pytest.mark.parametrize("error", [None, KeyError])
@pytest.mark.parametrize("manager", [lambda process: process, closing], ids=["with", "close"])
def test_end_of_a_process_raises_a_loss_unless_another_exception_is_on_its_way(services, manager, error):
    def run():
        with manager(SyncProcess(services.address_of("Router"), "careless")) as process:
            process.thread("careless").send("careless", "note")
            if error:
                raise error

    with pytest.raises(error or UndeliveredError):
        run()


UNCLOSED_CHILD = """
import multiprocessing, sys, time
from forebay.client.sync import SyncProcess

def handle(_thread, message):
    time.sleep(0.1)
    print(message.body.decode(), flush=True)

def work():
    process = SyncProcess(sys.argv[1], "child")
    process.thread("child-worker", handle)
    sender = process.thread("child-sender")
    for body in b"1", b"2", b"3":
        sender.send("child-worker", "job", body)

multiprocessing.get_context("fork").Process(target=work).start()
"""


@pytest.mark.slow
def test_child_process_finishes_the_messages_of_a_router_process_that_it_did_not_close(services):
    command = [sys.executable, "-c", UNCLOSED_CHILD, services.address_of("Router")]
    assert subprocess.check_output(command, timeout=120).split() == [b"1", b"2", b"3"]


UNCLOSED_CONSUMER = """
import multiprocessing, sys
from forebay.client.sync import SyncStore

def work():
    global jobs
    jobs = SyncStore(sys.argv[1]).consume("left-open")
    for _, job in zip(range(200), jobs):
        job.ack()

multiprocessing.get_context("fork").Process(target=work).start()
"""


@pytest.mark.slow
def test_child_process_sends_the_acknowledgements_of_a_consumer_that_it_did_not_close(services):
    store = services.store()
    store.declare_queue("left-open")
    store.publish_many(make_message("left-open", b"job", exchange="") for _ in range(200))
    subprocess.run([sys.executable, "-c", UNCLOSED_CONSUMER, services.address_of("Store")], timeout=120, check=True)
    assert store.queue("left-open").status.counters.acked == 200


def test_exit_in_a_handler_ends_only_its_thread(services):
    process = services.router()
    quitter, caller = process.thread("quitter", lambda *_: sys.exit(3), on_error="stop"), process.thread("survivor")
    caller.send("quitter", "stop")
    assert "a callback raised SystemExit(3)" in str(quitter.ended.exception())
    process.thread("successor", echo)
    assert caller.request("successor", "ping", b"17").body == b"17"


def test_callback_cannot_wait_for_its_own_end_but_can_stop_its_thread(services):
    def close_and_stop(_thread, _message):
        for each in (closer, process):
            with pytest.raises(ClientError, match="cannot be closed by its own callback"):
                each.close()
        bystander.close()
        closer.stop()

    process = services.router()
    closer, bystander = process.thread("closer", close_and_stop), process.thread("bystander")
    process.thread("operator").send("closer", "quit")
    assert (closer.ended.result(), bystander.ended.result()) == (None, None)


def test_send_waits_for_a_full_recipient_and_sends_nothing_at_its_timeout(services):
    may_work, handled = threading.Event(), []
    with SyncProcess(services.address_of("Router"), "flood") as process:
        process.thread("slow", lambda *_: handled.append(may_work.wait()), queue=QueueLimits(high=2, low=1))
        sender, sent = process.thread("flood"), 0
        while not sender._target.gate.paused:
            sender.send("slow", "work")
            sent += 1
        process._timeout = 0.05
        with pytest.raises(DeadlineExceededError, match="check that the recipient is working"):
            sender.send("slow", "work")
        may_work.set()
    assert len(handled) == sent


@pytest.mark.slow
def test_program_that_never_closes_its_process_hands_over_its_messages(services):
    received = SimpleQueue()
    services.router().thread("sink", lambda _, message: received.put(message.body))
    program = f"""
from forebay.client.sync import SyncProcess
script = SyncProcess({services.address_of("Router")!r}, "script").thread("script")
for number in range(100):
    script.send("sink", "number", b"%d" % number)
"""
    assert subprocess.run([sys.executable, "-c", program], capture_output=True, check=True).stderr == b""
    assert [int(received.get()) for _ in range(100)] == list(range(100))


@pytest.mark.slow
def test_callbacks_keep_running_after_the_main_thread_has_ended(services):
    program = f"""
import threading
from forebay.client.sync import SyncProcess
process, reported = SyncProcess({services.address_of("Router")!r}, "late"), threading.Event()
process.thread("late-echo", lambda thread, message: thread.reply(message, "echo", message.body))
process.thread("late-refuser", lambda thread, message: thread.reject(message), manual_ack=True)
caller = process.thread("late-caller", on_event=lambda *_: reported.set())

def serve():
    threading.main_thread().join()
    print(caller.request("late-echo", "ping", b"17").body)
    caller.send("late-refuser", "charge")
    print(reported.wait(60))

threading.Thread(target=serve).start()
"""
    result = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True)
    assert (result.stdout.split(), result.stderr) == (["b'17'", "True"], "")


def test_process_without_a_router_names_its_address_and_closes():
    address = f"127.0.0.1:{free_port()}"
    with pickle.loads(pickle.dumps(SyncProcess(address, "shop", timeout=0.05))) as process:  # noqa: S301
        with pytest.raises(DeadlineExceededError, match=address):
            process.thread("shop")
        with pytest.raises(TypeError, match="use a plain function"):
            process.thread("shop", Publisher.close)


def test_closing_a_process_ends_the_call_that_waits_for_a_router():
    with socket.create_server(("127.0.0.1", 0)) as silent, ThreadPoolExecutor(1) as pool:
        silent.settimeout(60)
        with SyncProcess("{}:{}".format(*silent.getsockname()), "shop", timeout=60) as process:
            starting = pool.submit(process.thread, "shop")
            connection, _ = silent.accept()
        with connection, pytest.raises(ClosedError):
            starting.result(20)


def test_process_tries_again_after_it_has_found_no_router(services, monkeypatch):
    with SyncProcess(services.address_of("Router"), "patient") as process:
        with monkeypatch.context() as patched:
            patched.setattr(Process, "_attach", AsyncMock(side_effect=ClientError("a fake outage")))
            with pytest.raises(ClientError, match="a fake outage"):
                process.thread("patient")
        process.thread("patient")
        assert process.attached


@pytest.mark.slow
def test_first_attach_does_not_wait_for_its_node():
    with SyncConduitClient(f"127.0.0.1:{free_port()}", timeout=None) as client, pytest.raises(UnavailableError):
        client.attach()
