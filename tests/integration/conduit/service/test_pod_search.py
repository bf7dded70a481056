"""A client from a Secret searches three fake pods for its durable subscription. A fourth stands for the Service."""

import asyncio

import anyio
import pytest

from forebay.client import ClosedError
from forebay.client.conduitservice import ConduitClient
from forebay.client.conduitservice import pods as pods_module
from forebay.client.secret import lists_pods_of
from forebay.common.errors import FailedPreconditionError, InternalError, NotFoundError, UnavailableError
from integration.conduit.service.fake_pod import FakePod
from support.common.eventually import eventually


@pytest.fixture
def start(stack, monkeypatch):
    async def start(name):
        pod = FakePod(name)
        await pod.start()
        stack.push_async_callback(pod.stop)
        return pod

    monkeypatch.setattr(pods_module, "ANSWER_SECONDS", 600)
    monkeypatch.setattr(pods_module, "PROMPT_SECONDS", 600)
    return start


@pytest.fixture
async def pods(start):
    return [await start(f"pod {number}") for number in range(3)]


@pytest.fixture
async def service(start):
    return await start("service")


def list_pods(secret, pods, name="127.0.0.1"):
    (secret / "FOREBAY_PODS").write_text(",".join(f"{name}@{pod.address}" for pod in pods))


@pytest.fixture
async def client(pods, service, stack, tmp_path):
    (tmp_path / "FOREBAY_ADDRESS").write_text(service.address)
    (tmp_path / "FOREBAY_URI").write_text(f"grpc://{service.address}")
    list_pods(tmp_path, pods)
    return await stack.enter_async_context(ConduitClient.from_secret(tmp_path))


async def create(client):
    """Return the name of the pod that is asked to create the subscription."""
    return (await client.create_subscription("archive", "/press")).uri


@pytest.mark.parametrize(
    ("silent", "prompt_seconds"), [(0, 0.01), pytest.param(1, pods_module.PROMPT_SECONDS, marks=pytest.mark.slow)]
)
async def test_silent_pod_does_not_delay_a_subscription_that_another_has(
    pods, client, monkeypatch, silent, prompt_seconds
):
    monkeypatch.setattr(pods_module, "PROMPT_SECONDS", prompt_seconds)
    pods[silent].answers.clear()
    pods[2].has_subscription = True
    async with asyncio.timeout(60):
        assert (await client.subscription("archive")).uri == "pod 2"
        async with client.consume("archive") as consumer:
            assert consumer.incarnation == "pod 2"
        pods[2].is_consumed = True
        assert (await client.subscription("archive")).uri == "pod 2"
        assert await create(client) == "pod 2"
    await eventually(lambda: not pods[silent].open_calls)


async def consume(client):
    async with client.consume("archive") as consumer:
        return consumer.incarnation


async def answer_late(pod, call):
    """Return the result of a call, for which a pod answers long after the prompt ones."""
    pod.answers.clear()
    calling = asyncio.create_task(call)
    await eventually(lambda: pod.calls or calling.done())
    await asyncio.wait([calling], timeout=0.1)
    pod.answers.set()
    return await calling


@pytest.mark.slow
async def test_consumer_waits_for_a_slow_pod_if_the_prompt_copy_is_in_use(pods, client, monkeypatch):
    monkeypatch.setattr(pods_module, "PROMPT_SECONDS", 0)
    pods[0].has_subscription = pods[0].is_consumed = pods[2].has_subscription = True
    pods[0].refuses_consumer = "CONSUMER_ATTACHED"
    assert await answer_late(pods[2], consume(client)) == "pod 2"


@pytest.mark.parametrize("is_consumed", [True, False])
async def test_deletion_waits_for_all_pods_and_warns_of_copies(pods, client, monkeypatch, caplog, is_consumed):
    monkeypatch.setattr(pods_module, "PROMPT_SECONDS", 0)
    pods[0].has_subscription = pods[2].has_subscription = True
    pods[2].is_consumed = is_consumed
    await answer_late(pods[0], client.delete_subscription("archive"))
    assert [pod.has_subscription for pod in pods] == [False, False, True]
    assert "pod 0, pod 2" in caplog.text


