"""The Send call, and the outcomes of single messages in Send and Publish."""

import asyncio
from contextlib import aclosing
from unittest.mock import Mock

import pytest
from grpc import StatusCode

from forebay.client.errors import not_stored
from forebay.common.errors import FailedPreconditionError, InvalidArgumentError, NotFoundError, UnavailableError
from forebay.common.grpc import proto_wire
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.access.grpc_callers import user_changed
from forebay.store.access.principal import UNRESTRICTED
from forebay.store.queueing.publishing.messages import read_batch
from support.common.fake_clock import settle
from support.store.calls import once
from support.store.hub import CONFIRMED, DUPLICATE, REFUSED, UNROUTED, message
from support.store.socketless import EVERYTHING, SocketlessStore
from unit.store.grpc.streams import Requests
from unit.store.permissions.clients import Mqtt

FAULTS = {
    "missing exchange": (pb.Message(exchange="missing"), StatusCode.NOT_FOUND),
    "denied exchange": (pb.Message(exchange="amq.direct"), StatusCode.PERMISSION_DENIED),
    "invalid delay": (pb.Message(address="jobs", delay_ms=1 << 60), StatusCode.INVALID_ARGUMENT),
    "invalid properties": (pb.Message(address="jobs", amqp_properties=b"\xff"), StatusCode.INVALID_ARGUMENT),
    "too large": (message("jobs", bytes(20_000)), StatusCode.OK),
}


@pytest.fixture
async def store(tmp_path):
    store = SocketlessStore(tmp_path)
    store.spec = {"messages": {"maxSize": "16Ki"}}
    store.add("StoreQueue", "jobs")
    store.user("app", {"write": "^(amq.topic|missing)$"})
    store.user("device", EVERYTHING)
    async with store.running():
        yield store


def job(number):
    return message("jobs", b"%d" % number)


def serialized(*messages, **fields):
    return pb.PublishRequest(messages=messages, **fields).SerializeToString()


async def publish(store, request, user=None):
    responses = store.handle("Publish", once(read_batch(request)), user)
    return [confirm async for response in responses for confirm in response.confirms]


async def outcomes(store, *messages, **fields):
    return [each.outcome for each in await store.send(*messages, **fields)]


async def test_faulty_message_fails_no_other_in_a_call_or_a_stream(store):
    for name, (faulty, code) in FAULTS.items():
        batch = job(1), faulty, job(2)
        confirms = await publish(store, serialized(*batch, isolate_faults=True), "app")
        for results in (await store.send(*batch, user="app"), confirms):
            assert [each.outcome for each in results] == [CONFIRMED, REFUSED, CONFIRMED], name
            assert (results[1].code, results[1].too_large) == (code.value[0], name == "too large"), name
            assert results[1].reason
    assert await store.bodies("jobs") == [b"1", b"2"] * 2 * len(FAULTS)


async def test_malformed_message_fails_no_other(store):
    request = serialized(job(1), isolate_faults=True) + proto_wire.repeated(3, [b"\xff"])
    assert [each.outcome for each in await publish(store, request)] == [CONFIRMED, REFUSED]


async def test_stream_without_isolate_faults_ends_at_a_fault(store):
    with pytest.raises(NotFoundError):
        await publish(store, serialized(job(1), pb.Message(exchange="missing")))
    assert await store.bodies("jobs") == []


async def test_faulty_message_can_be_published_again_with_its_number(store):
    options = {"publisher": "till", "first": 1, "isolate_faults": True}
    await publish(store, serialized(job(1), pb.Message(exchange="missing"), job(3), **options))
    again = await publish(store, serialized(job(1), job(2), job(3), **options))
    assert [each.outcome for each in again] == [DUPLICATE, CONFIRMED, DUPLICATE]


async def test_concurrent_calls_in_any_order_store_each_number_once(store):
    numbers = [5, 1, 5, 3, 2, 1, 4]
    results = await asyncio.gather(*(outcomes(store, job(n), publisher="till", first=n) for n in numbers))
    assert results.count([DUPLICATE]) == 2
    assert sorted(await store.bodies("jobs")) == [b"1", b"2", b"3", b"4", b"5"]


async def test_overlapping_numbers_are_refused_instead_of_dropped(store):
    await store.send(job(1), job(2), publisher="till", first=100)
    reused, new = await store.send(job(3), job(4), publisher="till", first=101)
    assert (reused.outcome, reused.code, new.outcome) == (REFUSED, StatusCode.ALREADY_EXISTS.value[0], CONFIRMED)
    assert await outcomes(store, job(1), job(2), publisher="till", first=100) == [DUPLICATE] * 2


async def test_number_that_only_one_of_two_queues_has_seen_is_not_confirmed(store):
    await store.send(job(1), publisher="till", first=1)
    store.add("StoreQueue", "audit", bindings=["jobs"])
    await store.apply()
    assert await outcomes(store, job(2), publisher="till", first=1) == [REFUSED]


