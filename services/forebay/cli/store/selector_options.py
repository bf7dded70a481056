"""The options with which `browse`, `replay`, `purge` and `trace` select messages."""

from enum import StrEnum
from typing import Annotated

import typer

from forebay.cli.errors import InputError
lazy from forebay.cli.store.publish import parse_headers
lazy from forebay.client import Selector

PANEL = "Select messages (all options must match)"


class Reason(StrEnum):
    """Why a message was dead-lettered."""

    REJECTED = "rejected"
    EXPIRED = "expired"
    MAXLEN = "maxlen"
    DELIVERY_LIMIT = "delivery_limit"


IdOption = Annotated[
    list[str] | None,
    typer.Option("--id", metavar="ID", help="Message ID. Repeat it to select several.", rich_help_panel=PANEL),
]
AtOption = Annotated[
    list[int] | None,
    typer.Option(
        "--at",
        metavar="POSITION",
        min=0,
        max=2**64 - 1,
        help="Position in the queue. Repeat it to select several.",
        rich_help_panel=PANEL,
    ),
]
RoutingKeyOption = Annotated[
    str | None,
    typer.Option(
        "--routing-key", metavar="KEY", help="Routing key, or a dead letter's former one.", rich_help_panel=PANEL
    ),
]
HeaderOption = Annotated[
    list[str] | None,
    typer.Option(
        "--header", metavar="NAME=VALUE", help="Header and its value. May be repeated.", rich_help_panel=PANEL
    ),
]
ReasonOption = Annotated[
    Reason | None, typer.Option("--reason", help="Why it was last dead-lettered.", rich_help_panel=PANEL)
]
ErrorOption = Annotated[
    str | None, typer.Option("--error", metavar="TEXT", help="Text in its latest error.", rich_help_panel=PANEL)
]
FailedOption = Annotated[
    bool, typer.Option("--failed", help="The queue's failed jobs, instead of its messages.", rich_help_panel=PANEL)
]


def read_selector(
    ids: list[str] | None,
    positions: list[int] | None,
    routing_key: str | None,
    headers: list[str] | None,
    reason: Reason | None,
    error: str | None,
    failed: bool = False,
) -> Selector | None:
    """Return the selector of the options, or None if none was given. Raises `InputError`."""
    if not (ids or positions or headers or reason or failed) and routing_key is None and error is None:
        return None

    if "" in (ids or ()) or error == "":
        raise InputError(f"{'--error' if error == '' else '--id'} is empty", "Give it a value, or omit it.")
    wanted = parse_headers(headers or [])
    if len(wanted) < len(headers or []):
        raise InputError("--header names a header twice", "A message has one value for each. Use two commands.")
    return Selector(
        message_id=ids or None,
        position=positions or None,
        routing_key=routing_key,
        headers=wanted or None,
        reason=reason and reason.value,
        error=error,
        failed=failed,
    )
