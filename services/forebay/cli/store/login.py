"""The login and virtual host that apply to every `forebay store` command."""

import os
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

import typer

from forebay.cli.errors import InputError
from forebay.util.password_variable import PASSWORD
from forebay.util.qualified_names import DEFAULT_HOST

if TYPE_CHECKING:
    from forebay.client.store.client import Store

UsernameOption = Annotated[
    str,
    typer.Option(
        "--username",
        metavar="NAME",
        envvar="FOREBAY_STORE_USERNAME",
        help=f"Log in as this StoreUser, with the password in {PASSWORD}.",
    ),
]

_options: ContextVar[Mapping[str, str] | None] = ContextVar("options", default=None)


@contextmanager
def logged_in(username: str, virtual_host: str) -> Iterator[None]:
    """Apply both to `connect`. The password is in the environment, since a command line is public."""
    options = {"virtual_host": virtual_host}
    if username:
        # A file of variables may have CRLF line endings.
        if not (password := os.environ.get(PASSWORD, "").rstrip("\r\n")):
            raise InputError(f"--username needs a password, but {PASSWORD} is empty or not set", f"Set {PASSWORD}.")
        options |= {"username": username, "password": password}
    token = _options.set(options)
    try:
        yield
    finally:
        _options.reset(token)


def chosen_host() -> str:
    """Return the virtual host of names that state none."""
    return (_options.get() or {}).get("virtual_host") or DEFAULT_HOST


def connect(address: str, tls: Path | None, **options: Any) -> "Store":
    """Create a client like `Store.connect`."""
    from forebay.client.store.client import Store

    return Store.connect(address, tls, **options | dict(_options.get() or {}))
