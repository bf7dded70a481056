"""A client from a Secret searches fake pods for its durable subscription. The Service leads to pod 1."""

import asyncio

import grpc
import pytest

from forebay.client.conduitservice import ConduitClient
from forebay.client.conduitservice import pods as pods_module
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.pb.conduit.v1.conduit_pb2_grpc import ConduitServiceServicer, add_ConduitServiceServicer_to_server
from forebay.runtime import FailedPreconditionError, NotFoundError, PermissionDeniedError
from forebay.runtime.grpc.interceptor import as_status
from support.common.eventually import eventually

pytestmark = pytest.mark.quick


class FakePod(ConduitServiceServicer):
    """Has the subscription `archive` or none. Its URI is the pod's name."""

    def __init__(self, name):
        self.name = name
        self.address = ""
        self.replicas = 3
        self.has_subscription = self.is_consumed = self.denies_get = False
        self.answers = asyncio.Event()
        self.answers.set()
        self.calls = self.open_calls = 0

    def status(self):
        return pb.SubscriptionStatus(name="archive", uri=self.name, consumed=self.is_consumed)

    async def begin(self):
        self.calls += 1
        self.open_calls += 1
        try:
            await self.answers.wait()
        finally:
            self.open_calls -= 1

    async def refuse(self, context, kind, reason=""):
        error = kind("refused by a fake", reason=reason, facts={"replicas": str(self.replicas)})
        await context.abort_with_status(as_status(error, "1"))

    async def find(self, context):
        await self.begin()
        if not self.has_subscription:
            await self.refuse(context, NotFoundError)

    async def GetSubscription(self, request, context):  # noqa: N802
        if self.denies_get:
            await self.begin()
            await self.refuse(context, PermissionDeniedError)
        await self.find(context)
        return pb.GetSubscriptionResponse(subscription=self.status())

    async def Acknowledge(self, request, context):  # noqa: N802
        await self.find(context)
        await self.refuse(context, FailedPreconditionError, "OTHER_INCARNATION")

    async def CreateSubscription(self, request, context):  # noqa: N802
        self.has_subscription = True
        return pb.CreateSubscriptionResponse(subscription=self.status())

    async def DeleteSubscription(self, request, context):  # noqa: N802
        await self.find(context)
        self.has_subscription = False
        return pb.DeleteSubscriptionResponse()


@pytest.fixture
async def pods(stack, monkeypatch):
    monkeypatch.setattr(pods_module, "ANSWER_SECONDS", 600)
    monkeypatch.setattr(pods_module, "PROMPT_SECONDS", 600)
    pods = [FakePod(f"pod {number}") for number in range(3)]
    for pod in pods:
        pod.server = grpc.aio.server(options=[("grpc.so_reuseport", 0)])
        add_ConduitServiceServicer_to_server(pod, pod.server)
        pod.address = f"127.0.0.1:{pod.server.add_insecure_port('127.0.0.1:0')}"
        await pod.server.start()
        stack.push_async_callback(pod.server.stop, 0)
    return pods


@pytest.fixture
async def client(pods, stack, monkeypatch):
    monkeypatch.setenv("FOREBAY_ADDRESS", pods[1].address)
    monkeypatch.setenv("FOREBAY_PODS", ",".join(f"127.0.0.1@{pod.address}" for pod in pods))
    monkeypatch.setenv("FOREBAY_URI", f"grpc://{pods[1].address}")
    return await stack.enter_async_context(ConduitClient.from_secret())


@pytest.mark.parametrize("silent", [0, 1])
async def test_silent_pod_does_not_delay_a_subscription_that_another_has(pods, client, monkeypatch, silent):
    monkeypatch.setattr(pods_module, "PROMPT_SECONDS", 0.01)
    pods[silent].answers.clear()
    pods[2].has_subscription = True
    async with asyncio.timeout(60):
        assert (await client.subscription("archive")).uri == "pod 2"
        assert (await client.create_subscription("archive", "/press")).uri == "pod 2"
        for pod in pods:
            pod.denies_get = True
        await client.delete_subscription("archive")
    assert not pods[2].has_subscription
    await eventually(lambda: not pods[silent].open_calls)


async def test_slow_pod_is_awaited_while_no_other_has_the_subscription(pods, client, monkeypatch):
    monkeypatch.setattr(pods_module, "PROMPT_SECONDS", 0)
    pods[2].answers.clear()
    pods[2].has_subscription = True
    creating = asyncio.create_task(client.create_subscription("archive", "/press"))
    await eventually(lambda: all(pod.calls for pod in pods))
    await asyncio.wait([creating], timeout=0.05)
    pods[2].answers.set()
    assert (await creating).uri == "pod 2"


async def test_copy_without_a_consumer_is_preferred_although_it_answers_later(pods, client, caplog):
    pods[0].has_subscription = pods[0].is_consumed = pods[2].has_subscription = True
    pods[2].answers.clear()
    asyncio.get_running_loop().call_later(0.05, pods[2].answers.set)
    for _ in range(2):
        assert (await client.subscription("archive")).uri == "pod 2"
    assert caplog.text.count("pod 0, pod 2") == 1
