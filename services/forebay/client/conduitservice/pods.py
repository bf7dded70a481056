"""Finds the pod of a ConduitNode that has a durable subscription. Each pod has its own, and knows no others.

- A pod that does not answer may have the subscription, so it is not created elsewhere meanwhile.
- Once a pod has the subscription, slow pods are awaited only to delete it, or if it refuses a consumer.
- The only pod is reached through the Service, whose address survives a restart.
- The pods know their number better than a Secret, which may be old.
- A client that has never reached a pod, although the Service answers, can reach only the Service, and uses that.
- A client asks with a call that it needs anyway, because its access rules may allow no other.
"""

import asyncio
import math
import time
from collections.abc import AsyncGenerator, Awaitable, Callable, Sequence
from enum import Enum
from typing import Any, NamedTuple, cast

from grpc import ChannelConnectivity
from grpc.aio import AioRpcError

from forebay.client.channels import CurrentStub, open_channel
from forebay.client.failures import explain
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.pb.conduit.v1.conduit_pb2_grpc import ConduitServiceStub
from forebay.runtime import ClientChannel
from forebay.runtime.arguments import Directory
from forebay.runtime.errors import ClosedError, NotFoundError, PermissionDeniedError, ServiceError, UnavailableError
from forebay.runtime.grpc.cancellation import cancel_requests, cancellable
from forebay.runtime.grpc.limits import LARGE_MESSAGE_LIMIT
from forebay.runtime.grpc.status import is_from_service
from forebay.util.cancellation import clean_up
from forebay.util.library_log import LibraryLogger

ANSWER_SECONDS = 5.0
PROMPT_SECONDS = 0.25
"""Time that the other pods get after an answer that makes theirs unnecessary."""
SERVICE_ONLY_SECONDS = 300.0
"""Time after which a client that could reach only the Service tries the pods again."""

log = LibraryLogger(__name__)

Question = Callable[[ConduitServiceStub], Awaitable[Any]]


class Purpose(Enum):
    """What a client wants to do with a subscription."""

    CREATE = "create"
    CONSUME = "consume"
    INSPECT = "inspect"
    DELETE = "delete"


class _Answer(NamedTuple):
    channel: ClientChannel
    response: Any = None
    error: ServiceError | None = None
    is_reached: bool = True

    @property
    def has_subscription(self) -> bool:
        return self.error is None or self.error.reason == "OTHER_INCARNATION"

    @property
    def is_consumed(self) -> bool:
        """Whether the answer shows a consumer, as only that of `GetSubscription` can."""
        return isinstance(self.response, pb.GetSubscriptionResponse) and self.response.subscription.consumed

    @property
    def is_denied(self) -> bool:
        return isinstance(self.error, PermissionDeniedError)

    @property
    def ends_search(self) -> bool:
        """Whether a search for a subscription can go on without the answers of the other pods."""
        return self.is_reached and (self.has_subscription or self.is_denied)

    @property
    def replicas(self) -> int:
        """The number of pods, or 0 if the answer does not tell."""
        return _replicas_in(self.error) if self.error else getattr(self.response, "replicas", 0)


_Survey = Callable[[Sequence[ClientChannel], Question], Awaitable[list[_Answer]]]


def stub_of(channel: ClientChannel) -> ConduitServiceStub:
    """Return a stub that may be kept."""
    return cast("ConduitServiceStub", CurrentStub(channel, ConduitServiceStub))


