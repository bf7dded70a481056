"""A common mistake with a client raises the type of error that Python would, and names the remedy."""

from contextlib import AbstractAsyncContextManager, AbstractContextManager

import pytest

from forebay.client import AddressedArticle, AnnouncerClient, OutfeedClient, Store, make_message
from forebay.client.bridge import BridgeSettings, ZenohSettings
from forebay.client.conduit import ConduitNodeSettings, Node
from forebay.client.conduitservice import ConduitClient
from forebay.client.conduitservice.attachment import Attachment
from forebay.client.conduitservice.consumer import Consumer as DurableConsumer
from forebay.client.conduitservice.publisher import Publisher as ServicePublisher
from forebay.client.router import Process, RouterClient
from forebay.client.store.consumer import Consumer
from forebay.client.store.messages import serialized_chunks
from forebay.client.store.publisher import Publisher
from forebay.client.store.worker import Worker
from forebay.client.sync import SyncOutfeedClient, SyncStore
from forebay.client.sync.store import SyncConsumer
from forebay.pb.announcer.v1.announcer_pb2 import ClientAnnounce

ADDRESS = "127.0.0.1:1"
SERVICE_CLIENTS = (Store, OutfeedClient, AnnouncerClient, RouterClient, ConduitClient)
ASYNCIO = (*SERVICE_CLIENTS, Process, Node, Publisher, Consumer, Worker, Attachment, DurableConsumer)
BLOCKING = (SyncStore, SyncOutfeedClient, SyncConsumer)


@pytest.mark.parametrize("kind", [*ASYNCIO, *BLOCKING])
def test_frameworks_detect_only_the_protocol_that_works(kind):
    assert issubclass(kind, AbstractContextManager) == hasattr(kind, "__enter__") == (kind in BLOCKING)
    assert issubclass(kind, AbstractAsyncContextManager) == hasattr(kind, "__aenter__") == (kind in ASYNCIO)


@pytest.mark.parametrize("kind", [*ASYNCIO, *BLOCKING])
def test_wrappers_can_read_every_attribute(kind):
    assert all(hasattr(kind, name) for name in dir(kind))


async def test_subclass_gets_the_other_protocol_from_a_mixin():
    class Both(SyncStore, AbstractAsyncContextManager):
        async def __aexit__(self, *_):
            self.close()

    async with Both(ADDRESS) as store:
        assert isinstance(store, Both)


@pytest.mark.parametrize("kind", [SyncStore, SyncOutfeedClient])
def test_blocking_client_can_be_created_like_an_asyncio_client(kind):
    with kind.connect(ADDRESS, timeout=1) as client:
        assert isinstance(client, kind)


def test_empty_text_as_the_peer_id_gives_a_random_one():
    assert Node(ConduitNodeSettings(peer_id="")).peer_id


@pytest.mark.parametrize(
    ("create", "error", "remedy"),
    [
        (lambda: Node("udp/127.0.0.1:1"), AttributeError, "Node(ConduitNodeSettings(peers='udp/127.0.0.1:1'))"),
        (lambda: Process(ADDRESS, "greeter"), TypeError, "use Process.connect(address, name)"),
        (lambda: ConduitNodeSettings(peer_id="0a"), TypeError, "bytes.fromhex"),
        (lambda: Node(ConduitNodeSettings(keys={1: "k" * 16})), TypeError, "key 1 is of type str"),
        (lambda: AddressedArticle("text", ["west"]), TypeError, "content is of type str"),
    ],
)
def test_wrong_construction_shows_the_right_one(create, error, remedy):
    with pytest.raises(error) as caught:
        create()
    assert remedy in str(caught.value)


