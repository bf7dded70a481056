"""Parsing of Redis URLs and their options, for a single server, Sentinel or a cluster.

redis-py's `from_url` has no URL form for Sentinel or for several cluster hosts.
"""

import re
from dataclasses import dataclass, field, fields, replace
from enum import Enum
from typing import NamedTuple
from urllib.parse import quote, unquote, urlencode, urlsplit

from forebay.spill.errors import SpillSettingsError

REDIS_PORT = 6379
SENTINEL_PORT = 26379


_CHOICES = {"persistence": ("required", "optional"), "sentinel_tls": ("true", "false")}


@dataclass(frozen=True, slots=True, repr=False)
class UrlOptions:
    """The query options of a Redis URL, each empty if omitted. Some hold secrets."""

    ssl_ca_certs: str = ""
    ssl_certfile: str = ""
    ssl_keyfile: str = ""
    ssl_ca_data: str = ""
    """The trusted CA certificates as PEM text, as an alternative to naming a file.

    There are similar options for the client's certificate and key.
    """
    ssl_cert_data: str = ""
    ssl_key_data: str = ""
    sentinel_username: str = ""
    sentinel_password: str = ""
    sentinel_tls: str = ""
    persistence: str = ""


class Deployment(Enum):
    """The kind of Redis deployment, which decides how to find the server that holds a key."""

    SINGLE = "single"
    UNIX = "unix"
    SENTINEL = "sentinel"
    CLUSTER = "cluster"


class Endpoint(NamedTuple):
    """The host and port of one server."""

    host: str
    port: int

    def __str__(self) -> str:
        return f"{self.host}:{self.port}"


@dataclass(frozen=True, slots=True)
class Address:
    """A parsed URL. `str` and `repr` never show the password."""

    deployment: Deployment
    endpoints: tuple[Endpoint, ...] = ()
    path: str = ""
    service: str = ""
    db: int = 0
    tls: bool = False
    username: str | None = None
    password: str | None = field(default=None, repr=False)
    options: UrlOptions = field(default=UrlOptions(), repr=False)

    def __str__(self) -> str:
        return self.path or ",".join(map(str, self.endpoints))

    @property
    def location(self) -> Address:
        """The address without credentials and options."""
        return replace(self, username=None, password=None, options=UrlOptions())

    @property
    def persistent(self) -> bool:
        """Whether this URL requires the Redis server to persist its data in an append-only file."""
        return self.options.persistence != "optional"


_SCHEMES = {
    "redis": (Deployment.SINGLE, False),
    "rediss": (Deployment.SINGLE, True),
    "unix": (Deployment.UNIX, False),
    "redis+sentinel": (Deployment.SENTINEL, False),
    "rediss+sentinel": (Deployment.SENTINEL, True),
    "redis+cluster": (Deployment.CLUSTER, False),
    "rediss+cluster": (Deployment.CLUSTER, True),
}


def parse_url(url: str) -> Address:
    """Parse a URL such as `redis://user:secret@host:6379/0` or `redis+sentinel://a:26379,b:26379/service`.

    Raises `SpillSettingsError`. Its message never repeats the URL, which may contain a password.
    """
    try:
        parts = urlsplit(url)
    except ValueError:
        # urlsplit's message would quote the credentials.
        raise SpillSettingsError("url: not a valid URL; use redis://HOST:PORT/DB, e.g. with [::1] for IPv6") from None
    if parts.scheme not in _SCHEMES:
        raise SpillSettingsError(f"url: unknown scheme; use one of {', '.join(_SCHEMES)}")
    deployment, tls = _SCHEMES[parts.scheme]
    if parts.fragment:
        raise SpillSettingsError("url: a fragment is not supported; escape a # in a password as %23")
    options = parse_options(parts.scheme, parts.query)
    socket_db = options.pop("db", "")
    userinfo, _, hosts = parts.netloc.rpartition("@")
    username, _, password = userinfo.partition(":")
    address = Address(deployment, tls=tls, username=unquote(username) or None, password=unquote(password) or None)
    address = replace(address, options=UrlOptions(**options))
    if deployment is Deployment.UNIX:
        return replace(address, path=_socket_path(hosts, parts.path), db=_database(socket_db))
    default = SENTINEL_PORT if deployment is Deployment.SENTINEL else REDIS_PORT
    endpoints = tuple(_endpoint(host, default) for host in hosts.split(","))
    service, db = _service_and_db(deployment, parts.path.strip("/"))
    if deployment is Deployment.SINGLE and len(endpoints) > 1:
        raise SpillSettingsError("url: several hosts need redis+cluster:// or redis+sentinel://")
    return replace(address, endpoints=endpoints, service=service, db=db)


