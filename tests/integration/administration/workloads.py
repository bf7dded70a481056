"""Traffic for a Store or an Outfeed. Each message has a number, and is addressed to one queue or peer by name."""

import asyncio
from collections import defaultdict
from contextlib import suppress
from itertools import count, cycle

import grpc
from pika.spec import Basic, Queue

from forebay.client import OutfeedClient, Store, make_message
from forebay.pb.outfeed.v1 import outfeed_pb2
from forebay.pb.outfeed.v1.outfeed_pb2_grpc import OutfeedServiceStub
from forebay.pb.store.v1 import store_pb2
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from support.common.direct import insecure_channel
from support.common.eventually import eventually
from support.peers.amqp_client import connect_amqp
from support.peers.recording_peer import RecordingPeer

DECLARED = "declared"
"""A queue that AMQP clients declare, and that no configuration mentions."""


def body_of(number):
    """Small bodies are kept in the queue's index, large ones in the message store."""
    return (b"%d" % number).ljust(6000 if number % 3 == 0 else 20)


class Workload:
    address = ""
    redis = None

    def __init__(self):
        self.confirmed = {}
        """The addressee of each confirmed message."""
        self.received = defaultdict(set)
        """The names that each message was delivered to."""
        self._numbers = count()

    async def send(self, *names):
        """Send one message for each name, and record the confirmed ones. The service may be down."""
        batch = [(next(self._numbers), name) for name in names]
        with suppress(grpc.aio.AioRpcError):
            async with self.channel() as channel:
                async for first, length in self.confirmations(channel, batch):
                    self.confirmed.update(batch[first : first + length])

    def channel(self):
        return insecure_channel(self.address, [("grpc.use_local_subchannel_pool", 1)])

    async def depths(self):
        return {status.name: self.depth(status) for status in await self.statuses()}

    async def drain(self):
        """Deliver everything that the configured queues or peers hold."""

        async def empty():
            waiting = {name: depth for name, depth in (await self.depths()).items() if depth}
            await asyncio.gather(*map(self.receive, waiting))
            assert not waiting
            return True

        await eventually(empty, within=120)

    def delivered_to(self, name):
        return sum(name in names for names in self.received.values())


class StoreWorkload(Workload):
    kind, child_kind = "Store", "StoreQueue"
    amqp_port = 0

    def __init__(self):
        super().__init__()
        self._sends_amqp, self._receives_amqp = cycle([True, False]), cycle([True, False])

    def service_spec(self):
        return {}

    def child_spec(self, name):
        return {"storeRef": {"name": "main"}}

    async def send(self, *names):
        await (self._send_amqp if self.amqp_port and next(self._sends_amqp) else super().send)(*names)

    async def _send_amqp(self, *names):
        batch = {next(self._numbers): name for name in (*names, DECLARED)}
        with suppress(ConnectionError):
            async with connect_amqp(self.amqp_port) as client:
                await client.call(Queue.Declare(queue=DECLARED, durable=True))
                for n, name in batch.items():
                    client.publish(n, "", name, body_of(n))
                while client.unconfirmed:
                    if isinstance(reply := await client.read(), Basic.Return):
                        del batch[int(reply.body)]
                    else:
                        self.confirmed.update({n: batch[n] for n in client.resolve(reply) if n in batch})

    async def confirmations(self, channel, batch):
        messages = [make_message(name, body_of(n)) for n, name in batch]
        async for response in StoreServiceStub(channel).Publish([store_pb2.PublishRequest(first=1, messages=messages)]):
            for run in response.confirms:
                if run.outcome == store_pb2.OUTCOME_CONFIRMED:
                    yield run.first - 1, run.count

    async def receive(self, name):
        """Receive and acknowledge one batch, if one comes soon."""
        await (self._receive_amqp if self.amqp_port and next(self._receives_amqp) else self._receive_grpc)(name)

    async def _receive_amqp(self, name):
        with suppress(ConnectionError, TimeoutError):
            async with asyncio.timeout(1), connect_amqp(self.amqp_port) as client:
                ready = (await client.call(Queue.Declare(queue=name, passive=True))).message_count
                await client.consume(name, 200)
                for _ in range(min(ready, 200)):
                    delivery = await client.read()
                    self.received[int(delivery.body)].add(name)
                    client.send(Basic.Ack(delivery.delivery_tag))
                await client.close()

    async def _receive_grpc(self, name):
        with suppress(grpc.aio.AioRpcError, asyncio.InvalidStateError):
            async with self.channel() as channel:
                call = StoreServiceStub(channel).Consume(timeout=1)
                start = store_pb2.ConsumeStart(queue=name, prefetch=200, credit=200)
                await call.write(store_pb2.ConsumeRequest(start=start))
                while response := await call.read():
                    for delivery in response.deliveries:
                        self.received[int(delivery.message.body)].add(name)
                    if response.deliveries:
                        first, length = response.deliveries[0].number, len(response.deliveries)
                        ack = store_pb2.Settlement(first=first, count=length, disposition=store_pb2.DISPOSITION_ACK)
                        await call.write(store_pb2.ConsumeRequest(settlements=[ack]))
                        await call.done_writing()

    async def statuses(self):
        async with Store.connect(self.address) as client:
            return await client.queues()

    def depth(self, status):
        return status.ready + status.unacked + status.delayed + status.dead_letters_pending


class OutfeedWorkload(Workload):
    kind, child_kind = "Outfeed", "Peerfeed"

    def __init__(self, redis):
        super().__init__()
        self.redis = redis
        self.peers = defaultdict(RecordingPeer)

    def service_spec(self):
        return {"spillRef": {"name": "spill"}, "history": {"rejectOld": False}}

    def child_spec(self, name):
        return {
            "outfeedRef": {"name": "main"},
            "hosts": ["127.0.0.1"],
            "port": self.peers[name].port,
            "groups": [f"to.{name}"],
            "reconnect": {"initial": "100ms", "maximum": "200ms"},
            "deferral": {"minAge": "1s"},
        }

    async def confirmations(self, channel, batch):
        headers = "Path: test\nFrom: a@example.org\nSubject: test\nDate: Thu, 1 Jan 2026 00:00:00 +0000"
        texts = (f"{headers}\nNewsgroups: to.{name}\nMessage-ID: <{n}@test>\n\n{n}\n" for n, name in batch)
        request = outfeed_pb2.OfferRequest(
            articles=[outfeed_pb2.Article(content=text.replace("\n", "\r\n").encode()) for text in texts]
        )
        async for response in OutfeedServiceStub(channel).Offer([request]):
            for run in response.verdicts:
                if run.outcome == outfeed_pb2.OUTCOME_ACCEPTED:
                    yield run.first, run.count

    async def receive(self, name):
        """Let the peer be up for a moment, and for as long as articles keep coming."""
        peer = self.peers[name]
        await peer.start()
        try:
            for _ in range(5):
                before = len(peer.offered)
                await asyncio.sleep(0.3)
                if before == len(peer.offered) and (before or not peer.connections):
                    break
        finally:
            await peer.stop()
            for wire in peer.articles.values():
                self.received[int(wire.partition(b"\r\n\r\n")[2].split()[0])].add(name)
            peer.articles.clear()
            peer.offered.clear()

    async def statuses(self):
        async with OutfeedClient.connect(self.address) as client:
            return await client.peers()

    def depth(self, status):
        return status.counters.queued + status.counters.deferred + status.counters.in_flight
