"""Resolves the options `--store`, `--tls` and `--queue` to the queues that the archive job reads."""

import re
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from pathlib import Path

from forebay_spark.connector.connection import StoreEndpoint
from forebay_spark.errors import OptionError
from forebay_spark.runtime.locations import parse_local_path

DEFAULT_STORE = "default"
"""The name that a Store gets if its `--store` option has only an address."""
_NAMED = re.compile(r"([A-Za-z0-9][A-Za-z0-9._-]{0,252})=(.*)", re.DOTALL)


@dataclass(frozen=True)
class Source:
    """A queue to archive, with the name and the endpoint of its Store."""

    store: str
    queue: str
    endpoint: StoreEndpoint

    def __str__(self) -> str:
        return self.queue if self.store == DEFAULT_STORE else f"{self.store}/{self.queue}"


def resolve_sources(stores: Sequence[str], tls: Sequence[str], queues: Sequence[str]) -> list[Source]:
    """Turn the options `--store`, `--tls` and `--queue` into the list of queues to archive, each with its Store.

    The list follows the order of `queues`, and has no duplicates. Raises `OptionError`.
    """
    addresses = resolve_stores(stores, tls)
    sources: list[Source] = []
    for text in queues:
        store, separator, queue = text.rpartition("/")
        # The name becomes that of a directory, in which readers would decode `%`.
        if queue in (".", "..") or re.search(r"[%=\\\x00-\x1f]", queue):
            raise OptionError(f"--queue {text!r} cannot name a directory: bind and archive a queue with a plain name")
        if not queue:
            raise OptionError(f"--queue {text!r} names no queue: specify QUEUE or STORE/QUEUE")
        if separator and store not in addresses:
            raise OptionError(f"--queue {text!r} names an unknown Store: use one of {', '.join(addresses)}")
        sources += (Source(name, queue, addresses[name]) for name in ([store] if separator else addresses))
    if unused := addresses.keys() - {source.store for source in sources}:
        raise OptionError(f"no --queue is read from the Store {min(unused)}: add one, or omit its --store")
    return list(dict.fromkeys(sources))


def resolve_stores(stores: Sequence[str], tls: Sequence[str]) -> dict[str, StoreEndpoint]:
    """Turn the options `--store` and `--tls` into the connection settings of each Store, by Store name.

    Raises `OptionError`.
    """
    addresses = _addresses(stores)
    directories = _directories(tls, addresses)
    return {name: StoreEndpoint(addr, directories.get(name, directories.get(""))) for name, addr in addresses.items()}


def _addresses(stores: Sequence[str]) -> dict[str, str]:
    addresses: dict[str, str] = {}
    for text in dict.fromkeys(stores):
        name, address = named.groups() if (named := _NAMED.fullmatch(text)) else (DEFAULT_STORE, text)
        if name in addresses or address in addresses.values() or not address:
            raise OptionError(
                f"invalid --store {text!r}: give each Store a name and an address of its own, "
                "e.g. --store eu=eu-store:7672 --store us=us-store:7672"
            )
        addresses[name] = address
    return addresses


def _directories(tls: Sequence[str], stores: Collection[str]) -> dict[str, Path]:
    """Parse the `--tls` options into the certificate directory of each Store, by Store name.

    The key "" has the directory for all Stores that are not named.
    """
    directories: dict[str, Path] = {}
    for text in dict.fromkeys(tls):
        name, path = named.groups() if (named := _NAMED.fullmatch(text)) else ("", text)
        if name and name not in stores:
            if not Path(text).is_dir():
                raise OptionError(f"--tls {text!r} names an unknown Store: use one of {', '.join(stores)}")
            name, path = "", text
        if name in directories:
            raise OptionError(f"--tls {text!r} is the second directory for a Store: specify NAME=DIRECTORY for each")
        directories[name] = parse_local_path(path)
    return directories