def _endpoint(text: str, default_port: int) -> Endpoint:
    host, colon, port = text.rpartition(":") if not text.endswith("]") else (text, "", "")
    if not colon:
        host, port = text, str(default_port)
    if not host or not port.isascii() or not port.isdigit() or not 0 < int(port) < 65536:
        raise SpillSettingsError("url: a host must have the form name, name:port or [IPv6]:port")
    return Endpoint(host.strip("[]"), int(port))


def _service_and_db(deployment: Deployment, path: str) -> tuple[str, int]:
    service, db = "", path
    if deployment is Deployment.SENTINEL:
        service, _, db = path.partition("/")
        if not service:
            raise SpillSettingsError("url: redis+sentinel:// must end in /SERVICE, the master's name in the Sentinels")
    if deployment is Deployment.CLUSTER and db not in ("", "0"):
        raise SpillSettingsError("url: a cluster has only database 0; remove the path")
    return service, _database(db)


def _database(text: str) -> int:
    if not text:
        return 0
    if not text.isascii() or not text.isdigit():
        raise SpillSettingsError(
            "url: the database, which follows the host, must be a number; escape a / in a password as %2F"
        )
    return int(text)


def _socket_path(host: str, path: str) -> str:
    if host or not path:
        raise SpillSettingsError("url: unix:// needs an absolute path, e.g. unix:///run/redis.sock")
    return unquote(path)


def parse_options(scheme: str, query: str) -> dict[str, str]:
    """Return the options of a URL by name. Raises `SpillSettingsError`, which never quotes a value."""
    supported = _supported(scheme)
    options: dict[str, str] = {}
    for pair in filter(None, query.split("&")):
        name, _, value = map(unquote, pair.partition("="))
        if name not in supported:
            # Other text may be the rest of a password with an unescaped character.
            shown = f"the option {name}" if re.fullmatch(r"[A-Za-z_-]{1,40}=[^@]*", pair) else "an option"
            raise SpillSettingsError(
                f"url: {shown} is not supported with {scheme}://; remove it (supported: {', '.join(supported)})"
            )
        if name in options or not value:
            raise SpillSettingsError(f"url: the option {name} needs exactly one value")
        if name in _CHOICES and value not in _CHOICES[name]:
            raise SpillSettingsError(f"url: the option {name} must be {' or '.join(_CHOICES[name])}")
        options[name] = value
    _check_combination(set(options))
    return options


def encode_options(options: dict[str, str]) -> str:
    """Return options as the query of a URL."""
    return urlencode(options, safe="/", quote_via=quote)


def with_options(url: str, query: str) -> str:
    """Return a Redis URL with the already encoded options in `query` appended.

    A byte order mark and surrounding whitespace are first removed from `url`, which may come from a file.
    """
    url = url.removeprefix("\ufeff").strip()
    return f"{url}{'&' if '?' in url else '?'}{query}" if query else url


def _supported(scheme: str) -> list[str]:
    names = [option.name for option in fields(UrlOptions)]
    if not scheme.startswith("rediss"):
        names = [name for name in names if not name.startswith(("ssl_", "sentinel_tls"))]
    if not scheme.endswith("+sentinel"):
        names = [name for name in names if not name.startswith("sentinel_")]
    return ["db", *names] if scheme == "unix" else names


def _check_combination(given: set[str]) -> None:
    for name, needed in (
        ("ssl_keyfile", "ssl_certfile"),
        ("ssl_key_data", "ssl_cert_data"),
        ("sentinel_username", "sentinel_password"),
    ):
        if name in given and needed not in given:
            raise SpillSettingsError(f"url: the option {name} needs {needed}")
    for name, data in (("ssl_certfile", "ssl_cert_data"), ("ssl_ca_certs", "ssl_ca_data")):
        if {name, data} <= given:
            raise SpillSettingsError(f"url: the option {name} conflicts with spec.tls or {data}; remove one")
