"""Where a broker's management API and AMQP listener are, and how to log in.

No error quotes a URL, since it may hold a password.
"""

import os
import ssl
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple
from urllib.parse import SplitResult, unquote, urlsplit

from forebay.util.command_errors import InputError
from forebay.util.password_variable import PASSWORD

AMQP_PORTS = {"amqp": 5672, "amqps": 5671}


class Broker(NamedTuple):
    """A kind of broker, with the arguments by which a command is told how to reach it."""

    name: str
    url_argument: str
    amqp_option: str
    ca_option: str
    password_variable: str
    example_host: str
    api_name: str

    @property
    def api_example(self) -> str:
        """An example of its URL."""
        return f"http://admin@{self.example_host}:15672"

    @property
    def amqp_example(self) -> str:
        """An example of its AMQP option."""
        return f"{self.amqp_option} amqp://{self.example_host}:5672"


RABBITMQ = Broker("RabbitMQ", "URL", "--amqp", "--ca-file", "RABBITMQ_PASSWORD", "rabbit", "management plugin")
STORE = Broker("the Store", "STORE_URL", "--store-amqp", "--store-ca-file", PASSWORD, "store", "management listener")


class Direction(NamedTuple):
    """The two brokers of a move."""

    source: Broker
    target: Broker

    def describe(self, text: str, **values: object) -> str:
        """Return a text with the names in place of `{source}` and `{target}`."""
        return text.format(source=self.source.name, target=self.target.name, **values)


FORWARD = Direction(RABBITMQ, STORE)
BACK = Direction(STORE, RABBITMQ)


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
    """The management API's URL, without the login and a final slash."""
    username: str
    password: str = field(repr=False)
    ca_file: Path | None = None
    amqp: Listener | None = None
    broker: Broker = RABBITMQ

    def tls_context(self) -> ssl.SSLContext:
        """Return a context that verifies the broker's certificate and name. Raises `InputError`."""
        try:
            return ssl.create_default_context(cafile=self.ca_file)
        except ssl.SSLError:
            raise InputError(
                f"{self.broker.ca_option} {self.ca_file} has no certificate", "Specify a PEM file."
            ) from None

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
        raise InputError(f"{self.api} reports no {kind}", f"Specify one, as in {self.broker.amqp_example}.")


def read_endpoint(url: str, amqp_url: str, ca_file: Path | None, broker: Broker = RABBITMQ) -> Endpoint:
    """Parse the arguments, and take the password from the environment unless the URL has one. Raises `InputError`."""
    parts = _split(url, broker.url_argument, ("http", "https"), broker.api_example, broker)
    if not parts.username:
        remedy = f"Name an administrator of {broker.name}, as in {broker.api_example}."
        raise InputError(f"the {broker.url_argument} has no user", remedy)
    # A file of variables may have CRLF line endings.
    password = unquote(parts.password or "") or os.environ.get(broker.password_variable, "").rstrip("\r\n")
    if not password:
        remedy = f"Set it to the password of the user in the {broker.url_argument}."
        raise InputError(f"{broker.password_variable} is empty or not set", remedy)
    path = parts.path.rstrip("/").removesuffix("/api")
    api = f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}{path}"
    listener = _read_listener(amqp_url, broker) if amqp_url else None
    return Endpoint(api, unquote(parts.username), password, ca_file, listener, broker)


def _read_listener(url: str, broker: Broker) -> Listener:
    parts = _split(url, broker.amqp_option, tuple(AMQP_PORTS), broker.amqp_example, broker)
    if parts.username or parts.path.strip("/"):
        remedy = f"Use only the host and the port, as in {broker.amqp_example}. To select queues, use --queue."
        raise InputError(f"{broker.amqp_option} has a login or a virtual host", remedy)
    return Listener(parts.hostname or "", parts.port or AMQP_PORTS[parts.scheme], parts.scheme == "amqps")


def _split(url: str, argument: str, schemes: Sequence[str], example: str, broker: Broker) -> SplitResult:
    try:
        parts = urlsplit(url)
        # With an unescaped delimiter in a password, its parts would pass for the host, the port and the path.
        is_misread = "@" in parts.path + parts.query + parts.fragment
        if parts.scheme in schemes and parts.hostname and parts.port != 0 and not (is_misread or parts.query):
            return parts
    except ValueError:
        pass
    remedy = f"Write it as in {example}, and put the password in {broker.password_variable}."
    raise InputError(f"{argument} is not a valid {' or '.join(schemes)} URL", remedy)
