"""Prints the status of a shovel."""

from pathlib import Path

from forebay.cli.options import Output
from forebay.cli.output import message_to_dict, print_json, print_table
from forebay.cli.terminal import echo
from forebay.client.shovel import BACKLOG_UNKNOWN, ShovelClient
from forebay.common.plurals import Count


async def show_status(address: str, tls: Path | None, output: Output) -> None:
    """Print the status of the shovel at an address. Raises `ServiceError`."""
    async with ShovelClient.connect(address, tls) as client:
        status = await client.status()
    plain = message_to_dict(status)
    if output is Output.JSON:
        print_json(plain)
        return
    lag = f"{status.lag.seconds:,} s{' (above spec.maxLag)' if status.lagging else ''}"
    backlog = "backlog unknown" if status.state in BACKLOG_UNKNOWN else f"backlog {status.backlog:,}, lag {lag}"
    echo(f"Shovel {status.name} is {plain['state']}: {backlog}")
    duplicates = Count(status.duplicates, "duplicate")
    echo(f"delivered {status.delivered:,} ({duplicates:,}), dead-lettered {status.dead_lettered:,}")
    for count, text in (
        (status.dead_letters_waiting, "dead letters waiting"),
        (status.expired, "expired"),
        (status.hop_limited, "at the hop limit"),
    ):
        if count:
            echo(f"{text}: {count:,}")
    if status.dead_letter_reason:
        echo(f"latest dead letter: {status.dead_letter_reason}")
    ends = {"source": status.source, "destination": status.destination, "dead letters": status.dead_letter}
    rows = [
        (role, f"{end.kind} {end.name or '(remote)'}", end.target, end.address, end.failures, end.problem)
        for role, end in ends.items()
        if end.kind
    ]
    print_table("", ("endpoint", "service", "target", "address", ">failures", "problem"), rows)
