"""A Publish stream over a fake session."""

import asyncio

import pytest

from forebay.common.errors import InvalidArgumentError, UnavailableError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime import transfer_budget
from forebay.store.budgets.intake import Intake
from forebay.store.grpc import publish_stream
from forebay.store.grpc.publish_stream import PublishStream
from forebay.store.queueing.publishing.messages import read_batch
from support.common.eventually import eventually
from support.common.fake_clock import settle
from unit.store.grpc.streams import Reader, Requests


class FakePublisherSession:
    """Accepts batches; the test supplies their outcomes."""

    def __init__(self):
        self.batches = []
        self.due = []
        self.unconfirmed_bytes = 0
        self.closed = False
        self.wake = None

    def connect(self, wake):
        self.wake = wake
        return self

    def open(self, name):
        self.name = name

    async def route(self, messages):
        pass

    def publish(self, first, messages):
        if first == 666:
            raise InvalidArgumentError("first: 666 is not the next number")
        self.batches.append((first, len(messages)))

    def confirm(self, first, count):
        self.due.append(pb.Confirm(first=first, count=count, outcome=pb.OUTCOME_CONFIRMED))
        self.wake()

    def take(self):
        due, self.due = self.due, []
        return due

    def close(self):
        self.closed = True


def batch(first, count=1, body=b"x", publisher=""):
    request = pb.PublishRequest(publisher=publisher, first=first, messages=[pb.Message(body=body)] * count)
    return read_batch(request.SerializeToString())


@pytest.fixture
async def session():
    return FakePublisherSession()


@pytest.fixture
async def requests():
    return Requests()


@pytest.fixture
async def stream(session):
    return PublishStream(session.connect, "", Intake(1 << 20, 1 << 20))


@pytest.fixture
async def reader(stream, requests):
    reader = Reader(stream.run(requests))
    yield reader
    reader.task.cancel()
    await asyncio.gather(reader.task, return_exceptions=True)


def runs(reader):
    return [(confirm.first, confirm.count) for response in reader.received for confirm in response.confirms]


async def test_publish_stream_sends_an_initial_response_immediately(reader):
    await settle()
    assert reader.received == [pb.PublishResponse()]


async def test_confirms_are_sent_as_they_become_ready(reader, requests, session):
    requests.send(batch(1, 3))
    await settle()
    assert session.batches == [(1, 3)]
    session.confirm(1, 2)
    await settle()
    session.confirm(3, 1)
    await settle()
    assert runs(reader) == [(1, 2), (3, 1)]


async def test_confirms_that_arrive_during_a_write_share_the_next_response(reader, requests, session):
    requests.send(batch(1, 9))
    await settle()
    reader.free.clear()
    for number in (1, 2, 3):
        session.confirm(number, 1)
        await settle()
    reader.free.set()
    await settle()
    assert [len(response.confirms) for response in reader.received] == [0, 1, 2]


async def test_empty_batch_sets_the_publisher_name_and_publishes_nothing(reader, requests, session):
    requests.send(batch(0, 0, publisher="loader"))
    requests.send(batch(7))
    await settle()
    assert (session.name, session.batches) == ("loader", [(7, 1)])


async def test_half_closed_stream_ends_once_all_messages_are_confirmed(reader, requests, session):
    requests.send(batch(1, 2))
    requests.end()
    await settle()
    assert not reader.task.done()
    session.confirm(1, 2)
    await reader.task
    assert runs(reader) == [(1, 2)]
    assert session.closed


async def test_invalid_batch_fails_the_stream_after_earlier_confirms(reader, requests, session):
    requests.send(batch(1, 2))
    requests.send(batch(666))
    requests.send(batch(3))
    await settle()
    assert not reader.task.done()
    session.confirm(1, 2)
    with pytest.raises(InvalidArgumentError, match="666"):
        await reader.task
    assert runs(reader) == [(1, 2)]
    assert session.batches == [(1, 2)]


async def test_reading_pauses_at_the_unconfirmed_message_limit(reader, requests, session, monkeypatch):
    monkeypatch.setattr(publish_stream, "MAX_UNCONFIRMED", 4)
    for first in (1, 3, 5, 7):
        requests.send(batch(first, 2))
    await settle()
    assert session.batches == [(1, 2), (3, 2)]
    # Confirms free no capacity until the client reads them; otherwise they would accumulate here.
    reader.free.clear()
    session.confirm(1, 2)
    await settle()
    assert session.batches == [(1, 2), (3, 2)]
    reader.free.set()
    await settle()
    assert session.batches == [(1, 2), (3, 2), (5, 2)]
    assert requests.read <= 4


async def test_reading_pauses_at_the_unconfirmed_byte_limit(reader, requests, session, monkeypatch):
    session.unconfirmed_bytes = publish_stream.MAX_UNCONFIRMED_BYTES
    requests.send(batch(1))
    await settle()
    assert session.batches == []
    session.unconfirmed_bytes -= 1
    session.wake()
    await settle()
    assert session.batches == [(1, 1)]


async def test_blocked_stream_accepts_no_messages_and_notifies_the_client(reader, stream, requests, session):
    await settle()
    stream.block("DISK: 12 MiB are free")
    requests.send(batch(1))
    await settle()
    assert (session.batches, reader.received[-1].blocked) == ([], "DISK: 12 MiB are free")
    stream.block("")
    await settle()
    assert session.batches == [(1, 1)]
    assert reader.received[-1].HasField("blocked")
    assert reader.received[-1].blocked == ""
    assert len(reader.received) == 3


async def test_stream_opened_while_the_store_is_blocked_is_notified_immediately(session, requests):
    reader = Reader(PublishStream(session.connect, "MEMORY", Intake(1 << 20, 1 << 20)).run(requests))
    await settle()
    assert [response.blocked for response in reader.received] == ["MEMORY"]
    reader.task.cancel()