class Pods:
    """The pods behind one client's address. The coroutines raise `ServiceError`."""

    def __init__(
        self, service: ClientChannel, addresses: Callable[[], Sequence[str]] = tuple, tls: Directory | None = None
    ) -> None:
        """`addresses` returns those of the present pods, in order. Without any, all calls go to `service`."""
        self._service = service
        self._addresses = addresses
        self._tls = tls
        self._channels: dict[str, ClientChannel] = {}
        self._has_reached_pod = False
        self._service_only_until = -math.inf
        self._reported: set[str] = set()
        self._is_closed = False

    async def locate(self, name: str, purpose: Purpose) -> list[ClientChannel]:
        """Return the pods that have a subscription, those without a consumer first. If none has it, return pod 0."""
        return await self._locate(name, purpose, _ask_all if purpose is Purpose.DELETE else _search)

    async def copies_to_consume(self, name: str) -> AsyncGenerator[ClientChannel, None]:
        """Yield the pods to try. Slow ones are awaited only if the caller has found the others' copies in use."""
        prompt = await self._locate(name, Purpose.CONSUME, _search)
        for channel in prompt:
            yield channel
        for channel in await self._locate(name, Purpose.CONSUME, _ask_all):
            if channel not in prompt:
                yield channel

    async def _locate(self, name: str, purpose: Purpose, ask: _Survey) -> list[ClientChannel]:
        questions = [_get(name), _acknowledge_nothing(name)]
        for question in questions if purpose in (Purpose.INSPECT, Purpose.DELETE) else reversed(questions):
            answers = await self._ask_pods(question, ask)
            if not answers:
                return [self._service]
            if not any(each.is_denied for each in answers):
                return await self._choose(name, answers, ask)
        return [answers[0].channel if purpose is Purpose.CREATE else self._service]

    async def subscriptions(self) -> list[pb.SubscriptionStatus] | None:
        """Return the subscriptions of all pods, sorted by name; None if the client uses only its address."""
        request = pb.ListSubscriptionsRequest()
        answers = await self._ask_pods(lambda stub: stub.ListSubscriptions(request, timeout=ANSWER_SECONDS), _ask_all)
        found: list[pb.SubscriptionStatus] = []
        holders: dict[str, list[int]] = {}
        for pod, answer in enumerate(answers):
            _check(pod, answer, "subscriptions")
            for status in answer.response.subscriptions:
                found.append(status)
                holders.setdefault(status.name, []).append(pod)
        for name, pods in holders.items():
            self._report_copies(name, pods)
        return sorted(found, key=lambda each: each.name) if answers else None

    def pod_after_scaling(self, channel: ClientChannel | None, error: ServiceError) -> ClientChannel | None:
        """Return pod 0 if a call has failed because the Service, which led only there, now leads to other pods too."""
        is_service_only = self._service_only_until > -math.inf
        if channel is not self._service or _replicas_in(error) < 2 or is_service_only:
            return None
        addresses = self._addresses()
        return self._channel(addresses[0]) if addresses else None

    async def close(self) -> None:
        """Close the connections to the pods."""
        self._is_closed = True
        for channel in self._channels.values():
            await channel.close()

    async def _choose(self, name: str, answers: list[_Answer], ask: _Survey) -> list[ClientChannel]:
        holders = {pod: each.channel for pod, each in enumerate(answers) if each.has_subscription}
        if not holders:
            for pod, answer in enumerate(answers):
                if not (answer.is_reached and isinstance(answer.error, NotFoundError)):
                    _check(pod, answer, f"subscription {name}")
            return [answers[0].channel]
        if len(holders) == 1:
            return list(holders.values())
        self._report_copies(name, list(holders))
        copies = await ask(list(holders.values()), _get(name))
        copies.sort(key=lambda each: each.error is not None or each.is_consumed)
        return [each.channel for each in copies]

    def _report_copies(self, name: str, pods: list[int]) -> None:
        if len(pods) < 2 or name in self._reported:
            return
        self._reported.add(name)
        log.warning(
            "several pods have a subscription of this name, and a copy that nobody reads will fill up",
            subscription=name,
            pods=", ".join(f"pod {pod}" for pod in pods),
            remedy="delete the copies that you do not need with `kubectl forebay conduit subscriptions delete --pod`",
        )

    async def _ask_pods(self, question: Question, ask: _Survey) -> list[_Answer]:
        """Return the answer of each pod, or none if the client uses only its address."""
        if time.monotonic() < self._service_only_until:
            return []
        channels = [self._channel(address) for address in self._addresses()]
        if len(channels) == 1 and (await _ask(self._service, question)).replicas < 2:
            return []
        answers = await ask(channels, question)
        if not answers or self._can_reach_pods(answers):
            return _without_removed(answers)
        if not (await _ask(self._service, question)).is_reached:
            return answers
        # The pod that has answered may have started just now.
        answers = await ask(channels, question)
        if self._can_reach_pods(answers):
            return _without_removed(answers)
        remedy = "let this client reach the addresses in FOREBAY_PODS"
        log.warning("only the Service answers, so a durable subscription may be on another pod", remedy=remedy)
        self._service_only_until = time.monotonic() + SERVICE_ONLY_SECONDS
        return []

    def _can_reach_pods(self, answers: list[_Answer]) -> bool:
        self._has_reached_pod = self._has_reached_pod or any(each.is_reached for each in answers)
        return self._has_reached_pod

    def _channel(self, address: str) -> ClientChannel:
        if self._is_closed:
            raise ClosedError("the client is closed: create another")
        if address not in self._channels:
            self._channels[address] = open_channel(address, self._tls, LARGE_MESSAGE_LIMIT)
        return self._channels[address]