@pytest.mark.slow
async def test_order_of_the_encoded_headers_makes_no_other_message(store):
    parts = [pb.Message(address="jobs", headers={name: "x"}).SerializeToString() for name in "ab"]
    for content, outcome in ((parts[0] + parts[1], CONFIRMED), (parts[1] + parts[0], DUPLICATE)):
        request = serialized(publisher="till", first=1) + proto_wire.repeated(3, [content])
        assert (await store.handle("Send", once(read_batch(request)))).results[0].outcome == outcome


async def test_delayed_message_is_compared_like_any_other(store):
    for body, outcome in ((b"a", CONFIRMED), (b"a", DUPLICATE), (b"b", REFUSED)):
        message = pb.Message(address="jobs", body=body, delay_ms=3_600_000)
        assert await outcomes(store, message, publisher="till", first=1) == [outcome]


@pytest.mark.quick("first1-second1-4", "first3-second3-3")
@pytest.mark.parametrize(
    ("first", "second", "outcome"),
    [
        ({"ttl_ms": 60_000}, {"ttl_ms": 59_000}, DUPLICATE),
        ({"delay_ms": 60_000}, {"delay_ms": 59_000}, DUPLICATE),
        ({}, {"headers": {"traceparent": "b", "tracestate": "b"}}, DUPLICATE),
        ({"headers": {"traceparent": "a", "order": "1"}}, {"headers": {"traceparent": "a", "order": "2"}}, REFUSED),
    ],
)
async def test_retry_may_have_another_trace_and_less_time_left(store, first, second, outcome):
    await store.send(pb.Message(address="jobs", **first), publisher="till", first=1)
    assert await outcomes(store, pb.Message(address="jobs", **second), publisher="till", first=1) == [outcome]


async def test_call_that_loses_its_access_while_it_waits_stores_nothing(store, monkeypatch):
    requests = Requests()
    principal = Mock(return_value=UNRESTRICTED)
    with monkeypatch.context() as patch:
        patch.setattr(store.service._servicer, "_principal", principal)
        call = asyncio.ensure_future(store.handle("Send", requests))
        await settle()
        principal.side_effect = user_changed()
        requests.send(read_batch(serialized(job(1))))
        with pytest.raises(UnavailableError, match="has changed"):
            await call
    assert await store.bodies("jobs") == []


async def test_calls_without_a_name_and_those_of_other_users_are_no_duplicates(store):
    named = {"publisher": "till", "first": 1}
    for fields in ({}, {}, named, named | {"user": "app"}):
        assert await outcomes(store, job(1), **fields) == [CONFIRMED]


async def test_invalid_call_stores_nothing(store):
    requests = [
        ([], {}),
        ([job(1)] * 1001, {}),
        ([job(1)], {"publisher": "till"}),
        ([job(1)], {"first": 1}),
        ([job(1)], {"publisher": "x" * 256, "first": 1}),
        ([job(1)] * 2, {"publisher": "till", "first": (1 << 64) - 1}),
    ]
    for messages, fields in requests:
        with pytest.raises(InvalidArgumentError):
            await store.send(*messages, **fields)
    assert await store.bodies("jobs") == []


async def test_call_may_not_use_the_name_of_an_open_stream(store):
    requests = Requests(read_batch(serialized(job(1), publisher="till", first=1)))
    async with aclosing(store.handle("Publish", requests)) as responses:
        while not (await anext(responses)).confirms:
            pass
        with pytest.raises(FailedPreconditionError, match="in use"):
            await store.send(job(2), publisher="till", first=2)


async def test_alarm_refuses_new_calls_and_those_that_are_still_receiving(store):
    receiving = asyncio.ensure_future(store.handle("Send", Requests()))
    await settle()
    store.service._servicer.block("DISK: 12 MiB are free")
    for call in (receiving, store.send(job(1))):
        with pytest.raises(UnavailableError, match="nothing was stored: DISK"):
            await call
    assert await store.bodies("jobs") == []


async def test_request_is_not_received_while_the_memory_budget_is_exhausted(store):
    intake = store.session().broker.intake
    requests = Requests(read_batch(serialized(job(1))))
    intake.pin(1 << 40)
    call = asyncio.ensure_future(store.handle("Send", requests))
    await settle()
    assert requests.read == 0
    intake.pin(-1 << 40)
    assert (await call).results[0].outcome == CONFIRMED
    assert intake.pinned == 0


async def test_outcome_says_whether_a_connected_subscriber_got_the_message(store):
    device = await Mqtt(store).login("device")
    device.no_properties = b""
    await device.subscribe(0, "lamp")
    on = message("lamp", b"on")
    assert await outcomes(store, on, message("other", b"")) == [pb.OUTCOME_FORWARDED, UNROUTED]
    (confirm,) = await publish(store, serialized(on))
    assert (confirm.outcome, not_stored(1, confirm).forwarded) == (UNROUTED, True)
    device.transport.close()
    await store.flush()
    assert await outcomes(store, on) == [UNROUTED]