async def test_confirms_are_still_sent_while_the_stream_is_blocked(reader, stream, requests, session):
    requests.send(batch(1))
    await settle()
    stream.block("DISK")
    session.confirm(1, 1)
    await settle()
    assert runs(reader) == [(1, 1)]


async def test_shutdown_confirms_accepted_messages_before_ending_the_stream(reader, stream, requests, session):
    requests.send(batch(1))
    await settle()
    stream.end()
    requests.send(batch(2))
    await settle()
    assert not reader.task.done()
    session.confirm(1, 1)
    with pytest.raises(UnavailableError) as caught:
        await reader.task
    assert caught.value.retry_after
    assert (runs(reader), session.batches) == ([(1, 1)], [(1, 1)])


async def test_client_disconnect_closes_the_publisher_session(reader, requests, session):
    requests.send(batch(1))
    await settle()
    reader.task.cancel()
    await asyncio.gather(reader.task, return_exceptions=True)
    await settle()
    assert session.closed


async def test_no_request_is_read_while_the_memory_budget_is_exhausted(session, requests):
    intake = Intake(1000, 1000)
    intake.pin(1000)
    reader = Reader(PublishStream(session.connect, "", intake).run(requests))
    requests.send(batch(1))
    await settle()
    assert requests.read == 0
    intake.pin(-1000)
    await settle()
    assert session.batches == [(1, 1)]
    reader.task.cancel()


@pytest.mark.parametrize(
    ("body", "reading", "ended"),
    [(bytes(100_000), False, True), (b"x", False, False), (None, False, False), (None, True, True)],
    ids=["large waiting request", "small waiting request", "idle", "idle under critical pressure"],
)
async def test_memory_pressure_ends_only_streams_that_may_hold_large_requests(session, requests, body, reading, ended):
    intake = Intake(1 << 20, 1 << 20)
    reader = Reader(PublishStream(session.connect, "DISK", intake).run(requests))
    if body:
        requests.send(batch(1, body=body))
    await settle()
    intake.shed(reading=reading)
    await settle()
    assert reader.task.done() is ended
    if ended:
        assert reader.task.exception().reason == "MEMORY_EXHAUSTED"
    assert session.batches == []
    reader.task.cancel()


async def test_client_that_does_not_read_confirms_does_not_block_other_publishers(session, requests, monkeypatch):
    monkeypatch.setattr(publish_stream, "MAX_UNCONFIRMED", 1)
    intake, other = Intake(1000, 1000), FakePublisherSession()
    stuck = Reader(PublishStream(session.connect, "", intake).run(requests))
    for first in (1, 2):
        requests.send(batch(first, body=bytes(2000)))
    await settle()
    served = Reader(PublishStream(other.connect, "", intake).run(Requests(batch(1))))
    await settle()
    assert (session.batches, other.batches) == ([(1, 1)], [(1, 1)])
    stuck.task.cancel()
    served.task.cancel()


@pytest.mark.parametrize("fits", [True, False])
async def test_a_large_request_ends_the_other_large_reads_if_they_cannot_fit(fits):
    intake, ended = Intake(1 << 30, 1 << 20, lambda _: fits), set()
    for stream, previous in {"arrived": None, "new": None, "large": 100_000, "small": 100}.items():
        await intake.begin_read(stream, previous, lambda stream=stream: ended.add(stream))
    intake.end_read("arrived", 100_000)
    assert ended == (set() if fits else {"new", "large"})


@pytest.mark.parametrize(("streams", "expected"), [(4, 0), (5, 5)])
async def test_memory_pressure_ends_new_streams_whose_first_requests_might_not_fit(streams, expected):
    intake, ended = Intake(1 << 30, 1 << 20, lambda size: size <= 4 << 20), []
    await intake.begin_read("small", 100, lambda: ended.append("small"))
    for stream in range(streams):
        await intake.begin_read(stream, None, lambda stream=stream: ended.append(stream))
    intake.shed(reading=False)
    assert sorted(ended) == list(range(expected))


async def test_a_large_request_is_published_only_after_the_streams_that_it_displaces_have_ended(session, requests):
    intake = Intake(1 << 30, 1 << 20, lambda _: False)
    displaced = Reader(PublishStream(FakePublisherSession().connect, "", intake).run(Requests()))
    reader = Reader(PublishStream(session.connect, "", intake).run(requests))
    ended_at_publish = []
    session.publish = lambda *_: ended_at_publish.append(displaced.task.done())
    await settle()
    requests.send(batch(1, body=bytes(100_000)))
    await eventually(lambda: ended_at_publish)
    assert ended_at_publish == [True]
    assert displaced.task.exception().reason == "MEMORY_EXHAUSTED"
    assert intake.pinned == 0
    reader.task.cancel()


@pytest.mark.parametrize(
    ("change", "admitted"),
    [
        (lambda _: None, 10),
        (lambda intake: intake.end_read("large", 100_000), 2),
        (lambda intake: intake.pin(2 << 20), 0),
        (lambda intake: intake.configure(0, 1 << 20), 0),
    ],
    ids=["calm", "large requests arrive", "budget exhausted", "under pressure"],
)
async def test_new_streams_read_together_as_far_as_spare_memory_holds_large_requests(change, admitted, monkeypatch):
    monkeypatch.setattr(transfer_budget, "LAPSE_SECONDS", 1e6)
    intake = Intake(2 << 20, 1 << 20, spare=lambda: 10 << 20)
    change(intake)
    openings = [asyncio.ensure_future(intake.begin_read(stream, None, lambda: None)) for stream in range(20)]
    await settle()
    assert sum(each.done() for each in openings) == admitted
    for each in openings:
        each.cancel()
