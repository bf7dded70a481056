"""Implements `forebay channel --backlog`: queues the articles in innfeed's backlog files for their peers."""

import asyncio
import os
from collections.abc import Iterator
from contextlib import suppress
from itertools import islice
from pathlib import Path

from forebay.cli.channel.channel_feeder import ChannelFeeder, ChannelTarget
from forebay.cli.channel.lines import MAX_LINE_BYTES, is_instruction
from forebay.cli.channel.news_spool import NewsSpool
from forebay.cli.errors import IncompleteError, InputError
from forebay.cli.output import print_table
from forebay.client import OutfeedClient
from forebay.common.plurals import Count
from forebay.migration.inn.site_names import resource_name

DROPPED = "innfeed-dropped."
"""Name prefix of the files in which INN's innfeed records the articles for which it had no peer.

Each line of such a file names an article, followed by the sites that should have received it.
"""
READ_LINES = 1000


class BacklogFile:
    """Reads one of innfeed's backlog files, such as `PEER.input` or `innfeed-dropped.*`, as channel input.

    Each returned line names an article and ends with the site or sites that should receive it.
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        self.site = path.stem if path.suffix in (".input", ".output") else path.name
        """Name of the peer site whose backlog this file is. Empty if each line names its own sites."""
        if path.name.startswith(DROPPED):
            self.site = ""
        self.listed_sites: set[str] = set()
        """Names of the destination sites (news peers) in the lines read so far. Only filled if `site` is empty."""
        self.complete = False
        """Whether the file was read to its end."""
        self.ended = asyncio.Event()
        self.ended.set()
        self._lines = self._read()

    async def take(self) -> list[str]:
        """Return the next lines; empty at the end of the file. Raises `OSError`."""
        return list(islice(self._lines, READ_LINES))

    def stop(self) -> None:
        """Stop reading."""
        self._lines = iter(())

    def _read(self) -> Iterator[str]:
        with self.path.open("rb") as file:
            # innfeed overwrites the start of a file with the offset of the first line that it has not sent.
            first = file.readline(64).strip()
            offset = int(first) if first.isdigit() else 0
            file.seek(offset if offset <= self.path.stat().st_size else len(first))
            while data := file.readline(MAX_LINE_BYTES + 1):
                line = data.decode("utf-8", "surrogateescape").removeprefix("\ufeff").strip()
                if not line or is_instruction(line):
                    continue
                if self.site:
                    yield " ".join((*line.split()[:2], self.site))
                else:
                    self.listed_sites.update(line.split()[2:])
                    yield line
        self.complete = True


def backlog_files(directory: Path) -> list[BacklogFile]:
    """Return innfeed's non-empty backlog files, with each peer's files in the order that innfeed sends them.

    Raises `InputError` if innfeed is still running, and `OSError`.
    """
    paths = [path for path in directory.iterdir() if path.is_file() and path.stat().st_size]
    for lock in (path for path in paths if path.suffix == ".lock"):
        with suppress(ValueError, OverflowError):
            if _is_running(int(lock.read_bytes()[:32])):
                raise InputError(
                    f"{lock} belongs to a running process", "Stop innfeed, so that its files are complete."
                )
    files = [BacklogFile(path) for path in paths if path.suffix != ".lock"]
    return sorted(files, key=lambda file: (file.site, file.path.suffix != ".input", file.path.name))


async def take_over(target: ChannelTarget, spool: NewsSpool, directory: Path) -> None:
    """Offer the articles in innfeed's backlog files to the outfeed, and print the counts for each file.

    The files are not changed.

    Raises `IncompleteError` if an article that is still in the spool was not queued, or if the spool has none of them.
    """
    files = backlog_files(directory)
    rows: list[tuple[object, ...]] = []
    problems: list[str] = []
    found = missing = 0
    async with OutfeedClient.connect(target.address, target.tls) as client:
        known = {peer.name for peer in await client.peers()}
        for file in files:
            peer = resource_name(file.site) if file.site else ""
            if peer and peer not in known:
                problems.append(f"{file.path.name}: there is no Peerfeed {peer}")
                continue
            feeder = ChannelFeeder(client, spool, file, follow_sites=True)
            with suppress(IncompleteError):
                await feeder.run(target.grace)
            failed = feeder.skipped + feeder.rejected + feeder.unconfirmed
            rows.append((file.path.name, peer, feeder.accepted, feeder.missing, failed))
            if failed or not file.complete:
                problems.append(f"{file.path.name}: not all articles were queued")
            # The outfeed accepts an article if any one of its sites has a Peerfeed.
            if unknown := sorted(set(map(resource_name, file.listed_sites)) - known):
                problems.append(f"{file.path.name}: there is no Peerfeed {', '.join(unknown):.200}")
            found += feeder.accepted + failed
            missing += feeder.missing
    # A wrong spool looks like one whose articles have expired, and after a success the user deletes the files.
    if missing and not found:
        problems.append("none of the articles is in the spool: unless all have expired, check --articles and --sm")
    print_table(
        f"{Count(len(files), 'backlog file')} in {directory}", ("file", "peer", "queued", "missing", "failed"), rows
    )
    if problems:
        raise IncompleteError("; ".join(problems), "Fix the cause and run the command again; peers refuse duplicates.")


def _is_running(pid: int) -> bool:
    if pid <= 0:
        return False
    try:
        os.kill(pid, 0)
    except OSError as error:
        return isinstance(error, PermissionError)
    return True
