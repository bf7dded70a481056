"""The publishers and consumers of a workload. They use gRPC stubs, AMQP or MQTT, and reconnect after any error."""

import asyncio
import gc
import time
from collections import Counter
from contextlib import AbstractAsyncContextManager, suppress
from itertools import count

from grpc.aio import AioRpcError, Channel
from pika.spec import Basic

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from support.common.direct import insecure_channel
from support.peers.amqp_client import AmqpClient, connect_amqp
from support.peers.mqtt_client import PUBCOMP, PUBREC, PUBREL, MqttClient, connect_mqtt
from support.store.workload.audit import Audit, Copy
from support.store.workload.cluster import WorkloadCluster
from support.store.workload.plan import DEAD, Plan, Publishers

OPTIONS = [
    ("grpc.max_receive_message_length", -1),
    ("grpc.use_local_subchannel_pool", 1),
    ("grpc.initial_reconnect_backoff_ms", 200),
    ("grpc.max_reconnect_backoff_ms", 500),
]
RETRY_SECONDS = 0.5
IDLE_RETRY_SECONDS = 2.0
"""Further delay for idle consumers, whose many attempts would take most of the CPU time."""
BLOCKED_SECONDS = 1.0
"""Time after which blocked publishers give up."""
STALL_SECONDS = 45.0
"""Time without any progress that counts as a failure. It allows for a failover on a busy machine."""
STREAM_ERRORS = (AioRpcError, asyncio.InvalidStateError)
"""The errors that a call raises once its stream has ended."""
MQTT_WINDOW = 200
STREAM_NUMBERS = count()


def uses_amqp(number: int) -> bool:
    """Return whether the client with this number in its group uses AMQP."""
    return number % 4 == 1


def uses_mqtt(number: int) -> bool:
    """Return whether the publisher with this number in its group uses MQTT."""
    return number % 4 == 2


