"""Each destination reports as confirmed only what it has stored, and each source acknowledges only what it is told."""

import asyncio
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from forebay.api.v1alpha1.shovel import ConduitDestination, RouterDestination
from forebay.client import ArticleTooLargeError, router
from forebay.client.conduitservice import PublishResult
from forebay.client.conduitservice.consumer import DurableDelivery
from forebay.client.store.target import Route
from forebay.pb.outfeed.v1 import outfeed_pb2
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.conduit.deliver_call import AttemptReport
from forebay.runtime.host import cancel_and_wait
from forebay.shovel import store_destination
from forebay.shovel.conduit import SampleWriter, SubscriptionReader
from forebay.shovel.endpoints import Envelope, Expiry, Stream
from forebay.shovel.outfeed import ArticleWriter
from forebay.shovel.router import ThreadWriter
from forebay.shovel.sender import without
from forebay.shovel.store_destination import StoreWriter
from forebay.shovel.store_source import QueueReader
from support.common.fake_clock import FakeClock

NUMBERS = 5, 6, 1, 2, 0
"""They fall twice, as after redeliveries, so a Store gets them in three requests."""
BODIES = [b"%d" % number for number in NUMBERS]


class FakeService:
    """Meets the message whose body is `subject` with a refusal, and stores the others if it can."""

    def __init__(self, refusal, subject):
        self.refusal, self.subject = refusal, subject
        self.stored = []


class FakeStore(FakeService):
    def writer(self):
        address = None if self.refusal == "own address unrouted" else "orders"
        return StoreWriter(self, Route("amq.topic", address), "mover", FakeClock(), dead_letters=False)

    async def publish_batch(self, contents, origin, on_blocked, *, forwarding):
        bodies = [pb.Message.FromString(each).body for each in contents]
        if self.refusal == "blocked" and self.subject in bodies:
            on_blocked("the disk is full")
            await asyncio.Event().wait()
        self.stored += [body for body in bodies if body != self.subject]
        outcome = pb.OUTCOME_UNROUTED if "unrouted" in self.refusal else pb.OUTCOME_REFUSED
        refused = {"outcome": outcome, "too_large": self.refusal == "too large"}
        return [
            pb.Confirm(first=at, count=1, **(refused if body == self.subject else {"outcome": pb.OUTCOME_CONFIRMED}))
            for at, body in enumerate(bodies)
        ]


class FakeOutfeed(FakeService):
    def writer(self):
        return ArticleWriter(self)

    async def offer(self, articles, settings):
        for at, article in enumerate(articles):
            if article != self.subject:
                self.stored.append(article)
            elif self.refusal == "too large":
                raise ArticleTooLargeError(at, 2, 1)
            elif self.refusal == "no Peerfeed":
                yield SimpleNamespace(first=at, count=1, outcome=outfeed_pb2.OUTCOME_NO_PEER, reason="no Peerfeed")
            else:
                yield SimpleNamespace(first=at, count=1, outcome=outfeed_pb2.OUTCOME_REJECTED, reason="no Message-ID")


class FakeConduitPublisher(FakeService):
    def writer(self):
        return SampleWriter(self)

    async def obstacle(self, **_):
        return self.refusal if self.refusal == "no subscriber" else ""

    async def attempt(self, call):
        samples = call.next_batch()
        at = samples.index(self.subject) if self.subject in samples else len(samples)
        if self.refusal == "too large" and at < len(samples):
            result = PublishResult(0, reason="SAMPLE_TOO_LARGE", problem="too large")
            return result, call.record(AttemptReport(accepted=0, taken=0))
        self.stored += samples[:at]
        accepted = at if self.refusal == "window full" else len(samples)
        if self.refusal == "session lost":
            # None was discarded, as far as the node knows.
            report = AttemptReport(accepted, taken=len(samples), lost=len(samples) - at)
        else:
            report = AttemptReport(accepted, taken=at, unmatched=accepted - at)
        return PublishResult(accepted), call.record(report)


class FakeThread(FakeService):
    def writer(self):
        return ThreadWriter(SimpleNamespace(attached=True), self, RouterDestination(name="main", thread="b"))

    def send_confirmed(self, recipient, name, body, fields, balanced):
        if body == self.subject and self.refusal == "too large":
            raise router.MessageTooLargeError(2, 1)
        return asyncio.ensure_future(self._handle(body))

    async def _handle(self, body):
        if body != self.subject:
            self.stored.append(body)
        elif self.refusal == "outcome unknown":
            raise router.NoReplyError("the recipient has crashed")
        else:
            has_raised = self.refusal == "raised"
            notice = "skal-drop-rejected" if has_raised else f"skal-drop-{self.refusal}"
            raise router.DroppedError(SimpleNamespace(name=notice, extra="", handler_error=has_raised))


TEMPORARY = {
    FakeStore: ["full", "unrouted", "blocked"],
    FakeConduitPublisher: ["no subscriber", "window full", "subscriber left", "session lost"],
    FakeThread: ["no-recipient", "outcome unknown", "raised"],
    FakeOutfeed: ["no Peerfeed"],
}
PERMANENT = {
    FakeStore: ["too large", "own address unrouted"],
    FakeOutfeed: ["rejected", "too large"],
    FakeConduitPublisher: ["too large"],
    FakeThread: ["rejected", "too large"],
}