async def test_client_that_may_not_get_a_subscription_can_delete_it(pods, client):
    for pod in pods:
        pod.denies_get = True
    pods[2].has_subscription = True
    await client.delete_subscription("archive")
    assert not pods[2].has_subscription


async def test_slow_pod_is_awaited_while_no_other_has_the_subscription(pods, client, monkeypatch):
    monkeypatch.setattr(pods_module, "PROMPT_SECONDS", 0)
    pods[2].answers.clear()
    pods[2].has_subscription = True
    creating = asyncio.create_task(create(client))
    await eventually(lambda: all(pod.calls for pod in pods))
    await asyncio.wait([creating], timeout=0.05)
    pods[2].answers.set()
    assert await creating == "pod 2"


@pytest.mark.slow
async def test_copy_without_a_consumer_is_preferred_although_it_answers_later(pods, client, caplog):
    pods[0].has_subscription = pods[0].is_consumed = pods[2].has_subscription = True
    pods[2].answers.clear()
    asyncio.get_running_loop().call_later(0.05, pods[2].answers.set)
    for _ in range(2):
        assert (await client.subscription("archive")).uri == "pod 2"
    assert caplog.text.count("pod 0, pod 2") == 1


async def test_new_subscription_is_created_on_pod_0_without_a_warning(client, service, caplog):
    with pytest.raises(NotFoundError):
        await client.subscription("archive")
    assert await create(client) == "pod 0"
    assert [each.uri for each in await client.subscriptions()] == ["pod 0"]
    assert (service.calls, caplog.text) == (0, "")


async def test_listing_covers_all_pods_and_names_the_copies(pods, client, caplog):
    pods[0].others = ["zinc"]
    pods[1].has_subscription = pods[2].has_subscription = True
    assert [each.name for each in await client.subscriptions()] == ["archive", "archive", "zinc"]
    assert "pod 1, pod 2" in caplog.text


async def test_nothing_is_created_until_a_stopped_pod_has_answered(pods, client):
    pods[2].has_subscription = True
    await pods[2].stop()
    for call in create, ConduitClient.subscriptions:
        with pytest.raises(UnavailableError, match="pod 2 does not answer"):
            await call(client)
    await pods[2].start()
    assert await create(client) == "pod 2"


async def test_error_of_a_pod_is_raised_if_no_other_has_the_subscription(pods, client):
    pods[1].failure = InternalError
    with pytest.raises(InternalError):
        await create(client)
    pods[2].has_subscription = True
    assert await create(client) == "pod 2"


async def test_pod_that_was_removed_counts_only_while_it_answers(pods, client):
    for pod in pods:
        pod.replicas = 2
    pods[2].has_subscription = True
    assert await create(client) == "pod 2"
    await pods[2].stop()
    assert await create(client) == "pod 0"


async def test_client_that_has_never_reached_a_pod_uses_the_service_for_a_while(pods, client, caplog):
    for pod in pods:
        await pod.stop()
    assert await create(client) == "service"
    for pod in pods:
        await pod.start()
    assert [each.uri for each in await client.subscriptions()] == ["service"]
    assert caplog.text.count("only the Service answers") == 1


async def test_client_that_has_reached_a_pod_never_falls_back_to_the_service(pods, client):
    await create(client)
    for pod in pods:
        await pod.stop()
    with pytest.raises(UnavailableError, match="pod 0 does not answer"):
        await create(client)


async def test_outage_of_everything_does_not_make_a_client_use_the_service(pods, service, client):
    for each in (*pods, service):
        await each.stop()
    with pytest.raises(UnavailableError, match="pod 0 does not answer"):
        await create(client)
    for each in (*pods, service):
        await each.start()
    assert await create(client) == "pod 0"


