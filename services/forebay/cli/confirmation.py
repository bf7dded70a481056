"""The confirmation that every purge needs."""

import sys
from typing import Annotated

import typer

from forebay.cli.errors import IncompleteError
from forebay.cli.terminal import echo
from forebay.common.printable import printable_line

YesOption = Annotated[bool, typer.Option("--yes", help="Delete without asking.")]


def confirm_deletion(subject: str) -> None:
    """Ask on the terminal whether to delete `subject`, which states a count. Raises `IncompleteError` unless told to.

    It blocks, so call it outside the event loop, where Ctrl-C would not end the wait.
    """
    if not (sys.stdin and sys.stdin.isatty()):
        raise IncompleteError("nothing was deleted", f"To delete {printable_line(subject)}, add --yes.")
    echo(f"Permanently delete {printable_line(subject)}? [y/N]", err=True)
    if sys.stdin.readline().strip().lower() not in ("y", "yes"):
        raise IncompleteError("nothing was deleted")