@pytest.mark.parametrize(
    ("fields", "reason"),
    [
        ({}, "exchange 'amq.topic' in vhost '/' routes it to no queue: bind one, or set exchange=\"\""),
        ({"exchange": "amq.direct"}, "exchange 'amq.direct' in vhost '/' routes it to no queue: bind one"),
        ({"exchange": ""}, "the default exchange of vhost '/' has no queue of that name: declare it"),
        ({"address": "jobs", "only_queue": "other"}, "does not route it to the queue in only_queue: bind that"),
    ],
)
async def test_unrouted_outcome_names_the_exchange_and_the_remedy(store, fields, reason):
    lost = pb.Message(**{"address": "nowhere"} | fields)
    stored, unrouted = await store.send(job(1), lost)
    [confirm] = await publish(store, serialized(lost, lost))
    assert (stored.outcome, stored.reason, unrouted.outcome, confirm.count) == (CONFIRMED, "", UNROUTED, 2)
    assert reason in unrouted.reason == confirm.reason
    assert reason in str(not_stored(1, confirm))


async def test_call_that_is_cancelled_during_its_commit_affects_no_other(store):
    cancelled, other = (asyncio.ensure_future(outcomes(store, job(number))) for number in (1, 2))
    await asyncio.sleep(0)
    cancelled.cancel()
    assert await other == [CONFIRMED]
    assert await store.bodies("jobs") == [b"1", b"2"]


@pytest.mark.parametrize("stops", [False, True])
async def test_outcome_is_held_back_while_too_few_replicas_are_in_sync(store, stops):
    minimum, hub = store.service._minimum, store.session().broker._hub
    call = asyncio.ensure_future(outcomes(store, job(1)))
    await asyncio.sleep(0)
    minimum.problem = "too few replicas"
    await store.flush()
    await settle()
    assert (call.done(), hub.snapshot().unconfirmed) == (False, 1)
    if stops:
        minimum.end()
        with pytest.raises(UnavailableError, match="shutting down"):
            await call
    else:
        minimum.problem = ""
        hub.minimum_changed()
        assert await call == [CONFIRMED]


async def test_outcome_says_whether_any_queue_has_the_message_on_disk(store):
    store.add("StoreQueue", "ledger")
    store.add("StoreQueue", "jobs", alwaysPersistent=False)
    await store.apply()
    await store.call("DeclareQueue", queue={"name": "cache", "durable": False})
    for key in ("cache", "jobs"):
        await store.call("Bind", binding={"exchange": "amq.topic", "destination": "cache", "routing_key": key})
    cases = [("cache", False, True), ("jobs", False, False), ("jobs", True, True), ("ledger", True, False)]
    for batch in (cases, *([case] for case in cases)):
        messages = [pb.Message(address=address, transient=transient) for address, transient, _ in batch]
        confirms = [each for each in await publish(store, serialized(*messages)) for _ in range(each.count)]
        for results in (await store.send(*messages), confirms):
            seen = [(each.outcome, each.transient, "declare the queue as durable" in each.reason) for each in results]
            assert seen == [(CONFIRMED, is_lost, is_lost) for _, _, is_lost in batch]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("start", "lacks_credit"),
    [
        ({}, False),
        ({"prefetch": 10}, True),
        ({"credit": 1}, True),
        ({"credit": 10, "credit_bytes": 1}, True),
        ({"credit": 1, "prefetch": 1}, False),
    ],
)
async def test_consumer_that_only_credit_holds_back_is_shown_as_such(store, start, lacks_credit):
    await store.send(job(1), job(2))
    requests = Requests(pb.ConsumeRequest(start={"queue": "jobs", **start}))
    async with aclosing(store.handle("Consume", requests)) as responses:
        await anext(responses)
        await store.flush()
        [consumer] = (await store.call("GetQueue", queue="jobs")).consumers
    assert consumer.lacks_credit == lacks_credit


@pytest.mark.parametrize("is_blocked", [False, True])
async def test_deadline_ends_a_call_that_is_still_receiving(store, is_blocked):
    receiving = asyncio.ensure_future(store.handle("Send", Requests()))
    await settle()
    receiving.cancel()
    store.service._servicer.block("DISK: 12 MiB are free" if is_blocked else "")
    with pytest.raises(asyncio.CancelledError):
        await receiving


async def test_call_that_loses_its_access_while_the_store_prepares_a_delay_stores_nothing(store, monkeypatch):
    monkeypatch.setattr(store.service._servicer, "_principal", Mock(side_effect=[UNRESTRICTED, user_changed()]))
    with pytest.raises(UnavailableError, match="has changed"):
        await store.send(pb.Message(address="jobs", delay_ms=1000))