async def test_pods_that_start_during_a_search_are_asked_again(pods, service, client):
    for pod in pods:
        await pod.stop()
    service.answers.clear()
    creating = asyncio.create_task(create(client))
    await eventually(lambda: service.calls or creating.done())
    for pod in pods:
        await pod.start()
    service.answers.set()
    assert await creating == "pod 0"


async def test_client_that_may_not_search_creates_on_pod_0_and_manages_through_the_service(pods, service, client):
    for pod in pods:
        pod.denies_get = pod.denies_acknowledge = True
    assert await create(client) == "pod 0"
    service.has_subscription = True
    assert (await client.subscription("archive")).uri == "service"


async def test_consumer_takes_the_next_copy_only_if_the_first_has_a_consumer(pods, client):
    pods[0].has_subscription = pods[1].has_subscription = True
    pods[0].refuses_consumer = "CONSUMER_ATTACHED"
    async with client.consume("archive") as consumer:
        assert consumer.incarnation == "pod 1"
    for reasons in ("CONSUMER_ATTACHED", "CONSUMER_ATTACHED"), ("ANOTHER_REASON", ""):
        pods[0].refuses_consumer, pods[1].refuses_consumer = reasons
        with pytest.raises(FailedPreconditionError):
            await client.consume("archive").__aenter__()


async def test_consumer_of_the_only_pod_leaves_the_service_once_that_leads_to_others(pods, service, client, tmp_path):
    list_pods(tmp_path, pods[:1])
    service.replicas = 1
    service.has_subscription = pods[0].has_subscription = True
    async with client.consume("archive") as consumer:
        [delivery] = await consumer.read()
        service.has_subscription = False
        with pytest.raises(NotFoundError):
            await consumer.ack(delivery)
        assert (consumer.incarnation, pods[0].calls) == ("service", 0)
        service.replicas = 2
        await consumer.ack(delivery)
        assert pods[0].calls == 1
        pods[0].has_subscription = False
        with pytest.raises(NotFoundError):
            await consumer.ack(delivery)
    assert await create(client) == "pod 0"


async def test_pods_of_another_service_are_ignored(pods, service, client, tmp_path):
    assert lists_pods_of(service.address, tmp_path)
    assert not lists_pods_of(pods[0].address, tmp_path)
    list_pods(tmp_path, pods, "another-service")
    assert not lists_pods_of(service.address, tmp_path)
    assert await create(client) == "service"


@pytest.mark.parametrize("was_used", [False, True])
async def test_closed_client_calls_neither_the_pods_nor_the_service(pods, client, was_used):
    if was_used:
        pods[0].has_subscription = True
        await client.consume("archive").__aenter__()
    await client.close()
    for call in create, ConduitClient.node:
        with pytest.raises(ClosedError):
            await call(client)
    await eventually(lambda: not pods[0].consumers)


async def test_anyio_scope_recognizes_the_cancellation_of_a_search(pods, client):
    async def search():
        with scope:
            await client.subscriptions()

    scope = anyio.CancelScope()
    for pod in pods:
        pod.answers.clear()
    searching = asyncio.create_task(search())
    await eventually(lambda: all(pod.open_calls for pod in pods))
    scope.cancel()
    await asyncio.wait([searching])
    assert scope.cancelled_caught


async def test_anyio_scope_recognizes_the_cancellation_of_a_search_that_is_ending(pods, client, monkeypatch):
    async def ask_until_cancelled(channel, question):
        try:
            return await ask(channel, question)
        except asyncio.CancelledError:
            scope.cancel()
            raise

    ask, scope = pods_module._ask, anyio.CancelScope()
    monkeypatch.setattr(pods_module, "_ask", ask_until_cancelled)
    monkeypatch.setattr(pods_module, "PROMPT_SECONDS", 0)
    pods[0].answers.clear()
    pods[2].has_subscription = True
    with scope:
        await client.subscription("archive")
    assert scope.cancelled_caught
