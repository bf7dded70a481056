"""The location of a service's spilled entries, and the command-line options that specify it."""

from argparse import ArgumentParser, Namespace
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from forebay.spill.compaction import Compactor
from forebay.spill.redis.address import with_options
from forebay_spark.errors import OptionError


@dataclass(frozen=True)
class SpillLocation:
    """Identifies a Redis server, and the Forebay service whose backlogs are spilled there.

    It is picklable, so that each executor can open its own connection.
    """

    service: str
    """The kind of service, such as `outfeed`."""
    uid: str
    """The UID of the service's resource."""
    url: str = field(default="", repr=False)
    """The Redis URL. Use `url_file` if it contains a password."""
    url_file: str = ""
    """Path of a file that contains the URL. It must exist on every machine and is read on each connect."""
    url_options: str = field(default="", repr=False)
    """A query string to add to the URL. Files that it names must exist on every machine."""

    def __post_init__(self) -> None:
        if bool(self.url) is bool(self.url_file):
            raise OptionError("url, urlFile: specify the Redis URL with exactly one of these options")
        for name in ("service", "uid"):
            if not getattr(self, name):
                raise OptionError(f"{name} is missing: specify the service that owns the entries")

    @classmethod
    def of(cls, options: Mapping[str, str]) -> SpillLocation:
        """Build a location from data source options. Raises `OptionError`."""
        given = (options.get(name, "") for name in ("service", "uid", "url", "urlFile", "urlOptions"))
        return cls(*given)

    def options(self) -> dict[str, str]:
        """Return the equivalent data source options."""
        named = {
            "service": self.service,
            "uid": self.uid,
            "url": self.url,
            "urlFile": self.url_file,
            "urlOptions": self.url_options,
        }
        return {name: value for name, value in named.items() if value}

    def connect(self) -> Compactor:
        """Connect to Redis. Raises `SpillError`, or `OSError` if the URL file cannot be read."""
        url = with_options(self.url or Path(self.url_file).read_text(), self.url_options)
        return Compactor.connect(url, self.service, self.uid)


def add_location_arguments(parser: ArgumentParser) -> None:
    """Add the options that select services on one Redis deployment."""
    parser.add_argument("--service", action="append", help="kind of service, once for each --uid (default: outfeed)")
    parser.add_argument("--uid", action="append", required=True, help="UID of the service's resource; may be repeated")
    parser.add_argument("--url", default="", help="Redis URL; use --url-file if it contains a password")
    parser.add_argument("--url-file", default="", metavar="FILE", help="file with the Redis URL, on every machine")
    parser.add_argument("--url-options", default="", metavar="QUERY", help="query string to add to the URL")


def parse_locations(options: Namespace) -> list[SpillLocation]:
    """Return the locations that the parsed options specify. Raises `OptionError`."""
    services = options.service or ["outfeed"] * len(options.uid)
    if len(services) != len(options.uid):
        raise OptionError("service: specify one for each uid, in the same order, or omit it")
    pairs = zip(services, options.uid, strict=True)
    return [SpillLocation(service, uid, options.url, options.url_file, options.url_options) for service, uid in pairs]
