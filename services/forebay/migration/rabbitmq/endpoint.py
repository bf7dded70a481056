"""Where a RabbitMQ is, and how to log in. No error quotes a URL, since it may hold a password."""

import os
import ssl
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple
from urllib.parse import SplitResult, unquote, urlsplit

from forebay.util.command_errors import InputError

PASSWORD = "RABBITMQ_PASSWORD"  # noqa: S105 the name of a variable
API_EXAMPLE = "http://admin@rabbit:15672"
AMQP_EXAMPLE = "amqp://rabbit:5672"
AMQP_PORTS = {"amqp": 5672, "amqps": 5671}


class Listener(NamedTuple):
    """An AMQP listener."""

    host: str
    port: int
    uses_tls: bool

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


@dataclass(frozen=True)
class Endpoint:
    """The addresses and the login."""

    api: str
    """The management plugin's URL, without the login and a final slash."""
    username: str
    password: str = field(repr=False)
    ca_file: Path | None = None
    amqp: Listener | None = None

    def tls_context(self) -> ssl.SSLContext:
        """Return a context that verifies the broker's certificate and name. Raises `InputError`."""
        try:
            return ssl.create_default_context(cafile=self.ca_file)
        except ssl.SSLError:
            raise InputError(f"--ca-file {self.ca_file} has no certificate", "Specify a PEM file.") from None

    def choose_listener(self, listeners: Sequence[tuple[str, int]]) -> Listener:
        """Return the AMQP listener, given the broker's protocols and ports. Raises `InputError`."""
        if self.amqp:
            return self.amqp
        parts = urlsplit(self.api)
        # After HTTPS, the password is never sent in plain text unasked.
        for wanted in ("amqp/ssl",) if parts.scheme == "https" else ("amqp", "amqp/ssl"):
            for protocol, port in listeners:
                if protocol == wanted:
                    return Listener(parts.hostname or "", port, wanted != "amqp")
        kind = "AMQP listener with TLS" if parts.scheme == "https" else "AMQP listener"
        raise InputError(f"{self.api} reports no {kind}", f"Specify one, as in --amqp {AMQP_EXAMPLE}.")


def read_endpoint(url: str, amqp_url: str, ca_file: Path | None) -> Endpoint:
    """Parse the arguments, and take the password from the environment unless the URL has one. Raises `InputError`."""
    parts = _split(url, "URL", ("http", "https"), API_EXAMPLE)
    if not parts.username:
        raise InputError("the URL has no user", f"Name an administrator of RabbitMQ, as in {API_EXAMPLE}.")
    # A file of variables may have CRLF line endings.
    password = unquote(parts.password or "") or os.environ.get(PASSWORD, "").rstrip("\r\n")
    if not password:
        raise InputError(f"{PASSWORD} is empty or not set", "Set it to the password of the user in the URL.")
    path = parts.path.rstrip("/").removesuffix("/api")
    api = f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}{path}"
    return Endpoint(api, unquote(parts.username), password, ca_file, _read_listener(amqp_url) if amqp_url else None)


def _read_listener(url: str) -> Listener:
    parts = _split(url, "--amqp", tuple(AMQP_PORTS), AMQP_EXAMPLE)
    if parts.username or parts.path.strip("/"):
        remedy = f"Use only the host and the port, as in {AMQP_EXAMPLE}. To select queues, use --queue."
        raise InputError("--amqp has a login or a virtual host", remedy)
    return Listener(parts.hostname or "", parts.port or AMQP_PORTS[parts.scheme], parts.scheme == "amqps")


def _split(url: str, argument: str, schemes: Sequence[str], example: str) -> SplitResult:
    try:
        parts = urlsplit(url)
        # With an unescaped delimiter in a password, its parts would pass for the host, the port and the path.
        is_misread = "@" in parts.path + parts.query + parts.fragment
        if parts.scheme in schemes and parts.hostname and parts.port != 0 and not (is_misread or parts.query):
            return parts
    except ValueError:
        pass
    remedy = f"Write it as in {example}, and put the password in {PASSWORD}."
    raise InputError(f"{argument} is not a valid {' or '.join(schemes)} URL", remedy)
