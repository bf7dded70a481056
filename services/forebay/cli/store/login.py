"""Creates Store clients with the login and virtual host that the user chose for `forebay store`."""

import os
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from pathlib import Path
from typing import Annotated, Any, cast

import typer
lazy import grpc

from forebay.cli.errors import InputError
from forebay.common.password_variable import PASSWORD, USERNAME
from forebay.common.qualified_names import DEFAULT_HOST
lazy from forebay.client.channels import parse_target
lazy from forebay.client.store.client import Store
lazy from forebay.client.urls import is_tls_url, parse_destination, without_login
lazy from forebay.common.network.address import parse_address
lazy from forebay.common.network.proxy import grpc_proxy_options
lazy from forebay.common.security.certificates import CHAIN
lazy from forebay.pb.store.v1 import store_pb2, store_pb2_grpc

PROBE_SECONDS = 10.0
"""Seconds to wait for a Store's answer to the call that tests whether it needs a login."""

UsernameOption = Annotated[
    str,
    typer.Option(
        "--username",
        metavar="NAME",
        envvar="FOREBAY_STORE_USERNAME",
        help=f"Log in as this StoreUser, with the password in {PASSWORD}. Default where a login is needed: {USERNAME}.",
    ),
]

_options: ContextVar[Mapping[str, str] | None] = ContextVar("options", default=None)


@contextmanager
def logged_in(username: str, virtual_host: str) -> Iterator[None]:
    """Make `connect` use this user name and virtual host during the block.

    The password comes from the environment, because other users can see a command line.
    """
    options = {"virtual_host": virtual_host}
    if username:
        if not (password := _variable(PASSWORD)):
            raise InputError(f"--username needs a password, but {PASSWORD} is empty or not set", f"Set {PASSWORD}.")
        options |= {"username": username, "password": password}
    token = _options.set(options)
    try:
        yield
    finally:
        _options.reset(token)


def chosen_host(address: str) -> str:
    """Return the virtual host that applies to names without a `HOST::` prefix."""
    option = (_options.get() or {}).get("virtual_host")
    return parse_destination(address, has_tls=True, virtual_host=option).virtual_host or DEFAULT_HOST


def connect(address: str, tls: Path | None, **options: Any) -> Store:
    """Create a Store client with the login and virtual host from the command line or the environment.

    The arguments are those of `Store.connect`.
    """
    options |= _login_from_environment(address, tls) | dict(_options.get() or {})
    return Store.connect(address, tls, **options)


def _login_from_environment(address: str, tls: Path | None) -> dict[str, str]:
    """Return the user name and password from the environment variables, if the command should log in with them.

    The result is empty if the command has other credentials, or if the Store needs no login. If `address` has a user
    name but no password, only the password is returned.
    """
    given = parse_destination(address, has_tls=True)
    username, password = _variable(USERNAME), _variable(PASSWORD)
    if given.username:
        return {"password": password} if password and not given.password else {}
    if not (username and password) or (_options.get() or {}).get("username"):
        return {}
    is_needed = not (tls.expanduser() / CHAIN).exists() if tls else not _is_trusted(without_login(address))
    return {"username": username, "password": password} if is_needed else {}


def _is_trusted(address: str) -> bool:
    """Return whether the Store at `address` accepts calls without TLS and without a login.

    If it does, the command ignores the user name and password in the environment, because they may have been set for
    another program. A Store that does not answer is assumed to accept such calls only at a loopback address.
    """

    if is_tls_url(address):
        return False
    target, _ = parse_target(address, has_tls=False)
    with grpc.insecure_channel(target, grpc_proxy_options(target)) as channel:
        stub: Any = store_pb2_grpc.StoreServiceStub(cast("grpc.aio.Channel", channel))
        try:
            stub.GetStore(store_pb2.GetStoreRequest(), timeout=PROBE_SECONDS)
        except grpc.RpcError as error:
            if error.code() in (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED):
                # By default, a Store trusts loopback clients.
                return parse_address(target.removeprefix("dns:///")).is_loopback
            return error.code() not in (grpc.StatusCode.UNAUTHENTICATED, grpc.StatusCode.PERMISSION_DENIED)
    return True


def _variable(name: str) -> str:
    # A file of variables may have CRLF line endings.
    return os.environ.get(name, "").rstrip("\r\n")
