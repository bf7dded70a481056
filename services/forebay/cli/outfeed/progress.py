"""Displays the progress of a feed as a live table, as log lines, or not at all."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Protocol

from rich.live import Live

from forebay.cli.options import Output
from forebay.cli.outfeed.accounting import DeliverySummary, is_settled
from forebay.cli.outfeed.peer_table import PeerTable
from forebay.cli.output import stdout
from forebay.cli.terminal import echo
from forebay.common.plurals import Count
from forebay.pb.outfeed.v1 import outfeed_pb2 as pb

STARTUP_UPDATES = 10
"""Number of initial progress updates (five per second) during which `LineDisplay` prints no connection failures.

Peers that run in this process may still be starting then. The wait ends early once the Outfeed has responded to every
article.
"""


class Display(Protocol):
    """A progress display."""

    def show(self, summary: DeliverySummary, offered: bool) -> None:
        """Show the current state.

        `offered` means that the outfeed has responded to every article, and that the peers' counters include them all.
        """
        ...

    def step(self, text: str) -> None:
        """Display a line that says which step is starting, such as the compaction of backlogs."""
        ...


class LiveDisplay:
    """Shows the progress of article delivery on a terminal, as a table that is updated in place."""

    def __init__(self, live: Live) -> None:
        self._live = live

    def show(self, summary: DeliverySummary, offered: bool) -> None:  # noqa: D102
        self._live.update(PeerTable(summary.peers, headline(summary)), refresh=True)

    def step(self, text: str) -> None:  # noqa: D102
        self._live.console.print(text)


class LineDisplay:
    """Shows the progress of article delivery as plain lines of text, for output that is not a terminal."""

    def __init__(self) -> None:
        self._printed: set[str] = set()
        self._updates = 0

    def show(self, summary: DeliverySummary, offered: bool) -> None:  # noqa: D102
        self._updates += 1
        self._once("offering", f"Offering {Count(summary.files, 'article')}")
        if offered:
            self._once("offered", headline(summary))
        for peer in summary.peers:
            name, counters = peer.name, peer.counters
            if peer.state == pb.PEER_STATE_CONNECTED:
                self._once(f"{name} connected", f"{name}: connected")
            elif peer.reason and (offered or self._updates > STARTUP_UPDATES):
                self._once(f"{name} failed {peer.error_reason}", f"{name}: {peer.reason}")
            if offered and is_settled([peer]):
                self._once(f"{name} done", f"{name}: done, accepted {counters.accepted} of {counters.offered}")
            elif offered and peer.reason and peer.backlog.entries == counters.queued:
                self._once(
                    f"{name} waiting",
                    f"{name}: {Count(counters.queued, 'article waits', 'articles wait')} in its backlog",
                )

    def step(self, text: str) -> None:  # noqa: D102
        echo(text)

    def _once(self, key: str, text: str) -> None:
        if key not in self._printed:
            self._printed.add(key)
            self.step(text)


class NoDisplay:
    """Shows nothing."""

    def show(self, summary: DeliverySummary, offered: bool) -> None:  # noqa: D102
        return

    def step(self, text: str) -> None:  # noqa: D102
        return


@contextmanager
def display(output: Output) -> Iterator[Display]:
    """Create the display that suits the output format and terminal."""
    if output is Output.JSON:
        yield NoDisplay()
    elif sys.stdout.isatty():
        with Live(console=stdout(), auto_refresh=False) as live:
            yield LiveDisplay(live)
    else:
        yield LineDisplay()


def headline(summary: DeliverySummary) -> str:
    """Return one line that counts the offered articles by outcome: accepted, duplicate, no peer and rejected."""
    counts = summary.report.counts
    return (
        f"articles {counts.judged} of {summary.files}: accepted {counts.accepted}, duplicate {counts.duplicate}, "
        f"no peer {counts.no_peer}, rejected {counts.rejected}"
    )
