"""A command or console action that fails does not look like a success or an empty result."""

import asyncio
import json
import os
import sys
from contextlib import asynccontextmanager, suppress
from dataclasses import replace
from types import SimpleNamespace

import pytest

from forebay.cli.conduit.choices import SlowChoice
from forebay.cli.conduit.edge import edge_settings, publish_embedded, subscribe_embedded
from forebay.cli.conduit.publish import PublishCounts, publish_by_service
from forebay.cli.conduit.subscribe import subscribe_by_service, subscribe_durable
from forebay.cli.conduit.views import run_query, show_declarations
from forebay.cli.errors import IncompleteError, InputError
from forebay.cli.options import Output
from forebay.client.conduitservice import Publisher
from forebay.console.kinds import conduit as console
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.pb.conduit.v1.conduit_pb2_grpc import ConduitServiceStub
from forebay.protocols.conduit.unmatched import UNREAD
from integration.conduit.service.waiting import collect, numbered, wait_for_declaration, wait_for_recovery
from support.common.commands import run_command
from support.common.direct import insecure_channel
from support.common.environment import FOREBAY
from support.common.eventually import eventually
from support.conduit.command_options import PUB, SUB

pytestmark = pytest.mark.slow


@pytest.fixture
async def press(make_node):
    press = make_node()
    await press.start()
    return press


@pytest.fixture
async def archive(make_node, valkey, long_redis_timeouts, stack):
    """Return a node with the durable subscription `archive`, and a client of it."""
    node = make_node(redis=valkey.url)
    await node.start()
    client = await stack.enter_async_context(node.client())
    await wait_for_recovery(client)
    await client.create_subscription("archive", "/a", max_samples=1, overflow=pb.OVERFLOW_DROP_OLDEST)
    return node, client


def joining(node):
    return replace(edge_settings("127.0.0.1:0", [node.locator], []), scout_interval=0.1)


@asynccontextmanager
async def running(command):
    task = asyncio.create_task(command)
    try:
        yield
    finally:
        task.cancel()
        await asyncio.wait([task])


@pytest.mark.parametrize("is_embedded", [False, True])
async def test_pub_counts_a_late_discard(press, attach, capsys, is_embedded):
    subscription = await (await attach(press)).subscribe("/other")
    async with insecure_channel(press.address) as channel:
        unread = pb.DeclareSubscriberRequest(client=subscription.client, uri="/a", slow="SLOW_END", queued_samples=1)
        await ConduitServiceStub(channel).DeclareSubscriber(unread)
    source = PUB.source(["1", "2"], [], lines=False)
    if is_embedded:
        await publish_embedded(PUB, source, joining(press), Output.JSON)
    else:
        await publish_by_service(PUB, source, press.address, None, Output.JSON)
    assert '"unmatched": 1,' in capsys.readouterr().out


async def test_durable_pub_fails_if_the_subscription_is_deleted_meanwhile(archive):
    node, client = archive

    async def source():
        await client.delete_subscription("archive")
        yield [b"1"]

    with pytest.raises(IncompleteError, match="1 sample was not stored"):
        await publish_by_service(replace(PUB, durable=True), source(), node.address, None, Output.JSON)


def test_pub_fails_for_a_known_loss_although_it_does_not_wait_for_spilled_samples():
    counts = PublishCounts(accepted=2, spilled=1)
    counts.add_totals(0, 1, durable=False)
    with pytest.raises(IncompleteError, match="1 sample may not have arrived"):
        counts.show(Output.JSON)


@pytest.mark.parametrize("is_embedded", [False, True])
async def test_sub_reports_samples_beyond_its_limit_without_a_warning(press, attach, capsys, caplog, is_embedded):
    attachment = await attach(press)
    for uri in ("/a", "/b"):
        await (await attachment.publisher(uri, history=2)).publish(numbered(2))
    options = replace(SUB, pattern="/*", history=2)
    if is_embedded:
        await subscribe_embedded(options, joining(press), Output.JSON)
    else:
        await subscribe_by_service(options, press.address, None, Output.JSON)
    notices = capsys.readouterr().err
    assert "(3 samples beyond --limit not printed)" in notices
    assert "may be missing" not in notices
    assert UNREAD not in caplog.text


async def test_embedded_sub_reports_that_its_peer_is_missing_or_has_left(make_node, capsys):
    press = make_node()
    async with running(subscribe_embedded(SUB, replace(joining(press), discovery_timeout=0), Output.JSON)):
        await eventually(lambda: "no peer is connected" in capsys.readouterr().err)
        await press.start()
        await wait_for_declaration(press, pb.DECLARATION_KIND_SUBSCRIBER, "/a")
        await press.stop()
        await eventually(lambda: "samples may be missing" in capsys.readouterr().err)


async def test_durable_sub_reports_drops_although_no_sample_is_left(archive, attach, capsys):
    node, client = archive
    await (await (await attach(node)).publisher("/a")).deliver(numbered(2), durable=True)
    async with client.consume("archive") as consumer:
        await consumer.ack(await anext(consumer))
    await eventually(lambda: not node.service.node.durable.get("archive").consumed)
    async with running(subscribe_durable(SUB, "archive", node.address, None, Output.JSON, embedded=False)):
        await eventually(lambda: "1 sample dropped" in capsys.readouterr().err)