class Clients:
    """The connections of all clients."""

    def __init__(self, plan: Plan, cluster: WorkloadCluster, audit: Audit) -> None:
        self._plan, self._cluster, self.audit = plan, cluster, audit
        self._channels: dict[tuple[str, str], Channel] = {}
        self._retried: set[Copy] = set()
        self.errors: Counter[str] = Counter()
        self.mqtt_confirmed = 0

    def stub(self, connection: str, address: str = "") -> StoreServiceStub:
        """Return a stub on the connection of that name."""
        key = connection, address or self._cluster.endpoint.address
        if key not in self._channels:
            self._channels[key] = insecure_channel(key[1], OPTIONS)
        return StoreServiceStub(self._channels[key])

    def connect_amqp(self) -> AbstractAsyncContextManager[AmqpClient]:
        return connect_amqp(self._cluster.endpoint.amqp_port)

    def connect_mqtt(self) -> AbstractAsyncContextManager[MqttClient]:
        return connect_mqtt(self._cluster.endpoint.mqtt_port)

    async def mqtt_blocked(self) -> str:
        """Return the alarm that the Store lists for its MQTT connections, since the protocol cannot report it."""
        with suppress(AioRpcError):
            listed = await self.stub("admin").ListConnections(pb.ListConnectionsRequest(), timeout=STALL_SECONDS)
            return max((each.blocked for each in listed.connections if each.protocol.startswith("MQTT")), default="")
        return ""

    async def disconnect(self, prefix: str = "") -> None:
        """Close the connections whose names start with a prefix."""
        for channel in [self._channels.pop(key) for key in list(self._channels) if key[0].startswith(prefix)]:
            await channel.close()
        gc.collect()  # A connection stays open until its calls are freed.

    async def failed(self, error: Exception) -> None:
        """Note an error for the report, and wait before the next attempt."""
        if isinstance(error, AioRpcError):
            self.errors[f"{error.code().name}: {error.details():.160}"] += 1
        elif isinstance(error, ConnectionError):
            self.errors[f"AMQP or MQTT: {error!s:.160}"] += 1
        await asyncio.sleep(RETRY_SECONDS)

    async def consume(self, number: int, connection: str, queue: str, prefetch: int, behavior: str = "fast") -> None:
        """Consume until cancelled."""
        # The traceback in a cancelled task would keep the call, and with it the connection.
        with suppress(asyncio.CancelledError):
            # The plan fixes the number of idle connections, and an AMQP consumer has its own.
            if uses_amqp(number) and behavior != "idle":
                await self._consume_amqp(queue, prefetch, behavior)
            else:
                await self._consume(connection, queue, prefetch, behavior)

    async def _consume_amqp(self, queue: str, prefetch: int, behavior: str) -> None:
        while True:
            try:
                async with self.connect_amqp() as client:
                    await client.consume(queue, prefetch)
                    if behavior == "deaf":
                        await asyncio.Event().wait()
                    while delivery := await client.read():
                        if behavior != "blocked":
                            client.send(self._settle_amqp(queue, delivery, behavior))
                        if behavior == "slow" and not delivery.delivery_tag % min(prefetch, 1000):
                            await asyncio.sleep(0.2)
            except ConnectionError as error:
                await self.failed(error)

    def _settle_amqp(self, queue: str, delivery: Basic.Deliver, behavior: str) -> Basic.Ack | Basic.Reject:
        headers = delivery.properties.headers or {}
        deaths = [{"queue": death["queue"]} for death in headers.get("x-death", ())]
        message = pb.Message(body=delivery.body, headers={"id": headers.get("id", "")}, deaths=deaths)
        disposition = self._decide(queue, self.audit.receive(queue, message), behavior)
        if disposition == pb.DISPOSITION_ACK:
            return Basic.Ack(delivery.delivery_tag)
        return Basic.Reject(delivery.delivery_tag, requeue=disposition == pb.DISPOSITION_REQUEUE)

    def _decide(self, queue: str, copy: Copy, behavior: str) -> int:
        """Choose and record the disposition of a delivery."""
        retry_every = self._plan.retry_every
        if retry_every and not copy[1] % retry_every and queue != DEAD and copy not in self._retried:
            self._retried.add(copy)
            return pb.DISPOSITION_REQUEUE
        if behavior == "rejecting" and copy[1] // 16 % 2:
            return pb.DISPOSITION_REJECT
        self.audit.acknowledge(copy)
        return pb.DISPOSITION_ACK

    async def _consume(self, connection: str, queue: str, prefetch: int, behavior: str) -> None:
        start = pb.ConsumeStart(queue=queue, consumer=behavior, prefetch=prefetch, credit=(1 << 32) - 1)
        # gRPC can replace a cancellation with the error of a call that ends at the same time.
        while not asyncio.current_task().cancelling():
            call = self.stub(connection).Consume()
            try:
                await call.write(pb.ConsumeRequest(start=start))
                if behavior == "deaf":
                    await call.code()
                acked: dict[int, Copy] = {}
                while behavior != "deaf" and (response := await call.read()):
                    if behavior != "blocked" and (request := self._settle(queue, response, acked, behavior)):
                        await asyncio.sleep(0.2 if behavior == "slow" else 0)
                        await call.write(request)
                await asyncio.sleep(RETRY_SECONDS)
            except STREAM_ERRORS as error:
                await self.failed(error)
                if behavior == "idle":
                    await asyncio.sleep(IDLE_RETRY_SECONDS)
            finally:
                call.cancel()

    def _settle(
        self, queue: str, response: pb.ConsumeResponse, acked: dict[int, Copy], behavior: str
    ) -> pb.ConsumeRequest | None:
        audit = self.audit
        for settled in response.settled:
            for number in range(settled.first, settled.first + settled.count):
                if copy := acked.pop(number, None):
                    audit.settle(copy)
        request, last = pb.ConsumeRequest(), None
        for delivery in response.deliveries:
            copy = audit.receive(queue, delivery.message)
            disposition = self._decide(queue, copy, behavior)
            if disposition == pb.DISPOSITION_ACK:
                acked[delivery.number] = copy
            if last and last.disposition == disposition:
                last.count += 1
            else:
                last = request.settlements.add(first=delivery.number, count=1, disposition=disposition)
        return request if last else None