def cases(refusals):
    return [(service, refusal) for service, each in refusals.items() for refusal in each]


def bodies(envelopes):
    return [each.message.body for each in envelopes]


@pytest.mark.parametrize(("fake", "refusal"), cases(TEMPORARY) + cases(PERMANENT))
async def test_destination_confirms_only_stored_messages_wherever_a_refusal_falls(fake, refusal, monkeypatch):
    monkeypatch.setattr(store_destination, "BLOCKED_SECONDS", 0)
    # Only messages that can expire are withdrawn from a Store that blocks them.
    expiry = Expiry(at=1e9, deadline=None) if refusal == "blocked" else None
    batch = [
        Envelope(pb.Message(body=body).SerializeToString(), "a", Stream("s", ordered=False), number, 0, expiry=expiry)
        for number, body in zip(NUMBERS, BODIES, strict=True)
    ]
    for subject in BODIES:
        service = fake(refusal, subject)
        outcome = await service.writer().send(batch, lambda _: None)
        undeliverable = [envelope for envelope, _ in outcome.undeliverable]
        raised = [envelope for envelope, _ in outcome.raised]
        assert set(bodies(without(batch, outcome.retry + undeliverable + raised))) <= set(service.stored)
        assert set(bodies(undeliverable)) <= ({subject} if refusal in PERMANENT[fake] else set())


def envelopes():
    return [
        Envelope(pb.Message(body=body).SerializeToString(), "a", Stream("s", ordered=False), 0, 0) for body in BODIES
    ]


async def test_sample_that_is_too_large_is_undeliverable_and_not_retried_forever():
    outcome = await FakeConduitPublisher("too large", BODIES[0]).writer().send(envelopes(), lambda _: None)
    assert bodies(envelope for envelope, _ in outcome.undeliverable) == BODIES[:1]


def test_conduit_destination_needs_a_durable_subscription_by_default():
    assert ConduitDestination(name="press", uri="/a").durable


async def test_abandoned_send_to_a_thread_reports_only_the_handled_messages_and_sends_no_more():
    receipts = [asyncio.Future() for _ in BODIES]
    process, thread = Mock(attached=True), Mock(send_confirmed=Mock(side_effect=receipts))
    writer = ThreadWriter(process, thread, RouterDestination(name="main", thread="b"))
    sending = asyncio.create_task(writer.send(envelopes(), lambda _: None))
    receipts[1].set_exception(router.NoReplyError("the recipient has crashed"))
    receipts[2].set_result(None)
    await asyncio.sleep(0)
    await cancel_and_wait(sending)
    assert bodies(writer.abandon()) == BODIES[2:3]
    process.outboxes.abandon.assert_called_once()


@pytest.mark.parametrize("count", [1, 2, 3])
async def test_subscription_source_acknowledges_no_further_than_the_given_samples(count):
    delivery = DurableDelivery("i", 7, b"p", 1, "/a", BODIES[:3])
    gathered, acknowledged = [], []

    async def read():
        return [delivery]

    async def ack(delivery, count=None):
        gathered.extend(delivery.samples[:count])

    async def flush():
        acknowledged.extend(gathered)

    reader = SubscriptionReader(None, SimpleNamespace(read=read, ack=ack, flush=flush), "archive")
    await reader.ack((await reader.read())[:count])
    assert acknowledged == BODIES[:count]


class FakeConsumeCall:
    """Delivers one response, and records the disposition of each delivery by its number."""

    def __init__(self, count):
        self.settled = {}
        self._responses = asyncio.Queue()
        deliveries = [pb.Delivery(number=number, position=number) for number in range(1, count + 1)]
        self._responses.put_nowait(pb.ConsumeResponse(deliveries=deliveries))
        self.read = self._responses.get

    async def run_stream(self, stream):
        await stream(SimpleNamespace(Consume=lambda: self))

    async def write(self, request):
        for each in request.settlements:
            self.settled |= dict.fromkeys(range(each.first, each.first + each.count), each.disposition)

    async def initial_metadata(self):
        return ()

    async def done_writing(self):
        self._responses.put_nowait(None)

    def cancel(self):
        pass


async def test_queue_source_acknowledges_only_the_given_messages_and_requeues_expired_ones():
    call = FakeConsumeCall(5)
    reader = QueueReader(SimpleNamespace(run_stream=call.run_stream), pb.GetQueueResponse(), "mover", FakeClock())
    first, _, third, fourth, fifth = await reader.read()
    await reader.ack([first, third, fourth])
    reader.expire([fifth])
    await reader.close()
    assert call.settled == dict.fromkeys([1, 3, 4], pb.DISPOSITION_ACK) | {5: pb.DISPOSITION_REQUEUE}


async def test_backlog_of_a_queue_source_leaves_out_the_dead_letters_of_the_queue():
    queue = pb.GetQueueResponse(status={"ready": 4, "unacked": 2, "delayed": 1, "dead_letters_pending": 30})
    store = SimpleNamespace(run_stream=FakeConsumeCall(0).run_stream, queue=AsyncMock(return_value=queue))
    reader = QueueReader(store, queue, "mover", FakeClock())
    backlog = await reader.backlog()
    await reader.close()
    assert backlog == 7
