"""Settings of the conduit-to-zenoh bridge: the URI patterns that it forwards, and its zenoh session."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import combinations
from pathlib import Path

from forebay.client.bridge.errors import BridgeSettingError
from forebay.protocols.conduit.uri.pattern import Pattern
from forebay.protocols.conduit.uri.syntax import uri_error

EVERYTHING = ("/**",)
_PREFIX = re.compile(r"[^/*$?#]+(/[^/*$?#]+)*")


@dataclass(frozen=True)
class BridgeSettings:
    """The patterns that a bridge forwards, and their mapping to zenoh keys."""

    network: str = "conduit"
    """Name of the conduit network that this bridge connects to zenoh.

    Bridges with the same network name ignore each other's samples. Two conduit networks therefore need different names
    to exchange samples through zenoh.
    """
    outward: tuple[str, ...] = EVERYTHING
    """URI patterns to forward to zenoh. They must not overlap."""
    inward: tuple[str, ...] = EVERYTHING
    """URI patterns to forward from zenoh. They must not overlap."""
    prefix: str = ""
    """Optional prefix of the zenoh keys, such as `plant/conduit`."""
    conduit: int = 0
    """The number of the conduit (an ordered channel for samples) on which the bridge publishes zenoh's samples."""
    waiting_samples: int = 16384
    """Maximum number of samples from zenoh that wait to be forwarded, for each pattern in `inward`.

    At this limit, the bridge blocks zenoh.
    """

    def __post_init__(self) -> None:
        _wrap_strings(self, "outward", "inward")
        _check_patterns("outward", self.outward)
        _check_patterns("inward", self.inward)
        if self.prefix and not _PREFIX.fullmatch(self.prefix):
            raise BridgeSettingError(
                f"prefix is {self.prefix!r}: must be a key without wildcards, such as plant/conduit"
            )
        for name, minimum in (("conduit", 0), ("waiting_samples", 1)):
            if getattr(self, name) < minimum:
                raise BridgeSettingError(f"{name} is {getattr(self, name)}: must be at least {minimum}")


@dataclass(frozen=True)
class ZenohSettings:
    """Settings of the zenoh session. Omitted values come from `file`, or else from zenoh's defaults."""

    file: Path | None = None
    """A zenoh configuration file in JSON5."""
    mode: str = ""
    """The zenoh mode: `peer` or `client`."""
    connect: tuple[str, ...] = ()
    """Endpoints to connect to, such as `tcp/router.example.com:7447`.

    With these, and without `listen` or `file`, the session neither listens nor scouts by multicast.
    """
    listen: tuple[str, ...] = ()
    """Endpoints to listen on."""

    def __post_init__(self) -> None:
        _wrap_strings(self, "connect", "listen")


def _wrap_strings(settings: object, *names: str) -> None:
    """Convert each named field that holds a single string to a tuple, so that it is not iterated as characters.

    An empty string becomes an empty tuple.
    """
    for name in names:
        if isinstance(value := getattr(settings, name), str):
            object.__setattr__(settings, name, (value,) if value else ())


def _check_patterns(setting: str, patterns: Sequence[str]) -> None:
    for pattern in patterns:
        if problem := uri_error(pattern):
            raise BridgeSettingError(f"{setting} has the invalid pattern {pattern!r}: {problem}")
    for one, other in combinations(patterns, 2):
        if Pattern(one).intersects(Pattern(other)):
            raise BridgeSettingError(
                f"{setting}: {one!r} and {other!r} overlap, so samples would be forwarded twice; remove one"
            )
