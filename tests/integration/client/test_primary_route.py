"""Primary discovery in a replicated store: any pod redirects to the primary, and calls and streams follow."""

import asyncio

import pytest

from forebay.client import ClosedError, ConsumeSettings, PublishSettings, Store, make_message
from forebay.common.backoff import BackoffSettings
from forebay.common.errors import ServiceError, UnavailableError
from forebay.common.grpc.status import as_status
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.referrals import ACCEPTS
from integration.client.scripted_store import ScriptedStore, serving
from support.common.eventually import eventually
from support.common.forwarder import forwarder
from support.common.ports import free_port

pytestmark = pytest.mark.slow
BACKOFF = BackoffSettings(0.01, 0.05)
PUBLISH, CONSUME = (
    PublishSettings(backoff=BACKOFF, retry_timeout=20),
    ConsumeSettings(backoff=BACKOFF, retry_timeout=20),
)
STOPPING_ERROR = UnavailableError("the store stops", retry_after=0.0)


class Standby(ScriptedStore):
    """A mirror that redirects clients to the primary."""

    def __init__(self):
        super().__init__()
        self.primary = 0
        """Port of the primary, or 0 if there is none."""

    async def refuse(self, context):
        self.call_count += 1
        error = UnavailableError("no pod is primary now", reason="NO_PRIMARY", retry_after=0.0)
        if self.primary:
            facts = {"primary": "main-1", "address": f"127.0.0.1:{self.primary}"}
            error = UnavailableError("ask main-1", reason="NOT_PRIMARY", retry_after=0.0, facts=facts)
        await context.abort_with_status(as_status(error, "1"))

    async def Publish(self, requests, context):  # noqa: N802
        await self.refuse(context)
        yield

    async def Consume(self, requests, context):  # noqa: N802
        await self.refuse(context)
        yield

    async def Get(self, request, context):  # noqa: N802
        await self.refuse(context)


@pytest.fixture
async def standby():
    return Standby()


@pytest.fixture
async def primary(standby):
    primary = ScriptedStore()
    async with serving(primary) as standby.primary:
        yield primary


@pytest.fixture
async def store(standby, primary):
    """Yield a client that is connected to the mirror."""
    async with serving(standby) as port, Store.connect(f"127.0.0.1:{port}") as store:
        yield store


@pytest.mark.quick
async def test_calls_and_streams_are_redirected_to_the_primary(store, standby, primary):
    assert len(await store.get("orders", 2)) == 2
    await store.publish("a", b"x")
    assert primary.stored == [b"x"]
    assert standby.call_count == 1


async def test_publisher_and_consumer_both_resume_when_the_publish_stream_fails(store, standby, primary):
    """The client disconnects from the primary when the first of two streams fails."""
    primary.faults = [(1, True, STOPPING_ERROR)]
    primary.queue.append(b"first")
    async with store.publisher(settings=PUBLISH) as publisher, store.consume("orders", settings=CONSUME) as orders:
        deliveries = aiter(orders)
        assert (await anext(deliveries)).body == b"first"
        await publisher.publish(make_message("a", b"1"))
        assert await publisher.publish(make_message("a", b"2")) == pb.OUTCOME_DUPLICATE
        await eventually(lambda: len(primary.starts) == 2)
        assert (await anext(deliveries)).body == b"first"
    assert primary.stored == [b"1", b"2"]


async def test_late_failure_on_the_old_primary_does_not_disconnect_the_new_one(store, standby, primary):
    """The call went to the old primary, and fails after a stream has already found the new one."""
    primary.answers.clear()
    primary.faults = [(1, False, STOPPING_ERROR)]
    new = ScriptedStore()
    async with serving(new) as port, store.publisher(settings=PUBLISH) as publisher:
        await publisher.publish(make_message("a", b"1"))
        late = asyncio.ensure_future(store.get("orders"))
        await eventually(lambda: primary.call_count == 1)
        standby.primary = port
        await publisher.publish(make_message("a", b"2"))
        assert len(await late) == 1
        await publisher.publish(make_message("a", b"3"))
    assert new.stored == [b"2", b"3"]
    assert len(new.streams) == 1


async def test_without_a_primary_calls_fail_and_streams_wait(store, standby, primary):
    named, standby.primary = standby.primary, 0
    with pytest.raises(ServiceError, match="no pod is primary"):
        await store.get("orders")
    async with store.publisher(settings=PUBLISH) as publisher:
        outcome = asyncio.ensure_future(publisher.publish(make_message("a", b"1")))
        await eventually(lambda: standby.call_count > 3)
        standby.primary = named
        assert await outcome == pb.OUTCOME_CONFIRMED


async def test_in_flight_publish_fails_when_the_client_is_closed(standby, primary):
    primary.open.clear()
    async with serving(standby) as port:
        store = Store.connect(f"127.0.0.1:{port}")
        publisher = store.publisher(settings=PUBLISH)
        publisher.start()
        outcome = asyncio.ensure_future(publisher.publish(make_message("a", b"1")))
        await eventually(lambda: bool(primary.streams))
        await store.close()
        with pytest.raises(ClosedError):
            await outcome
        await publisher.close()
        primary.open.set()


async def test_password_does_not_follow_a_redirect_without_tls(standby, primary):
    async with serving(standby) as port, Store.connect(f"127.0.0.1:{port}", username="app", password="x") as store:
        with pytest.raises(UnavailableError, match="ask main-1"):
            await store.get("orders")
    assert primary.call_count == 0


class Referring(ScriptedStore):
    """A mirror that refers streams to an address, and serves those that decline."""

    def __init__(self, address):
        super().__init__()
        self.facts = {"address": address, "pod": "main-0"}
        self.referrals = 0

    async def Publish(self, requests, context):  # noqa: N802
        if self.facts["pod"] not in dict(context.invocation_metadata()).get(ACCEPTS, self.facts["pod"]):
            self.referrals += 1
            await anext(requests)
            error = UnavailableError("ask the primary", reason="NOT_PRIMARY", retry_after=0.0, facts=self.facts)
            await context.abort_with_status(as_status(error, "1"))
        async for response in super().Publish(requests, context):
            yield response


@pytest.mark.parametrize("target", ["closed port", "silent host", "another store"])
async def test_referral_that_does_not_lead_to_the_primary_is_declined_once(target, caplog):
    other = ScriptedStore()
    async with serving(other) as other_port, forwarder() as silent:
        addresses = {"closed port": f"127.0.0.1:{free_port()}", "another store": f"127.0.0.1:{other_port}"}
        mirror = Referring(addresses.get(target, silent.address))
        async with serving(mirror) as port, Store.connect(f"127.0.0.1:{port}") as store:
            for body in (b"1", b"2"):
                async with store.publisher(settings=PUBLISH) as publisher:
                    await publisher.publish(make_message("a", body))
                if target == "silent host":  # It must not delay a failover either.
                    mirror.facts["pod"] = "main-1"
    assert (mirror.stored, mirror.referrals, other.stored) == ([b"1", b"2"], 1, [])
    assert "will be retried" not in caplog.text
