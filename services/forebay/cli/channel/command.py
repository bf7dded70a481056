"""Command definition for `forebay channel`."""

from pathlib import Path
from typing import Annotated

import typer

from forebay.cli.durations import duration_option
from forebay.cli.errors import InputError
from forebay.cli.options import DEFAULT_ADDRESS, AddressOption, TlsOption
lazy from forebay.cli.async_runner import run_call, run_loop
lazy from forebay.cli.channel.channel_feeder import ChannelTarget, offer_article, run_channel
lazy from forebay.cli.channel.innfeed_backlog import take_over
lazy from forebay.cli.channel.news_spool import NewsSpool
lazy from forebay.runtime import configure_logs


def channel(
    address: AddressOption = DEFAULT_ADDRESS,
    tls: TlsOption = None,
    journal: Annotated[
        Path | None,
        typer.Option(
            "--journal",
            metavar="FILE",
            dir_okay=False,
            help="File that records unconfirmed input lines. They are offered first at the next start. "
            "Default: a file for this address in $XDG_STATE_HOME/forebay/channel or ~/.local/state/forebay/channel.",
        ),
    ] = None,
    grace: Annotated[
        float,
        duration_option("--grace", "How long to wait for a reply after the input ends."),
    ] = 30.0,
    articles: Annotated[
        Path,
        typer.Option("--articles", metavar="DIR", file_okay=False, help="Base directory for relative article paths."),
    ] = Path(),
    sm: Annotated[
        Path, typer.Option("--sm", metavar="FILE", help="Path of INN's sm program, which reads articles by token.")
    ] = Path("/usr/lib/news/bin/sm"),
    one: Annotated[
        bool, typer.Option("--article", help="Read one article from standard input, as in a program feed (Tp).")
    ] = False,
    follow_sites: Annotated[
        bool,
        typer.Option(
            "--follow-sites", help="Send each article to the sites that innd chose (Wnm*), not by the Peerfeeds' rules."
        ),
    ] = False,
    backlog: Annotated[
        Path | None,
        typer.Option(
            "--backlog",
            metavar="DIR",
            exists=True,
            file_okay=False,
            help="Queue the articles in innfeed's backlog directory for their peers; standard input is not read.",
        ),
    ] = None,
    batch: Annotated[
        Path | None,
        typer.Option(
            "--batch",
            metavar="FILE",
            dir_okay=False,
            help="innd's batch file for this feed. At the start, its lines are moved into the --journal file.",
        ),
    ] = None,
) -> None:
    """Feed articles from innd to an outfeed. Replaces innfeed in a channel feed (Tc, Tx) in newsfeeds.

    Each line of standard input names an article by storage token or path (the newsfeeds flag Wn), followed by the sites
    that should receive it.

    A line that starts with ! is a command, which runs once the outfeed has confirmed all earlier articles. !flush alone
    applies to all peers. !flush, !pause (or !drop) and !resume (or !begin) can be followed by the names of the peers to
    apply to. If the feed is an exploder (Tx), innd sends such commands when you run `ctlinnd send`, flush, drop or
    begin.

    Each line stays in a journal until the outfeed has confirmed its article. Without --journal, the channel takes the
    first journal of its address that is not in use, and also offers the lines that other channels have left in theirs.
    """
    if one and (follow_sites or backlog):
        raise InputError("--article reads no sites and no backlog", "Remove --follow-sites and --backlog.")
    if backlog and journal:
        raise InputError("--backlog needs no journal, because its files are not changed", "Remove --journal.")
    if batch and not journal:
        raise InputError("--batch needs a journal that only this feed uses", "Add --journal.")
    if batch and journal and batch.resolve() == journal.resolve():
        raise InputError(f"--batch and --journal are both {batch}", "Give the journal a file of its own.")
    configure_logs("warning")
    target, spool = ChannelTarget(address, tls, grace), NewsSpool(sm, articles)
    if one:
        run_call(offer_article(target))
    elif backlog:
        run_call(take_over(target, spool, backlog))
    else:
        run_loop(run_channel(target, spool, journal, follow_sites=follow_sites, batch=batch))
