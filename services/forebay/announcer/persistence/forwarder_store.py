"""Persists disabled and suspended forwarders on disk, so that a restart does not enable them."""

import asyncio
import json
import math
from pathlib import Path
from typing import Any, NamedTuple, NoReturn

import structlog

from forebay.announcer.forwarding.dispatcher import Dispatcher
from forebay.announcer.forwarding.forwarders import ForwarderState
from forebay.announcer.forwarding.outcome import FailureCause
from forebay.announcer.persistence.digest import spec_digest
from forebay.common.clock import Clock
from forebay.msgstore.disk import RealDisk, replace

NAME = "forwarders.json"
VERSION = 1
SAVE_INTERVAL = 1.0
"""Seconds between checks for changes."""

log = structlog.stdlib.get_logger(__name__)


class BlockedForwarder(NamedTuple):
    """A disabled or suspended upstream tracker, as saved in a JSON file. The field names are the JSON keys."""

    digest: str
    """Hash of the upstream tracker's settings. The entry no longer applies if those settings change."""
    name: str
    """The forwarder's name, which is only for people who read the file."""
    cause: str
    reason: str
    until: float | None
    """End of the suspension in Unix time; None if disabled."""


class ForwarderStore:
    """Saves which upstream trackers are disabled or suspended in a file, and restores that after a restart.

    Call `load` after the trackers are configured and before forwarding starts.
    """

    def __init__(self, dispatcher: Dispatcher, directory: Path, clock: Clock) -> None:
        self.problem = ""
        """Error of the last write; empty if it succeeded."""
        self._dispatcher = dispatcher
        self._disk = RealDisk(directory)
        self._path = directory / NAME
        self._clock = clock
        self._written: list[BlockedForwarder] = []
        self._lock = asyncio.Lock()

    def load(self) -> int:
        """Restore the saved suspensions and disablements of upstream trackers, and return how many are in effect.

        An entry is ignored if its tracker's settings have changed, its suspension has ended, or the reason for
        disabling the tracker no longer applies.
        """
        try:
            blocks = _parse(self._path.read_bytes())
        except FileNotFoundError:
            return 0
        except (OSError, ValueError) as error:
            log.error(
                "cannot read the list of disabled and suspended forwarders; all forwarders are enabled",
                path=str(self._path),
                problem=str(error),
            )
            return 0
        states = {spec_digest(state.spec).hex(): state for state in self._dispatcher.forwarders.with_paused()}
        known = [block for block in blocks if block.digest in states]
        for block in known:
            self._apply(block, states[block.digest])
        applied = self._blocks()
        # A lifted entry must leave the file, or a `failThreshold` that is set later would bring it back.
        self._written = applied if len(applied) == len(known) else known
        return len(applied)

    async def run(self) -> NoReturn:
        """Save changes once per second until cancelled."""
        while True:
            await self._clock.sleep(SAVE_INTERVAL)
            await self.save()

    async def save(self) -> None:
        """Write the list of disabled and suspended upstream trackers to its file, if it has changed."""
        async with self._lock:
            blocks = self._blocks()
            if blocks == self._written:
                return
            content = {"version": VERSION, "forwarders": [block._asdict() for block in blocks]}
            try:
                await asyncio.to_thread(replace, self._disk, NAME, json.dumps(content, indent=1).encode())
            except OSError as error:
                if not self.problem:
                    log.error(
                        "cannot save the list of disabled and suspended forwarders",
                        path=str(self._path),
                        problem=str(error),
                    )
                self.problem = f"cannot save the list of disabled and suspended forwarders: {error}"
            else:
                self._written, self.problem = blocks, ""

    def _apply(self, block: BlockedForwarder, state: ForwarderState) -> None:
        if block.until is None:
            state.disable(FailureCause(block.cause), block.reason)
            # A file of an earlier release may name a fault that can pass, such as a refused connection.
            state.lift_disablement(self._dispatcher.settings)
            if not state.disabled:
                log.info("forwarder is no longer disabled", forwarder=state.name, problem=block.reason)
        else:
            wait = block.until - self._clock.wall()
            if wait > 0:
                state.suspend(self._clock.monotonic() + wait, FailureCause(block.cause), block.reason)

    def _blocks(self) -> list[BlockedForwarder]:
        """Return a file entry for each upstream tracker that is disabled or suspended now.

        The end of a suspension is rounded, so that clock drift does not count as a change.
        """
        now, wall = self._clock.monotonic(), self._clock.wall()
        return [
            BlockedForwarder(
                spec_digest(state.spec).hex(),
                state.name,
                state.cause.value if state.cause else FailureCause.INTERNAL.value,
                state.reason,
                None if state.blocked_until == math.inf else round(state.blocked_until - now + wall, 1),
            )
            for state in self._dispatcher.forwarders.with_paused()
            if state.blocked_until > now
        ]


def _parse(content: bytes) -> list[BlockedForwarder]:
    """Parse the file's content. Raises `ValueError`."""
    document: Any = json.loads(content)
    try:
        if document["version"] != VERSION:
            raise ValueError(f"unsupported format version {document['version']}; this release reads {VERSION}")
        blocks = [
            BlockedForwarder(**{name: entry[name] for name in BlockedForwarder._fields})
            for entry in document["forwarders"]
        ]
    except (KeyError, TypeError) as error:
        raise ValueError(f"missing or invalid field: {error!r}") from error
    for block in blocks:
        FailureCause(block.cause)
    return blocks
