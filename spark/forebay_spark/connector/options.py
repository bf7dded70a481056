"""Parses and validates the options of the data source."""

from collections.abc import Callable, Mapping
from pathlib import Path

from forebay.api.quantities import parse_duration
from forebay_spark.connector.connection import DEFAULT_RETRY_SECONDS, StoreEndpoint
from forebay_spark.errors import OptionError

COMMON = ("store", "tls", "retryTimeout")
SPARK_OPTIONS = ("checkpointlocation", "queryname")
"""Options of a streaming query that Spark passes on to its sink."""


class SourceOptions:
    """The data source options that a user passed to one Spark read or write.

    Names are case-insensitive. An unknown, missing or invalid option raises `OptionError`, except that an invalid Store
    address raises `AddressError`.
    """

    def __init__(self, options: Mapping[str, str], operation: str, names: tuple[str, ...]) -> None:
        """Store the options, and raise `OptionError` if one has an unknown name.

        The valid names are those in `COMMON`, `SPARK_OPTIONS` and `names`. `operation` is used in the error message.
        """
        self._values = {name.lower(): value.strip() for name, value in options.items()}
        known = (*COMMON, *names)
        if unknown := sorted(self._values.keys() - {name.lower() for name in known} - set(SPARK_OPTIONS)):
            raise OptionError(f"{operation} has no option {unknown[0]!r}: use {', '.join(known)}")

    def get[T](self, name: str, parse: Callable[[str], T], default: T) -> T:
        """Return an option's value converted by `parse`, or `default` if the option is not set.

        A `ValueError` from `parse` should say how to fix the value. It is reported as an `OptionError`.
        """
        if (text := self._values.get(name.lower())) is None:
            return default
        try:
            if not text:
                raise ValueError("set a value, or omit the option")
            return parse(text)
        except ValueError as error:
            raise OptionError(f"option {name} has the invalid value {text[:200]!r}: {error}") from None

    def require(self, name: str, example: str) -> str:
        """Return a required option's value. Raises `OptionError`, which suggests `example`, if it is unset or empty."""
        if not (text := self._values.get(name.lower())):
            raise OptionError(f"option {name} is missing: set it, e.g. to {example}")
        return text

    def endpoint(self) -> StoreEndpoint:
        """Return the Store's address, TLS directory and retry timeout, as given by the options."""
        tls: Path | None = self.get("tls", Path, None)
        return StoreEndpoint(self.require("store", "main-store:7672"), tls, self.retry_seconds())

    def retry_seconds(self) -> float:
        """Return the option `retryTimeout`: the seconds for which a Store may be unavailable before a call fails."""
        return self.get("retryTimeout", lambda text: parse_duration(text).total_seconds(), DEFAULT_RETRY_SECONDS)

    def queues(self) -> list[str]:
        """Return the queue names, without repetitions."""
        self.require("queues", "orders,returns")
        return self.get("queues", lambda text: parse_names(text, "queue"), [])


def parse_names(text: str, kind: str = "item") -> list[str]:
    """Split a comma-separated list of names, and remove duplicates. Raises `ValueError` if it has no name."""
    if not (names := [name for part in text.split(",") if (name := part.strip())]):
        raise ValueError(f"name at least one {kind}")
    return list(dict.fromkeys(names))


def parse_count(text: str) -> int:
    """Parse a positive number of rows. Raises `ValueError`."""
    if not (text.isascii() and text.isdigit() and 0 < int(text) < 1 << 63):
        raise ValueError("use a whole number of at least 1")
    return int(text)


def parse_flag(text: str) -> bool:
    """Parse `true` or `false`, in any letter case. Raises `ValueError`."""
    if text.lower() not in ("true", "false"):
        raise ValueError("use true or false")
    return text.lower() == "true"