def _replicas_in(error: ServiceError) -> int:
    return int(error.facts.get("replicas", 0))


def _without_removed(answers: list[_Answer]) -> list[_Answer]:
    """Leave out the last pods if they do not answer, and the others say that they were removed."""
    replicas = max((each.replicas for each in answers), default=0) or len(answers)
    while len(answers) > replicas and not answers[-1].is_reached:
        answers = answers[:-1]
    return answers


def _get(name: str) -> Question:
    return lambda stub: stub.GetSubscription(pb.GetSubscriptionRequest(name=name), timeout=ANSWER_SECONDS)


def _acknowledge_nothing(name: str) -> Question:
    """Without an incarnation, the call is always refused, with a reason that shows whether the subscription exists."""
    return lambda stub: stub.Acknowledge(pb.AcknowledgeRequest(name=name), timeout=ANSWER_SECONDS)


async def _ask_all(channels: Sequence[ClientChannel], question: Question) -> list[_Answer]:
    with cancellable(cancel_requests()):  # `gather` passes on the cancellation of a call, instead of the caller's.
        return list(await asyncio.gather(*(_ask(each, question) for each in channels))) if channels else []


async def _search(channels: Sequence[ClientChannel], question: Question) -> list[_Answer]:
    """Like `_ask_all`, but soon after an answer that ends the search, the other pods count as unreachable."""
    asking = [asyncio.create_task(_ask(each, question)) for each in channels]
    pending = set(asking)
    try:
        while pending:
            done, pending = await asyncio.wait(pending, return_when=asyncio.FIRST_COMPLETED)
            if pending and any(each.result().ends_search for each in done):
                _, pending = await asyncio.wait(pending, timeout=PROMPT_SECONDS)
                break
    finally:
        for task in asking:
            task.cancel()
        await clean_up(asyncio.gather(*asking, return_exceptions=True))
    late = UnavailableError("another pod has answered sooner")
    return [
        _Answer(channel, error=late, is_reached=False) if task in pending else task.result()
        for channel, task in zip(channels, asking, strict=True)
    ]


async def _ask(channel: ClientChannel, question: Question) -> _Answer:
    if channel.get().get_state() is ChannelConnectivity.TRANSIENT_FAILURE:
        channel.renew()  # Between its own attempts to connect, gRPC fails calls without trying.
    try:
        with cancellable():
            return _Answer(channel, await question(stub_of(channel)))
    except AioRpcError as error:
        return _Answer(channel, error=explain(error, channel), is_reached=is_from_service(error))


def _check(pod: int, answer: _Answer, subject: str) -> None:
    """Raise the error of a pod that has not said what it holds."""
    if answer.error is None:
        return
    if answer.is_reached:
        raise answer.error
    problem = f"pod {pod} does not answer, and may have {subject} ({answer.error.message})"
    remedy = "wait for it, or name another pod"
    raise UnavailableError(f"{problem}: {remedy}", reason=answer.error.reason) from answer.error
