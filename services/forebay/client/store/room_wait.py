"""Sends messages that a full queue has refused again, until there is room for them.

Each keeps its publisher name and sequence number, so the queues and subscribers that have it already skip it. The calls
are separate from the publisher's stream, whose numbers must be consecutive.
"""

from collections import deque
from collections.abc import Iterable
from dataclasses import dataclass
from functools import partial
from itertools import islice
from random import Random
from typing import Any

from grpc.aio import AioRpcError

from forebay.client.errors import ProtocolError
from forebay.client.resending import SAFE_CALL_BYTES
from forebay.client.retrying import StreamRetry
from forebay.client.settings import PublishSettings
from forebay.client.store.primary_discovery import PrimaryRoute, Redirect, cut_off
from forebay.client.store.publish_window import MESSAGES
from forebay.client.store.publisher_name import PublisherName
from forebay.common.backoff import Backoff
from forebay.common.clock import Clock
from forebay.common.grpc import proto_wire
from forebay.pb.store.v1 import store_pb2 as pb


@dataclass(slots=True)
class Result:
    """The latest outcome of consecutive messages."""

    confirm: pb.Confirm
    address: str = ""
    content: bytes = b""
    """The serialized message, if this is the result of one message that may be sent again."""


class RoomWait:
    """Resends the refused messages of one publisher."""

    def __init__(self, route: PrimaryRoute, name: PublisherName, settings: PublishSettings, clock: Clock) -> None:
        self._route = route
        self._name = name
        self._settings = settings
        self._clock = clock
        self._backoff = Backoff(settings.backoff, clock, Random())  # noqa: S311 spreads clients
        self._retrying = StreamRetry("publishing", settings.backoff, settings.retry_timeout, clock, route.bootstrap)

    async def resend(self, results: Iterable[Result]) -> bool:
        """Resend the messages in order until all are stored, and update their results.

        Stop and return False at a refusal that room cannot end, because a later message would overtake that one.
        """
        waiting = deque(results)
        has_progress = False
        try:
            while waiting:
                if not has_progress:
                    self._route.channel.problem = waiting[0].confirm.reason
                    await self._clock.sleep(self._backoff.fail())
                batch = self._batch(waiting) if has_progress else [waiting[0]]
                await self._send(batch)
                refused = [result for result in batch if result.confirm.outcome == pb.OUTCOME_REFUSED]
                if not all(result.confirm.full for result in refused):
                    return False
                for _ in batch:
                    waiting.popleft()
                waiting.extendleft(reversed(refused))
                if has_progress := len(refused) < len(batch):
                    self._backoff.reset()
        finally:
            self._route.channel.problem = ""
        return True

    def _batch(self, waiting: Iterable[Result]) -> list[Result]:
        batch: list[Result] = []
        size = 0
        for result in islice(waiting, self._settings.batch_messages):
            size += len(result.content)
            if batch and (size > SAFE_CALL_BYTES or result.confirm.first != batch[-1].confirm.first + 1):
                break
            batch.append(result)
        return batch

    async def _send(self, batch: list[Result]) -> None:
        numbers = range(batch[0].confirm.first, batch[-1].confirm.first + 1)
        request = self._name.resend_request(numbers, forwarding=self._settings.forwarding)
        request += proto_wire.repeated(MESSAGES, [result.content for result in batch])
        while True:
            endpoint = self._route.endpoint()
            try:
                with cut_off():
                    confirms = await self._route.run_call(partial(_call, request), endpoint, is_repeatable=True)
                break
            except AioRpcError as error:
                for result in batch:
                    result.confirm.may_arrive = True
                is_led = await self._route.failed(error, endpoint) is Redirect.PRIMARY
                await self._retrying.wait_after(error, endpoint.channel, led=is_led)
        self._retrying.heard()
        outcomes = [confirm for confirm in confirms for _ in range(confirm.count)]
        if len(outcomes) != len(batch):
            raise ProtocolError(f"the store returned {len(outcomes)} outcomes for {len(batch)} messages")
        for result, outcome in zip(batch, outcomes, strict=True):
            earlier = result.confirm
            result.confirm = with_number(outcome, earlier.first)
            result.confirm.may_arrive |= earlier.may_arrive


def with_number(confirm: pb.Confirm, number: int) -> pb.Confirm:
    """Return a copy of a confirm that covers only the message with this sequence number."""
    own = pb.Confirm()
    own.CopyFrom(confirm)
    own.first, own.count = number, 1
    return own


async def _call(request: bytes, stub: Any) -> list[pb.Confirm]:
    call = stub.PublishOnce(request)
    try:
        return [confirm async for response in call for confirm in response.confirms]
    finally:
        call.cancel()
