"""The trackers under comparison, each a separate process on loopback."""

import os
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from typing import NamedTuple
from unittest.mock import patch

from bench.common import scratch_directory
from compat.released_code import extract
from support.announcer.server import AnnouncerServer
from support.peers import npm_tracker, opentracker


class RunningTracker(NamedTuple):
    """The port and process ID of a tracker."""

    port: int
    """The port for HTTP and UDP announces."""
    pid: int


Side = Callable[[Sequence[bytes]], AbstractAsyncContextManager[RunningTracker]]
"""Runs a fresh tracker for some torrents."""


@asynccontextmanager
async def run_announcer(release: str = "") -> AsyncIterator[AnnouncerServer]:
    """Run an announcer, with the code of the version `release` if that is given."""
    with scratch_directory() as directory:
        server = AnnouncerServer(directory, command=True, swarms={"maxPeers": 2_000_000})
        code = {"PYTHONPATH": str(extract(release, directory / "release", "services") / "services")} if release else {}
        with patch.dict(os.environ, code):
            await server.start()
        assert server.running is not None
        try:
            yield server
        finally:
            server.running.kill()


@asynccontextmanager
async def ours(torrents: Sequence[bytes]) -> AsyncIterator[RunningTracker]:
    """Run the announcer service."""
    async with run_announcer() as server:
        yield RunningTracker(server.port, server.pid)


@asynccontextmanager
async def open_tracker(torrents: Sequence[bytes]) -> AsyncIterator[RunningTracker]:
    """Run Debian's opentracker, which serves only the given torrents."""
    with opentracker.run_opentracker(torrents) as tracker:
        yield RunningTracker(*tracker)


@asynccontextmanager
async def npm(torrents: Sequence[bytes]) -> AsyncIterator[RunningTracker]:
    """Run npm's bittorrent-tracker."""
    with scratch_directory() as directory:
        async with npm_tracker.run_npm_tracker(directory / "log") as running:
            yield RunningTracker(running.port, running.process.pid)  # type: ignore[attr-defined]


def lacking(rivals: Sequence[str]) -> str:
    """Return why the rivals cannot be run and how to fix it, or an empty string."""
    modules = {"opentracker": opentracker, "npm": npm_tracker}
    return next(filter(None, (modules[rival].lacking() for rival in rivals)), "")
