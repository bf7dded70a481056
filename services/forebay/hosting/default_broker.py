"""Builds the default Store that `forebay up` runs when it is given no manifest file.

It is based on the example named `broker`, with the ports and the login that the user has chosen.
"""

import errno
import os
import shutil
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from ipaddress import ip_address
from typing import Any
from urllib.parse import quote

import yaml

from forebay.api import Manifests
from forebay.api.manifests import read_object
from forebay.api.secrets import read_secret
from forebay.api.uids import UIDS_FILE, read_uids, resource_key
from forebay.api.v1alpha1 import Resource, Store
from forebay.common.command_errors import CliError, InputError
from forebay.common.examples import examples_root
from forebay.common.network.address import Address
from forebay.common.password_variable import PASSWORD, USERNAME
from forebay.common.sizes import MEBIBYTE
from forebay.hosting.addresses import connect_address, join_host_port
from forebay.hosting.data_directories import siblings
from forebay.hosting.host_options import HostOptions
from forebay.hosting.ports import STOP_OTHER, bind_error

LOOPBACK = "127.0.0.1"
URLS = {
    "amqp": "amqp://{login}{address}",
    "mqtt": "mqtt://{mqtt_login}{address}",
    "ws": "ws://{mqtt_login}{address}/mqtt",
    "management": "http://{login}{address}/api/overview",
}
"""URL template for each of the default broker's listeners other than gRPC and health. `--port` can turn these off."""
LISTENERS = ("grpc", "health", *URLS)


@dataclass(frozen=True)
class Login:
    """The credentials that replace the default broker's guest user."""

    username: str
    password: str = field(repr=False)


def read_login(environment: Mapping[str, str]) -> Login | None:
    """Return the login in the environment, if it has one. Raises `InputError`."""
    # A file of variables may have CRLF line endings.
    values = {name: environment.get(name, "").rstrip("\r\n") for name in (USERNAME, PASSWORD)}
    if not any(values.values()):
        return None
    for name, value in values.items():
        if not value:
            raise InputError(f"{name} is empty or not set", f"Set both {USERNAME} and {PASSWORD}, or neither.")
        if not value.isprintable():
            raise InputError(f"{name} contains a control character or is not UTF-8", "Use printable characters.")
    if ":" in values[USERNAME]:
        raise InputError(f"{USERNAME} contains a colon, which an HTTP login cannot have", "Choose another name.")
    return Login(values[USERNAME], values[PASSWORD])


def parse_ports(texts: Sequence[str]) -> dict[str, int | None]:
    """Parse `--port` values such as `amqp=5673`. None turns a listener off. Raises `InputError`."""
    ports: dict[str, int | None] = {}
    for text in texts:
        name, _, port = text.lower().partition("=")
        if name not in LISTENERS:
            raise InputError(f"--port {text}: expected NAME=PORT, e.g. amqp=5673", f"Names: {', '.join(LISTENERS)}.")
        if port == "off" and name in URLS:
            ports[name] = None
        elif port.isdecimal() and len(port) <= 5 and 1 <= int(port) <= 65535:
            ports[name] = int(port)
        else:
            raise InputError(f"--port {text}: the port must be a number from 1 to 65535")
    return ports


def parse_host(text: str) -> str:
    """Parse the value of `--listen`. Raises `InputError`."""
    if text.lower() in ("", "localhost"):
        return LOOPBACK
    try:
        return str(ip_address(text.removeprefix("[").removesuffix("]")))
    except ValueError:
        raise InputError(f"--listen {text}: expected an IP address, e.g. 0.0.0.0", "Set ports with --port.") from None


