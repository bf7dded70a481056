"""A client from a Secret finds its durable subscription among two pods. The Service leads to pod 1."""

import os

import pytest
from cryptography.x509 import DNSName

from forebay.client.conduitservice import ConduitClient, NotFoundError
from forebay.client.conduitservice import pods as pods_module
from forebay.common.errors import UnavailableError
from support.common.certificate_authority import CertificateAuthority
from support.common.commands import run_command
from support.common.link_model import Link
from support.common.lossy_proxy import TcpProxy
from support.common.ports import free_port
from support.conduit.readings import consume

URI = "/plant/press"
NAME = "press-conduitnode.default.svc"
pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("long_redis_timeouts")]


def address(pod):
    return f"{NAME}@{pod.address}"


@pytest.fixture
def secret(tmp_path):
    return tmp_path / "secret"


@pytest.fixture
async def pods(valkey, make_node, tmp_path, secret, monkeypatch):
    monkeypatch.setattr(pods_module, "ANSWER_SECONDS", 60)
    monkeypatch.setattr(pods_module, "PROMPT_SECONDS", 60)
    authority = CertificateAuthority()
    authority.write(secret, "app", DNSName("app"))
    server = authority.write(tmp_path / "server", "server", DNSName(NAME))
    pods = [make_node(f"press-{number}", valkey.url, replicas=2) for number in range(2)]
    for pod in pods:
        pod.server_tls = server
        await pod.start()
    (secret / "FOREBAY_ADDRESS").write_text(address(pods[1]))
    (secret / "FOREBAY_PODS").write_text(",".join(map(address, pods)))
    return pods


@pytest.fixture
async def client(pods, secret, stack):
    return await stack.enter_async_context(ConduitClient.from_secret(secret))


@pytest.fixture
def create_on(pods, secret):
    async def create_on(number):
        async with ConduitClient.connect(address(pods[number]), secret) as client, client.attach() as attachment:
            await client.create_subscription("archive", URI)
            await (await attachment.publisher(URI)).deliver([b"%d" % number], durable=True)

    return create_on


def holders(pods):
    return [number for number, pod in enumerate(pods) if dict(pod.service.node.durable)]


async def test_new_subscription_is_created_on_pod_0(pods, client):
    with pytest.raises(NotFoundError):
        await client.subscription("archive")
    await client.create_subscription("archive", URI)
    assert holders(pods) == [0]


@pytest.mark.parametrize("number", [0, 1])
async def test_every_call_uses_the_pod_that_has_the_subscription(pods, client, create_on, number):
    await create_on(number)
    status = await client.create_subscription("archive", URI)
    (listed,), fetched = await client.subscriptions(), await client.subscription("archive")
    for each in (status, listed, fetched):
        assert each.HasField("oldest_age")
        each.ClearField("oldest_age")  # It grows between the calls.
    assert listed == fetched == status
    assert await consume(client, 1) == [b"%d" % number]
    await client.delete_subscription("archive")
    assert holders(pods) == []


@pytest.mark.parametrize("number", [0, 1])
async def test_unreachable_pod_is_not_taken_for_an_empty_one(pods, client, create_on, number):
    await create_on(number)
    await pods[number].stop()
    for call in (client.create_subscription("archive", URI), client.subscription("archive"), client.subscriptions()):
        with pytest.raises(UnavailableError, match=f"pod {number} does not answer"):
            await call
    await pods[number].start()
    await client.create_subscription("archive", URI)
    assert holders(pods) == [number]
    await pods[1 - number].stop()
    assert await consume(client, 1) == [b"%d" % number]


async def scale(pod, replicas):
    pod.spec["replicas"] = replicas
    await pod.stop()
    await pod.start()


async def test_pod_that_only_an_old_secret_lists_is_not_needed(pods, client):
    await pods[1].stop()
    await scale(pods[0], 1)
    with pytest.raises(NotFoundError):
        await client.subscription("archive")
    status = await client.create_subscription("archive", URI)
    assert await client.subscriptions() == [status]


async def test_only_pod_is_used_through_the_service_until_a_second_is_added(pods, secret, create_on, stack):
    targets = [("127.0.0.1", int(pod.address.rpartition(":")[2])) for pod in pods]
    service, direct = (TcpProxy(targets[0], forward=Link(), backward=Link()) for _ in range(2))
    for key, proxy in (("FOREBAY_ADDRESS", service), ("FOREBAY_PODS", direct)):
        await stack.enter_async_context(proxy)
        (secret / key).write_text(address(proxy))
    await scale(pods[0], 1)
    client = await stack.enter_async_context(ConduitClient.from_secret(secret))
    await client.create_subscription("archive", URI)
    async with client.consume("archive") as consumer:
        assert direct.forward.offered_bytes == 0
        service.target = targets[1]
        await scale(pods[0], 2)
        await create_on(0)
        (delivery,) = await consumer.read()
        await consumer.ack(delivery)
    await client.create_subscription("archive", URI)
    assert (delivery.samples, holders(pods)) == ([b"0"], [0])


async def test_copy_without_a_consumer_is_preferred_and_all_are_named(pods, client, create_on, monkeypatch):
    warnings = []
    monkeypatch.setattr(pods_module.log, "warning", lambda _, **facts: warnings.append(facts["pods"]))
    await create_on(0)
    await create_on(1)
    async with client.consume("archive"):
        assert not (await client.subscription("archive")).consumed
        assert await consume(client, 1) == [b"1"]
    assert (warnings, holders(pods)) == (["pod 0, pod 1"], [0, 1])


async def test_consumer_needs_only_the_methods_that_it_calls(pods, client, create_on):
    await create_on(0)
    methods = [f"forebay.conduit.v1.ConduitService/{each}" for each in ("CreateSubscription", "Consume", "Acknowledge")]
    for pod in pods:
        await pod.stop()
        pod.spec["access"] = [{"principal": "app", "methods": methods}]
        await pod.start()
    await client.create_subscription("archive", URI)
    assert (await consume(client, 1), holders(pods)) == ([b"0"], [0])


@pytest.mark.parametrize("listed", ["", "{name}@127.0.0.1:{closed}", "another-service@{first}"])
async def test_client_without_reachable_pods_of_its_service_uses_the_service(pods, client, secret, listed):
    (secret / "FOREBAY_PODS").write_text(listed.format(name=NAME, closed=free_port(), first=pods[0].address))
    await client.create_subscription("archive", URI)
    assert (len(await client.subscriptions()), holders(pods)) == (1, [1])


async def test_command_searches_the_pods_only_from_the_address_of_the_secret(pods, secret, create_on):
    async def run(pod, *words):
        return await run_command(
            ["forebay", "conduit", *words, "--address", address(pod), "--tls", secret], dict(os.environ)
        )

    await create_on(0)
    assert (await run(pods[1], "sub", URI, "--durable", "archive", "--limit", "1", "--raw")).out == "0\n"
    await create_on(1)
    assert "pod 0, pod 1" in (await run(pods[1], "subscriptions", "list")).err
    assert len((await run(pods[0], "subscriptions", "list", "-o", "json")).json()) == 1