@pytest.mark.parametrize(
    ("kind", "call", "error", "remedy"),
    [
        (Store, lambda store: store.publish_many(["a"]), TypeError, "make_message"),
        (Store, lambda store: store.publish_many("a"), TypeError, "make_message"),
        (Store, lambda store: store.publish_many(make_message("a", "b")), TypeError, "put it into a list"),
        (Store, lambda store: store.publish_message("a"), AttributeError, "make_message"),
        (Store, lambda store: store.publish_batch(["a"]), AttributeError, "make_message"),
        (Store, lambda store: store.migrate_batch("jobs", b"a"), AttributeError, "make_message"),
        (OutfeedClient, lambda client: client.explain("text"), TypeError, "article is of type str"),
        (OutfeedClient, lambda client: client.peers(["west"]), TypeError, "write * before the list"),
        (OutfeedClient, lambda client: client.replay("west", ["<a@b>"]), TypeError, "write * before the list"),
        (AnnouncerClient, lambda client: client.scrape("0a" * 20), TypeError, "bytes.fromhex"),
        (AnnouncerClient, lambda client: client.announce(ClientAnnounce()), TypeError, "put it into a list"),
        (ConduitClient, lambda client: anext(client.query("/a", "text")), TypeError, "payload is of type str"),
        (ConduitClient, lambda client: client.close_session(peer_id="0a"), TypeError, "bytes.fromhex"),
    ],
)
async def test_argument_of_the_wrong_type_shows_the_right_one(kind, call, error, remedy):
    async with kind.connect(ADDRESS) as client:
        with pytest.raises(error) as caught:
            await call(client)
    assert remedy in str(caught.value)


async def test_publisher_refuses_a_bare_body_among_messages():
    async with Store.connect(ADDRESS) as store, store.publisher() as publisher:
        with pytest.raises(TypeError, match="make_message"):
            await publisher.send([make_message("a", "b"), "c"])


def test_blocking_client_refuses_a_bare_body():
    with SyncStore(ADDRESS) as store, pytest.raises(AttributeError, match="make_message"):
        store.publish_message("a")


def test_type_error_of_the_callers_generator_is_not_taken_for_a_wrong_message():
    with pytest.raises(TypeError, match="has no len"):
        list(serialized_chunks(make_message("a", "b" * len(each)) for each in (None,)))


@pytest.mark.parametrize("samples", ["21.5", b"21.5"])
async def test_conduit_publishers_refuse_a_single_sample(samples):
    async with Node(ConduitNodeSettings(listen="udp/127.0.0.1:0")) as node:
        embedded = node.publisher("/a")
        remote = object.__new__(ServicePublisher)
        for publish in (embedded.write, embedded.deliver, remote.publish, remote.deliver):
            with pytest.raises(TypeError, match=r"samples .* bytes"):
                await publish(samples)


async def test_text_reaches_a_subscriber_on_the_same_node():
    async with Node(ConduitNodeSettings(listen="udp/127.0.0.1:0")) as node:
        subscription = node.subscribe("/a")
        assert await node.publisher("/a").write(["21.5"]) == 1
        assert (await anext(aiter(subscription))).payloads == ["21.5"]


async def test_text_for_a_peer_is_refused_with_the_remedy():
    async with (
        Node(ConduitNodeSettings(listen="udp/127.0.0.1:0")) as hub,
        Node(ConduitNodeSettings(listen="udp/127.0.0.1:0", peers=(f"udp/127.0.0.1:{hub.address[1]}",))) as edge,
    ):
        subscription = hub.subscribe("/a")
        publisher = edge.publisher("/a")
        for publish in (publisher.deliver, object.__new__(ServicePublisher).publish):
            with pytest.raises(TypeError, match="an item of samples is of type str"):
                await publish(["21.5"])
        await publisher.write([b"21.5"])
        assert (await anext(aiter(subscription))).payloads == [b"21.5"]


def test_bridge_settings_take_a_string_for_a_single_item():
    assert BridgeSettings(outward="/plant/**").outward == ("/plant/**",)
    assert ZenohSettings(connect="tcp/127.0.0.1:7447").connect == ("tcp/127.0.0.1:7447",)
