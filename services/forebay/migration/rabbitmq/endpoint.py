"""Describes how to reach and log in to a broker's management API and AMQP listener.

Error messages never quote a URL as the user typed it, because it may contain a password.
"""

import os
import ssl
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple
from urllib.parse import SplitResult, unquote, urlsplit

from forebay.common.command_errors import InputError
from forebay.common.password_variable import PASSWORD
from forebay.common.security.verification import client_context

AMQP_PORTS = {"amqp": 5672, "amqps": 5671}


class Broker(NamedTuple):
    """Describes RabbitMQ or a Store as one side of a migration, for use in options and error messages.

    It has the broker's display name, and the names of the command-line options and the password variable that configure
    the connection to it.
    """

    name: str
    url_argument: str
    option_prefix: str
    password_variable: str
    example_host: str
    api_name: str

    @property
    def api_example(self) -> str:
        """An example URL of the broker's management API, for error messages."""
        return f"http://admin@{self.example_host}:15672"

    @property
    def authority_remedy(self) -> str:
        """The advice to show if the broker's certificate is not trusted."""
        return f"Specify its authority with {self.option('ca-file')}, and use a name that it has."

    def option(self, name: str) -> str:
        """Return the command-line option that sets `name`, such as `ca-file`, for the connection to this broker."""
        return self.option_prefix + name

    def amqp_example(self, *, uses_tls: bool) -> str:
        """Return an example of the option that specifies the broker's AMQP listener."""
        scheme = "amqps" if uses_tls else "amqp"
        return f"{self.option('amqp')} {scheme}://{self.example_host}:{AMQP_PORTS[scheme]}"


RABBITMQ = Broker("RabbitMQ", "URL", "--", "RABBITMQ_PASSWORD", "rabbit", "management plugin")
STORE = Broker("the Store", "STORE_URL", "--store-", PASSWORD, "store", "management listener")


class Direction(NamedTuple):
    """The source broker and the target broker of a message migration."""

    source: Broker
    target: Broker

    def describe(self, text: str, **values: object) -> str:
        """Fill in a text's `{source}` and `{target}` with the brokers' names, and any other fields with `values`."""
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
    """A broker's addresses, login and TLS files."""

    api: str
    """The management API's URL. It has neither credentials nor a trailing slash."""
    username: str
    password: str = field(repr=False)
    ca_file: Path | None = None
    amqp: Listener | None = None
    broker: Broker = RABBITMQ
    cert_file: Path | None = None
    """The client certificate. It also holds the key if there is no `key_file`."""
    key_file: Path | None = None

    @property
    def uses_https(self) -> bool:
        """Whether the management API is read over TLS."""
        return self.api.startswith("https:")

    @property
    def certificate_remedy(self) -> str:
        """Advice about client certificates, to show when the broker closes a TLS connection.

        The broker may close the connection without giving a reason.
        """
        name, option = self.broker.name, self.broker.option
        if self.cert_file:
            return (
                f"Check that {name} trusts the CA of {option('cert-file')}, and that the certificate has not expired."
            )
        return f"If {name} requires a client certificate, add {option('cert-file')} and {option('key-file')}."

    def tls_context(self) -> ssl.SSLContext:
        """Return a context that verifies the broker, and has the client certificate. Raises `InputError`."""
        option = self.broker.option
        try:
            context = client_context(cafile=self.ca_file)
        except ssl.SSLError:
            raise InputError(f"{option('ca-file')} {self.ca_file} has no certificate", "Specify a PEM file.") from None
        if self.cert_file:
            try:
                context.load_cert_chain(self.cert_file, self.key_file, password="")  # OpenSSL would prompt for one.
            except ssl.SSLError:
                problem = f"{option('cert-file')} {self.cert_file} is not a certificate with a matching key"
                remedy = f"Specify a PEM file, and its unencrypted key with {option('key-file')}."
                raise InputError(problem, remedy) from None
        return context

    def choose_listener(self, listeners: Sequence[tuple[str, int]]) -> Listener:
        """Return the AMQP listener that the user specified, or else choose one that the broker reports.

        `listeners` has the broker's (protocol, port) pairs. Raises `InputError`.
        """
        if self.amqp:
            return self.amqp
        # After HTTPS, the password is never sent in plain text unasked.
        needs_tls = self.uses_https or self.cert_file is not None
        for wanted in ("amqp/ssl",) if needs_tls else ("amqp", "amqp/ssl"):
            for protocol, port in listeners:
                if protocol == wanted:
                    return Listener(urlsplit(self.api).hostname or "", port, wanted != "amqp")
        kind = "AMQP listener with TLS" if needs_tls else "AMQP listener"
        example = self.broker.amqp_example(uses_tls=needs_tls)
        raise InputError(f"{self.api} reports no {kind}", f"Specify one, as in {example}.")


def may_be_refused_certificate(error: BaseException) -> bool:
    """Return whether a connection error may mean that a TLS server has rejected the client's certificate.

    A closed or reset connection counts too, because many servers disconnect without sending a TLS alert.
    """
    if isinstance(error, ssl.SSLError):
        return "ALERT" in str(error) or isinstance(error, ssl.SSLEOFError | ssl.SSLZeroReturnError)
    return isinstance(error, ConnectionError) and not isinstance(error, ConnectionRefusedError)


def read_endpoint(
    url: str,
    amqp_url: str,
    ca_file: Path | None,
    broker: Broker = RABBITMQ,
    *,
    cert_file: Path | None = None,
    key_file: Path | None = None,
) -> Endpoint:
    """Build a broker's `Endpoint` from the URLs and TLS files given on the command line.

    The password comes from `url` if it has one, and otherwise from an environment variable. Raises `InputError`.
    """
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
    endpoint = Endpoint(api, unquote(parts.username), password, ca_file, listener, broker, cert_file, key_file)
    _check_certificate(endpoint)
    return endpoint


def _check_certificate(endpoint: Endpoint) -> None:
    option = endpoint.broker.option
    if endpoint.key_file and not endpoint.cert_file:
        raise InputError(f"{option('key-file')} needs a certificate", f"Add {option('cert-file')}.")
    if not endpoint.cert_file:
        return
    if endpoint.amqp and not (endpoint.amqp.uses_tls or endpoint.uses_https):
        example = endpoint.broker.amqp_example(uses_tls=True)
        raise InputError(f"{option('cert-file')} applies only to TLS", f"Use an https URL, or {example}.")
    endpoint.tls_context()


def _read_listener(url: str, broker: Broker) -> Listener:
    example = broker.amqp_example(uses_tls=url.startswith("amqps"))
    parts = _split(url, broker.option("amqp"), tuple(AMQP_PORTS), example, broker)
    if parts.username or parts.path.strip("/"):
        remedy = f"Use only the host and the port, as in {example}. To select queues, use --queue."
        raise InputError(f"{broker.option('amqp')} has a login or a virtual host", remedy)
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
