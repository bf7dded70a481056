"""Programs that end or close a client of a Store or a conduit node while there is work in flight."""

import asyncio
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

import grpc

from compat.patterns.catalog import pattern
from forebay.client.conduit import ConduitNodeSettings, Node, SamplesLostError
from forebay.client.sync import SyncStore
from support.common.direct import blocking_channel
from support.common.link_model import Link
from support.common.lossy_proxy import LossyProxy

UNCLOSED_WORKER = """
import pathlib, shutil, sys, tempfile, threading, time
from forebay.client.sync import SyncStore

address, queue, archive = sys.argv[1:]
drafts = tempfile.TemporaryDirectory()
is_working = threading.Event()

def print_invoice(job):
    pathlib.Path(drafts.name, "invoice").touch()
    is_working.set()
    time.sleep(1)
    for draft in pathlib.Path(drafts.name).glob("*"):
        shutil.copy(draft, archive)

SyncStore(address, timeout=None).worker(queue, print_invoice).start()
is_working.wait()
"""

LOOP_FOR_EACH_TASK = """
import asyncio, sys
from forebay.client import Store

address, queue = sys.argv[1:]
store = Store.connect(address)
for task in store.publish(queue, b"1", exchange=""), store.publish(queue, b"2", exchange=""), store.close():
    loop = asyncio.new_event_loop()
    loop.run_until_complete(task)
    loop.close()
"""


def run_program(source, *arguments):
    return subprocess.run([sys.executable, "-c", source, *arguments], check=False).returncode


def count_queued(site):
    with SyncStore(site.store, timeout=None) as store:
        status = store.queue(site.name).status
    return status.ready + status.unacked


@pattern("done or queued", queue={})
def unclosed_worker_with_a_temporary_directory(site):
    with SyncStore(site.store, timeout=None) as store:
        store.publish(site.name, b"invoice", exchange="")
    with tempfile.TemporaryDirectory() as archive:
        assert run_program(UNCLOSED_WORKER, site.store, site.name, archive) == 0
        return "done or queued" if any(Path(archive).iterdir()) or count_queued(site) else "lost"


@pattern("handled or reported")
async def controller_that_writes_to_a_closing_device(site):
    async def obey(delivery):
        handled.extend(delivery.payloads)
        is_busy.set()
        await is_leaving.wait()
        await asyncio.sleep(3)

    handled, is_busy, is_leaving = [], asyncio.Event(), asyncio.Event()
    downlink = Link()
    async with (
        Node(ConduitNodeSettings(listen="udp/127.0.0.1:0")) as controller,
        LossyProxy(controller.address, backward=downlink) as radio,
    ):
        commands = controller.publisher("/valve")
        async with Node(ConduitNodeSettings(peers=(radio.locator,))) as device:
            device.subscribe("/valve", obey)
            await commands.deliver([b"test"])
            await is_busy.wait()
            await device.drained()
            downlink.delay = 0.5
            await commands.write([b"open"])
            is_leaving.set()
        try:
            await controller.drained()
        except SamplesLostError:
            return "handled or reported"
    return "handled or reported" if b"open" in handled else "lost"


class FakePrimary(grpc.GenericRpcHandler):
    """Forwards calls to a single Store, and adds the headers with which the primary of a mirrored one answers."""

    HEADERS = (("forebay-pod", "main-0/caller"), ("forebay-epoch", "1"), ("forebay-role", "itself"))

    def __init__(self, channel):
        self._channel = channel

    def service(self, details):
        def forward(requests, context):
            context.send_initial_metadata(self.HEADERS)
            with suppress(grpc.RpcError):
                yield from self._channel.stream_stream(details.method)(requests)

        return grpc.stream_stream_rpc_method_handler(forward)


@pattern({"status": 0, "stored": 2}, queue={})
def client_of_a_mirrored_store_on_several_loops(site):
    with blocking_channel(site.store) as channel:
        server = grpc.server(ThreadPoolExecutor(8), [FakePrimary(channel)])
        port = server.add_insecure_port("127.0.0.1:0")
        server.start()
        try:
            status = run_program(LOOP_FOR_EACH_TASK, f"127.0.0.1:{port}", site.name)
        finally:
            server.stop(0)
    return {"status": status, "stored": count_queued(site)}


@pattern(2, queue={})
def subclass_that_publishes_in_close(site):
    class AuditedStore(SyncStore):
        def close(self):
            self.publish(site.name, b"logged out", exchange="")
            super().close()

    with AuditedStore(site.store, timeout=None) as store:
        store.publish(site.name, b"logged in", exchange="")
    return count_queued(site)
