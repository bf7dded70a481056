"""The metadata with which a gRPC call logs in and chooses a virtual host."""

from base64 import b64decode, b64encode
from collections.abc import Mapping
from urllib.parse import quote, unquote

from forebay.common.errors import ArgumentError, UnauthenticatedError

AUTHORIZATION = "authorization"
VIRTUAL_HOST = "forebay-virtual-host"
"""Metadata key that selects a virtual host. Its value is percent-encoded, because metadata is ASCII."""
QUALIFIED_RESPONSES = "forebay-qualified-responses"
"""gRPC metadata key that asks for names in responses to include their virtual host, as `HOST::NAME`.

The call's virtual host then applies only to the names in its requests.
"""

Metadata = tuple[tuple[str, str], ...]


class ImpliedHost(str):
    """The name of a virtual host that a client took from its connection Secret, and not from the program.

    A program that did not choose a virtual host expects the names in responses to include the host, as `HOST::NAME`.
    This type tells `login_metadata` to ask for that form.
    """

    __slots__ = ()


def login_metadata(username: str | None, password: str | None, virtual_host: str | None) -> Metadata:
    """Return the gRPC metadata with which a client logs in and selects a virtual host.

    Raises `TypeError` or `ArgumentError` for an invalid argument, without quoting its value.
    """
    for name, value in ("username", username), ("password", password), ("virtual_host", virtual_host):
        if value is not None and not isinstance(value, str):
            raise TypeError(f"{name} has the type {type(value).__name__}: use a str")
    metadata: Metadata = ((VIRTUAL_HOST, quote(virtual_host)),) if virtual_host else ()
    if isinstance(virtual_host, ImpliedHost):
        metadata = (*metadata, (QUALIFIED_RESPONSES, "1"))
    if username is None and password is None:
        return metadata
    if not (username and password):
        raise ArgumentError(
            "password" if username else "username", "is empty: give a username and a password, or neither"
        )
    if ":" in username:
        raise ArgumentError("username", "contains a colon, which a gRPC login cannot have: rename the user")
    try:
        credentials = f"{username}:{password}".encode()
    except UnicodeEncodeError:
        raise ArgumentError("password", "or username is not valid Unicode: check its encoding") from None
    return (*metadata, (AUTHORIZATION, f"Basic {b64encode(credentials).decode()}"))


def read_credentials(metadata: Mapping[str, str | bytes]) -> tuple[str, bytes] | None:
    """Return the user name and password from a call's Basic `authorization` metadata, or None if it has none.

    Other authorization schemes are ignored, because they are meant for a proxy. Raises `UnauthenticatedError` if the
    Basic credentials are malformed.
    """
    if AUTHORIZATION not in metadata:
        return None
    scheme, _, encoded = str(metadata[AUTHORIZATION]).strip().partition(" ")
    if scheme.lower() != "basic":
        return None
    try:
        name, password = b64decode(encoded.strip(), validate=True).split(b":", 1)
        return name.decode(), password
    except ValueError:
        problem = f"the {AUTHORIZATION} metadata is malformed: send Basic, a space, and NAME:PASSWORD in base64"
        raise UnauthenticatedError(problem, reason="LOGIN_FAILED") from None


def read_virtual_host(metadata: Mapping[str, str | bytes]) -> str:
    """Return the virtual host that a call has chosen; empty if none."""
    return unquote(str(metadata[VIRTUAL_HOST])) if VIRTUAL_HOST in metadata else ""
