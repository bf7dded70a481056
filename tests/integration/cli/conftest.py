from collections.abc import AsyncIterator
from pathlib import Path

import pytest_asyncio

from forebay.cli.output import message_to_dict
from forebay.client import OutfeedClient
from integration.cli.command import BackgroundCommand, forebay, quickstart, started


class QuickstartDeployment:
    """A running `forebay up` of the quick start."""

    def __init__(self, directory: Path) -> None:
        self.files = directory / "files"
        self.data = directory / "data"
        self.port = quickstart(self.files)
        self.running: BackgroundCommand

    async def outfeed(self, *arguments, **options):
        """Run a command on the hub."""
        return await forebay("outfeed", *arguments, "--address", f"127.0.0.1:{self.port}", **options)

    async def peers(self):
        """Return the peers by name."""
        async with OutfeedClient.connect(f"127.0.0.1:{self.port}") as client:
            return {peer.name: message_to_dict(peer) for peer in await client.peers()}

    def rewrite(self, name: str, old: str, new: str) -> None:
        """Change a file."""
        path = self.files / name
        text = path.read_text()
        assert old in text
        path.write_text(text.replace(old, new))


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def deployment(tmp_path_factory) -> AsyncIterator[QuickstartDeployment]:
    deployment = QuickstartDeployment(tmp_path_factory.mktemp("site"))
    async with started("up", "-f", deployment.files, "--data", deployment.data) as deployment.running:
        await deployment.running.logged("ready", times=3)
        yield deployment
    assert deployment.running.process.status == 0, deployment.running.entries[-5:]
