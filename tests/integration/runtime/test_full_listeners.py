"""Every listener that is full says so in its service's log, metrics and status."""

import resource
import socket
from contextlib import ExitStack

import pytest

from support.announcer.server import AnnouncerServer
from support.common.eventually import eventually
from support.common.ports import free_port
from support.outfeed.server import OutfeedServer
from support.router.server import RouterProcess
from support.store.server import StoreServer

pytestmark = pytest.mark.slow

OPEN_FILES = 128


def store(directory):
    server = StoreServer(directory)
    return server, server.listen("amqp")


def router(directory):
    port = free_port()
    return RouterProcess(directory, "main", listeners={"tcp": {"port": port}}), port


def announcer(directory, **spec):
    server = AnnouncerServer(directory, **spec)
    return server, server.port


def small_announcer(directory):
    return announcer(directory, announces={"maxConnections": 5})


def outfeed(directory, **nntp):
    server = OutfeedServer(directory, f"unix://{directory}/absent", {"listeners": {"nntp": nntp}}, watch=False)
    return server, server.nntp_port


def small_outfeed(directory):
    return outfeed(directory, maxConnections=5, maxConnectionsPerFeeder=5)


@pytest.mark.parametrize(
    ("create", "condition", "metric", "problem"),
    [
        (store, "HandshakeLimit", "forebay_store_", "have not logged in"),
        (router, "ConnectionLimit", "forebay_grpc_", "limit of open files"),
        (announcer, "ConnectionLimit", "forebay_announcer_", "limit of open files"),
        (small_announcer, "ConnectionLimit", "forebay_announcer_", "spec.announces.maxConnections"),
        (outfeed, "FeedersRefused", "forebay_outfeed_", "limit of open files"),
        (small_outfeed, "FeedersRefused", "forebay_outfeed_", "spec.listeners.nntp.maxConnections"),
    ],
)
async def test_full_listener_gives_a_log_line_a_metric_and_a_condition(tmp_path, create, condition, metric, problem):
    server, port = create(tmp_path)

    async def is_reported():
        return any(each.reason == condition and problem in each.message for each in await server.degradations())

    try:
        await server.start()
        # Only one limit is in reach: a burst could hit either first, and the log would throttle the other.
        if not problem.startswith("spec."):
            resource.prlimit(server.pid, resource.RLIMIT_NOFILE, (OPEN_FILES, OPEN_FILES))
        with ExitStack() as clients:
            for _ in range(OPEN_FILES):
                clients.enter_context(socket.create_connection(("127.0.0.1", port), 60))
            await eventually(is_reported, within=60)
            samples = await server.scrape()
        assert any(each.value for each in samples if each.name.startswith(metric) and "refus" in each.name)
        assert 0 < await eventually(lambda: server.log_text().count(problem)) < 10
    finally:
        await server.close()
