"""Listings are paged by token."""

import asyncio
import base64

import pytest

from forebay.common import turns
from forebay.common.errors import AbortedError, InvalidArgumentError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker.listing import Listing
from forebay.store.grpc import paging
from support.store.socketless import EVERYTHING, SocketlessStore
from unit.store.permissions.clients import Mqtt

NAMES = ["b", "c", "d", "e", "f"]


@pytest.fixture
async def store(tmp_path):
    async with SocketlessStore(tmp_path).running() as store:
        for name in NAMES:
            await create(store, name)
        yield store


async def create(store, name):
    await store.call("DeclareQueue", queue={"name": name})
    await store.call("DeclareExchange", exchange={"name": name, "type": "fanout"})
    await store.call("Bind", binding={"exchange": name, "destination": name})


@pytest.mark.quick("bindings-exchange")
@pytest.mark.parametrize(("field", "key"), [("queues", "name"), ("exchanges", "name"), ("bindings", "exchange")])
async def test_entries_that_stay_are_listed_once_while_others_come_and_go(store, field, key):
    listed = []
    token = ""
    while token or not listed:
        page = await store.call(f"List{field.title()}", page_size=1, page_token=token)
        [name] = [getattr(each, key) for each in getattr(page, field)]
        listed.append(name)
        token = page.next_page_token
        if name == "c":
            await store.call("DeleteQueue", queue="c")
            await store.call("DeleteExchange", exchange="c")
        elif name == "e":
            await create(store, "a")
    assert [name for name in listed if len(name) == 1] == NAMES


@pytest.mark.slow
@pytest.mark.parametrize("field", ["connections", "sessions"])
async def test_clients_are_paged_by_age(store, field):
    users = ["second", "first", "third"]
    for user in users:
        store.user(user, EVERYTHING)
    await store.apply()
    for user in users:
        await Mqtt(store).login(user)
    first = await store.call(f"List{field.title()}", page_size=2)
    await store.call("DeleteSession", client_id="second-device")
    await store.flush()
    second = await store.call(f"List{field.title()}", page_token=first.next_page_token)
    assert [each.user for page in (first, second) for each in getattr(page, field)] == users


@pytest.mark.slow
async def test_client_without_tokens_gets_all_queues_and_pages_the_rest_by_offset(store, monkeypatch):
    monkeypatch.setattr(paging, "MAX_PAGE_SIZE", 3)
    assert set(NAMES) <= {each.name for each in (await store.call("ListQueues")).queues}
    first = await store.call("ListBindings")
    second = await store.call("ListBindings", offset=first.next_offset)
    assert [each.exchange for each in (*first.bindings, *second.bindings)] == NAMES
    assert (second.next_offset, second.next_page_token) == (0, "")


@pytest.mark.quick('["ListQueuesRequest", "", 1]')
@pytest.mark.parametrize(
    "content", [b"", b"\xff", b"7", b'["ListBindingsRequest", ""]', b'["ListQueuesRequest", "", 1]']
)
async def test_foreign_token_is_refused(store, content):
    with pytest.raises(InvalidArgumentError, match="page_token"):
        await store.call("ListQueues", page_token=base64.urlsafe_b64encode(content).decode() or "?")


async def test_token_of_a_listing_by_age_expires_with_its_process(monkeypatch):
    listing = Listing([2, 1], lambda age: (age,), lambda age: pb.SessionStatus(pending=age), portable=False)
    request = pb.ListSessionsRequest(page_size=1)
    request.page_token = (await paging.cut_page(listing, request)).next_token
    assert await paging.cut_page(listing, request) == paging.Page([pb.SessionStatus(pending=2)])
    monkeypatch.setattr(paging, "_THIS_PROCESS", "another")
    with pytest.raises(AbortedError, match="first page"):
        await paging.cut_page(listing, request)


async def test_page_that_is_cut_by_size_continues_after_its_last_entry():
    listing = Listing("abc", lambda name: (name,), lambda name: pb.Exchange(name=name, arguments="x" * (1 << 20)))
    first = await paging.cut_page(listing, pb.ListExchangesRequest())
    second = await paging.cut_page(listing, pb.ListExchangesRequest(page_token=first.next_token))
    assert [[each.name for each in page.entries] for page in (first, second)] == [["a", "b"], ["c"]]


@pytest.mark.quick("bindings-exchange")
@pytest.mark.parametrize(("field", "key"), [("exchanges", "name"), ("bindings", "exchange")])
async def test_listing_pauses_for_other_tasks_and_leaves_out_what_they_remove(store, monkeypatch, field, key):
    monkeypatch.setattr(turns.Turn, "is_over", lambda _: True)
    listing = asyncio.create_task(store.call(f"List{field.title()}"), eager_start=True)
    await store.call("DeleteExchange", exchange="f")
    names = [getattr(each, key) for each in getattr(await listing, field)]
    assert [name for name in names if len(name) == 1] == NAMES[:-1]


async def test_page_whose_entries_were_all_removed_leads_to_the_next():
    listing = Listing("abc", lambda name: (name,), lambda name: pb.Exchange(name=name), exists="c".__eq__)
    first = await paging.cut_page(listing, pb.ListExchangesRequest(page_size=2))
    second = await paging.cut_page(listing, pb.ListExchangesRequest(page_token=first.next_token))
    assert (first.entries, second) == ([], paging.Page([pb.Exchange(name="c")]))