class Publishing:
    """One group of publishers. A message whose stream breaks has an unknown outcome, and is not sent again."""

    def __init__(self, clients: Clients, publishers: Publishers, connection: str = "publisher") -> None:
        self._clients, self._publishers, self._connection = clients, publishers, connection
        self._left = publishers.count
        self._progress_at = time.monotonic()
        self._blocked: dict[object, str] = {}
        self._amqp: dict[int, AmqpClient] = {}
        self.confirmed = 0

    async def run(self) -> str:
        """Publish all messages. Return the reason if the publishers stayed blocked instead."""
        streams = [asyncio.create_task(self._publish(n)) for n in range(self._publishers.streams)]
        try:
            while (await asyncio.wait(streams, timeout=0.1))[1]:
                waited = time.monotonic() - self._progress_at
                reasons = [*self._blocked.values(), *(client.blocked for client in self._amqp.values())]
                if waited > BLOCKED_SECONDS and all(uses_mqtt(n) or each.done() for n, each in enumerate(streams)):
                    reasons.append(await self._clients.mqtt_blocked())
                if waited > BLOCKED_SECONDS and (reason := max(reasons, default="")):
                    return reason
                assert waited < STALL_SECONDS, f"publishers got neither a confirm nor a reason for {waited:.0f} s"
            await asyncio.gather(*streams)
            return ""
        finally:
            await cancel(streams)

    async def _publish(self, number: int) -> None:
        if uses_mqtt(number):
            await self._publish_mqtt()
        elif uses_amqp(number):
            await self._publish_amqp(number)
        else:
            await self._publish_grpc(number)

    async def _publish_mqtt(self) -> None:
        while self._left:
            try:
                async with self._clients.connect_mqtt() as client:
                    while size := min(self._left, self._publishers.batch, MQTT_WINDOW):
                        self._left -= size
                        await self._publish_mqtt_batch(client, size)
            except ConnectionError as error:
                await self._clients.failed(error)

    async def _publish_mqtt_batch(self, client: MqttClient, size: int) -> None:
        """Publish with QoS 1 and 2 in turn."""
        audit, request = self._clients.audit, pb.PublishRequest()
        unfinished = dict(enumerate(audit.fill(request, self._publishers, size), 1))
        for (packet_id, each), message in zip(unfinished.items(), request.messages, strict=True):
            client.publish(packet_id, message.address, message.body, 1 + each % 2, headers=message.headers)
        while unfinished:
            reply = await client.read()
            self._progress_at = time.monotonic()
            if reply.kind != PUBCOMP and not reply.refused:
                audit.confirm(self._publishers.address, [unfinished[reply.id]])
                self.confirmed += 1
                self._clients.mqtt_confirmed += 1
            if reply.kind == PUBREC and not reply.refused:
                client.acknowledge(PUBREL, reply.id)
            else:
                del unfinished[reply.id]

    async def _publish_amqp(self, number: int) -> None:
        while self._left:
            try:
                async with self._clients.connect_amqp() as client:
                    self._amqp[number] = client
                    while size := min(self._left, self._publishers.batch):
                        self._left -= size
                        await self._publish_amqp_batch(client, size)
            except ConnectionError as error:
                await self._clients.failed(error)
            finally:
                self._amqp.pop(number, None)

    async def _publish_amqp_batch(self, client: AmqpClient, size: int) -> None:
        audit, request = self._clients.audit, pb.PublishRequest()
        for each, message in zip(audit.fill(request, self._publishers, size), request.messages, strict=True):
            properties = {"priority": message.priority, "delivery_mode": 1 if message.transient else 2}
            client.publish(
                each, "amq.topic", message.address, message.body, headers=dict(message.headers), **properties
            )
        while client.unconfirmed:
            confirm = await client.read()
            assert not isinstance(confirm, Basic.Return), "a routable message was returned"
            self._progress_at = time.monotonic()
            audit.confirm(self._publishers.address, ids := client.resolve(confirm))
            self.confirmed += len(ids)

    async def _publish_grpc(self, number: int) -> None:
        while self._left and not asyncio.current_task().cancelling():
            call = self._clients.stub(f"{self._connection} {number % 8}").Publish()
            ids: list[int] = []
            writing = None
            try:
                name = f"stream-{next(STREAM_NUMBERS)}" if self._publishers.names == "stream" else ""
                await call.write(pb.PublishRequest(publisher=name))
                while response := await call.read():
                    # Only a stream that the Store has answered takes messages, so an outage does not use them up.
                    writing = writing or asyncio.create_task(self._write(call, ids))
                    self._record(call, response, ids)
            except STREAM_ERRORS as error:
                await self._clients.failed(error)
            finally:
                call.cancel()
                self._blocked.pop(call, None)
                await cancel([writing] if writing else [])

    async def _write(self, call, ids: list[int]) -> None:
        with suppress(*STREAM_ERRORS):
            while size := min(self._left, self._publishers.batch):
                self._left -= size
                request = pb.PublishRequest(first=len(ids) + 1)
                ids += self._clients.audit.fill(request, self._publishers, size)
                if self._publishers.names == "batch":
                    request.origin.publisher = f"short-lived-{ids[-1]}".ljust(100, "x")
                    request.origin.numbers.extend(ids[-size:])
                await call.write(request)
            await call.done_writing()

    def _record(self, call: object, response: pb.PublishResponse, ids: list[int]) -> None:
        if response.HasField("blocked"):
            self._blocked[call] = response.blocked
        for confirm in response.confirms:
            self._progress_at = time.monotonic()
            if confirm.outcome == pb.OUTCOME_CONFIRMED:
                start = confirm.first - 1
                self._clients.audit.confirm(self._publishers.address, ids[start : start + confirm.count])
                self.confirmed += confirm.count
            else:
                assert confirm.outcome == pb.OUTCOME_REFUSED, f"a new, routable message got the outcome {confirm}"
                assert confirm.reason, "a message was refused without a reason"


async def cancel(tasks: list[asyncio.Task]) -> None:
    """Cancel tasks, and wait until they have ended."""
    for task in tasks:
        task.cancel()
    if tasks:
        await asyncio.wait(tasks)