@pytest.mark.parametrize(
    ("name", "pattern", "problem"),
    [("archives", "/a", "there is no durable subscription 'archives'"), ("archive", "/b", "is for /a, not /b")],
)
async def test_durable_sub_refuses_a_typing_error_and_creates_nothing(archive, name, pattern, problem):
    node, client = archive
    with pytest.raises(InputError, match=problem):
        await subscribe_durable(replace(SUB, pattern=pattern), name, node.address, None, Output.JSON, embedded=False)
    assert [each.name for each in await client.subscriptions()] == ["archive"]


async def test_sub_prints_every_sample_of_a_burst_above_its_queue(make_node, attach):
    node = make_node(limits={"queuedSamples": 10})
    await node.start()
    words = ["forebay", "conduit", "sub", "/a", "--raw", "--limit", "200", "--address", node.address]
    reading = asyncio.create_task(run_command(words, dict(os.environ)))
    lines = [b"%d" % number for number in range(200)]
    await (await (await attach(node)).publisher("/a")).deliver(lines)
    assert (await reading).out.encode().split() == lines


async def test_embedded_sub_refuses_a_policy_that_it_cannot_apply(press):
    with pytest.raises(InputError, match="--slow drop needs a service"):
        await subscribe_embedded(replace(SUB, slow=SlowChoice.DROP), joining(press), Output.JSON)


async def test_pub_counts_an_oversized_sample_and_continues(make_node, capsys):
    node = make_node(extras={"fragments": {"maxSample": "1MiB"}})
    await node.start()
    source = PUB.source(["x" * (2 << 20), "small"], [], lines=False)
    with pytest.raises(IncompleteError, match="1 sample was not accepted"):
        await publish_by_service(PUB, source, node.address, None, Output.JSON)
    assert '"accepted": 1,' in capsys.readouterr().out


async def test_pub_sends_lines_in_batches_and_in_order(press, attach, tmp_path, monkeypatch):
    subscription = await (await attach(press)).subscribe("/a")
    lines = [b"%d" % number for number in range(2500)]
    (tmp_path / "lines").write_bytes(b"\n".join(lines))
    sizes, publish = [], Publisher.publish
    monkeypatch.setattr(Publisher, "publish", lambda self, batch: sizes.append(len(batch)) or publish(self, batch))
    await publish_by_service(PUB, PUB.source([], [tmp_path / "lines"], lines=True), press.address, None, Output.JSON)
    assert await collect(subscription, len(lines)) == lines
    assert len(sizes) < 10


async def test_result_that_is_empty_for_lack_of_a_peer_says_so(press, capsys):
    await run_query("/a", "", 10, press.address, None, Output.JSON)
    assert "No peer is connected" in capsys.readouterr().err
    await show_declarations("", None, "0a", press.address, None, Output.JSON)
    assert "Peer 0a is not connected" in capsys.readouterr().err


async def test_console_says_whether_a_subscriber_took_the_sample(press, attach):
    async with press.client() as client:
        form = SimpleNamespace(text=lambda _: "/a", body=lambda: b"1")
        call = SimpleNamespace(form=form, session=SimpleNamespace(client=lambda _: client))
        assert await console.publish(call) == "No subscriber of /a took the sample."
        await (await attach(press)).subscribe("/a")
        assert await console.publish(call) == "Published the sample to the subscribers of /a."


async def test_pub_sends_a_lone_line_while_its_pipe_stays_open(press, attach):
    subscription = await (await attach(press)).subscribe("/a")
    words = "conduit", "pub", "/a", "--lines", "--file", "-", "--address", press.address
    pub = await asyncio.create_subprocess_exec(sys.executable, FOREBAY, *words, stdin=asyncio.subprocess.PIPE)
    try:
        for line in b"first", b"second":
            pub.stdin.write(line + b"\n")
            assert list((await anext(subscription)).samples) == [line]
    finally:
        pub.stdin.close()
        assert await pub.wait() == 0


async def test_pub_shows_its_progress_on_a_terminal_and_then_erases_it(press, attach, request):
    await (await attach(press)).subscribe("/a")
    screen, terminal = os.openpty()
    request.addfinalizer(lambda: (os.close(screen), os.close(terminal)))
    os.set_blocking(screen, False)
    shown = bytearray()

    def ends_with(text):
        with suppress(BlockingIOError):
            shown.extend(os.read(screen, 1 << 16))
        return shown.endswith(b"\x1b[K" + text + b"\r")

    words = "conduit", "pub", "/a", "--lines", "--file", "-", "--address", press.address, "--output", "json"
    pipe = asyncio.subprocess.PIPE
    pub = await asyncio.create_subprocess_exec(
        sys.executable, FOREBAY, *words, stdin=pipe, stdout=pipe, stderr=terminal
    )
    try:
        for text in b"2 accepted", b"4 accepted":
            pub.stdin.write(b"a\nb\n")
            await eventually(lambda text=text: ends_with(text))
    finally:
        out, _ = await pub.communicate(b"")
    assert json.loads(out)["accepted"] == 4
    await eventually(lambda: ends_with(b""))
    assert b"\n" not in shown
