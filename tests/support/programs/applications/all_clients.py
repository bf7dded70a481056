"""Imports every module of forebay-client, and calls each service of `forebay init demo` in both styles.

Arguments: new articles.
"""

import asyncio
import pkgutil
import sys
from importlib import import_module
from pathlib import Path

# As on Windows.
sys.modules.update(dict.fromkeys(["fcntl", "grp", "pwd", "resource", "termios"]))

import forebay  # noqa: E402
from forebay import client  # noqa: E402
from forebay.client import sync  # noqa: E402
from forebay.client.conduitservice import ConduitClient  # noqa: E402
from forebay.client.router import Process  # noqa: E402


async def echo(thread, message):
    thread.reply(message, "echo", message.body)


async def main(articles):
    async with client.Store.connect("127.0.0.1:7672") as store:
        await store.publish("orders.eu.new", "anchor")
        assert (await store.get("orders"))[0].message.body == b"anchor"
    async with client.OutfeedClient.connect("127.0.0.1:7119") as outfeed:
        offering = outfeed.offer(articles)
        assert sum([verdict.count async for verdict in offering]) == offering.counts.accepted == len(articles) > 0
    async with client.AnnouncerClient.connect("127.0.0.1:7969") as announcer:
        assert len(await announcer.scrape(bytes(20))) == 1
    async with Process.connect("127.0.0.1:7720", "one") as one, Process.connect("127.0.0.1:7720", "two") as two:
        await one.thread("echo", echo)
        assert (await (await two.thread("caller")).request("echo", "ping", b"hello", timeout=60)).body == b"hello"
    async with ConduitClient.connect("127.0.0.1:7449") as conduit, conduit.attach("test") as attachment:
        assert (await (await attachment.publisher("/test")).publish([b"sample"])).accepted == 1


def call_blocking(articles):
    with sync.SyncStore("127.0.0.1:7672") as store:
        store.publish("orders.eu.new", "rope")
        assert store.get("orders")[0].message.body == b"rope"
    with sync.SyncOutfeedClient("127.0.0.1:7119") as outfeed:
        assert {each.outcome for each in outfeed.offer(articles)} == {client.Outcome.OUTCOME_DUPLICATE}
    with sync.SyncAnnouncerClient("127.0.0.1:7969") as announcer:
        assert len(announcer.scrape(bytes(20))) == 1
    with sync.SyncProcess("127.0.0.1:7720", "one") as one, sync.SyncProcess("127.0.0.1:7720", "two") as two:
        one.thread("blocking-echo", lambda thread, message: thread.reply(message, "echo", message.body))
        assert two.thread("blocking-caller").request("blocking-echo", "ping", b"hello", timeout=60).body == b"hello"
    with sync.SyncConduitClient("127.0.0.1:7449") as conduit, conduit.attach("test") as attachment:
        subscription = attachment.subscribe("/test")
        attachment.publisher("/test").deliver([b"sample"])
        assert subscription.receive(60).samples == [b"sample"]


for module in pkgutil.walk_packages(forebay.__path__, "forebay."):
    # Only an application's tests use these, for which they install pytest and PyYAML.
    if module.name not in ("forebay.testing.plugin", "forebay.api.files.document", "forebay.api.files.manifest_files"):
        import_module(module.name)
assert all(getattr(client, name) is not None for name in client.__all__)
new_articles = [Path(path).read_bytes() for path in sys.argv[1:]]
asyncio.run(main(new_articles))
call_blocking(new_articles)