class DefaultBroker:
    """The Store that `forebay up` runs without a file: its manifests, its URLs, and the checks before its start."""

    def __init__(self, hosting: HostOptions, host: str, ports: Mapping[str, int | None], login: Login | None) -> None:
        """Build the manifests. Raises `InputError`."""
        self.host = host
        self.is_public = not ip_address(host).is_loopback
        self._hosting = hosting
        self._login = login
        if self.is_public and login is None:
            raise InputError(
                f"listening on {host} admits other machines, so it requires a user and a password",
                f"Set the environment variables {USERNAME} and {PASSWORD}.",
            )
        if hosting.require_login and login is None:
            raise InputError(
                "--require-login needs a user and a password, since anybody can log in as guest",
                f"Set the environment variables {USERNAME} and {PASSWORD}.",
            )
        store, user, secret = yaml.safe_load_all((examples_root() / "broker" / "store.yaml").read_text())
        defaults = {name: listener["port"] for name, listener in store["spec"]["listeners"].items()}
        self._addresses = {
            name: Address(self._host_of(name), port) for name, port in {**defaults, **ports}.items() if port
        }
        store["spec"]["listeners"] = {
            name: {"address": address.host, "port": address.port} for name, address in self._addresses.items()
        }
        if self.is_public and not (hosting.tls or ip_address(host).is_unspecified):
            # The console and local commands need loopback. `HostOptions.login_host` adds the other address.
            store["spec"]["listeners"]["grpc"]["address"] = LOOPBACK
        if login:
            del store["spec"]["mqtt"]["anonymousUser"]
            user["spec"] |= {"username": login.username, "loopbackOnly": False}
            secret["stringData"]["password"] = login.password
        self.manifests = Manifests((_parsed(store, "--port"), _parsed(user, USERNAME)), dict([read_secret(secret)]))
        [self._store] = self.manifests.of(Store)

    def _host_of(self, listener: str) -> str:
        """Return the host address on which one of the broker's listeners accepts connections.

        The health port requires no login, so it stays on loopback even if the broker is open to other machines.
        """
        return LOOPBACK if listener == "health" and self.is_public else self.host

    def urls(self) -> dict[str, str]:
        """Return the address or URL for clients of each listener except the health port, by listener name.

        A password that the user has chosen is left out, since output is often logged.
        """
        login = f"{quote(self._login.username, safe='')}:${PASSWORD}@" if self._login else "guest:guest@"
        urls = {"grpc": join_host_port(connect_address(self.host), self._addresses["grpc"].port)}
        for name, template in URLS.items():
            if listener := self._addresses.get(name):
                address = join_host_port(connect_address(listener.host), listener.port)
                urls[name] = template.format(login=login, mqtt_login=login if self._login else "", address=address)
        return urls

    @property
    def has_login(self) -> bool:
        """Whether the user has chosen a password."""
        return self._login is not None

    def notes(self) -> Iterator[str]:
        """Yield the notes and warnings that are printed at startup below the URLs."""
        if self.is_public:
            public = (name for name, address in self._addresses.items() if not address.is_loopback)
            yield f"Listening for other machines on {self.host}: {', '.join(public)}."
        if self.is_public and not self._hosting.tls:
            yield "gRPC clients on other machines need the login too."
        if self._login and quote(self._login.password, safe="") != self._login.password:
            yield "In a URL, the password must be percent-encoded."
        limit = self._store.spec.storage.free_limit
        if shutil.disk_usage(self._hosting.data).free < limit:
            yield (
                f"Warning: publishers are blocked, because {self._hosting.data} has less than {limit // MEBIBYTE} MiB "
                "free. Free some space, or choose a larger volume with --data."
            )

    def check_data(self) -> None:
        """Raise `InputError` if the data directory belongs to a Store that was started from manifest files.

        The user has probably forgotten the `-f` option. The built-in default configuration lacks that Store's queues,
        so starting with it would take them out of service. A Store with another name would be replaced by an empty one.
        """
        data, directory = self._hosting.data, self._hosting.directory(self._store)
        if not directory.exists() and (found := siblings(directory)):
            raise InputError(
                f"{data} holds the Store {found[0].name.partition('.')[2]}, but the default broker is called "
                f"{self._store.metadata.name}, and would start empty",
                "Specify that Store's manifests with -f, or start an empty broker with --data DIR.",
            )
        own = set(map(resource_key, self.manifests.resources))
        others = sorted(key for key in read_uids(data / UIDS_FILE) if key.startswith("Store") and key not in own)
        if others and directory.exists():
            kind, _, name = others[0].split("/")
            raise InputError(
                f"{data} holds a Store that was configured by manifests, such as {kind} {name}",
                "Specify them with -f, or start an empty broker with --data DIR. "
                "`forebay init broker DIR` writes the manifests of the default broker.",
            )

    def check_ports(self) -> None:
        """Raise `CliError` unless the broker can listen on all of its ports.

        Without this check, a URL that is printed at startup could lead to another program that uses the port.
        """
        problems = []
        options = []
        for name, address in self._addresses.items():
            if not (error := bind_error(address)):
                continue
            problems.append(f"cannot listen on {address} for {name}: {os.strerror(error).lower()}")
            if error == errno.EACCES:
                raise CliError(problems[-1], f"Choose a port above 1023 with --port {name}=PORT.")
            if error != errno.EADDRINUSE:
                raise CliError(problems[-1], "Set --listen to an address of this machine.")
            # Suggest a port that is 100 higher, because the next one, such as 7673, may be the relay's.
            options.append(f"--port {name}={address.port + 100 if address.port < 65000 else 'PORT'}")
        if problems:
            raise CliError("\n  ".join(problems), f"{STOP_OTHER}, or add: {' '.join(options)}")


def _parsed(manifest: dict[str, Any], source: str) -> Resource:
    parsed = read_object(manifest)
    if parsed.resource is None:
        raise InputError(f"{source}: {parsed.violations[0]}")
    return parsed.resource
