"""Options of the jobs that call a Store."""

from argparse import ArgumentParser, ArgumentTypeError, Namespace
from collections.abc import Callable
from datetime import timedelta
from zoneinfo import ZoneInfo

from forebay.api.message_type import INLINE_PREFIX, MAX_DESCRIPTOR_SET_BYTES, load_message_type
from forebay.api.quantities import format_duration
from forebay.api.table_schema import Column, parse_schema
from forebay_spark.archive.schema_history import BodySchema
from forebay_spark.connector.options import parse_count
from forebay_spark.errors import OptionError
from forebay_spark.runtime.arguments import duration, local_path


def add_store_arguments(parser: ArgumentParser, *, required: bool = True) -> None:
    """Add `--store` and `--tls`."""
    parser.add_argument("--store", required=required, metavar="HOST:PORT", help="gRPC address of the Store")
    parser.add_argument(
        "--tls",
        type=local_path,
        metavar="DIRECTORY",
        help="directory with tls.crt, tls.key and ca.crt, on the driver and on every executor",
    )


def add_schema_arguments(parser: ArgumentParser) -> None:
    """Add the options that `body_schema` reads."""
    parser.add_argument(
        "--schema",
        type=table_columns,
        metavar="COLUMNS",
        help='fields and computed columns, e.g. "watts INT FROM energy.power, kw DOUBLE AS watts / 1000"',
    )
    parser.add_argument(
        "--source-time-zone",
        type=time_zone,
        metavar="ZONE",
        help="zone of the times in bodies that have no offset (default: the table's, or else UTC)",
    )
    parser.add_argument(
        "--descriptor-set",
        type=descriptor_set,
        metavar="FILE",
        help=f"FileDescriptorSet of protobuf bodies, on the driver, or {INLINE_PREFIX}DATA (default: the table's)",
    )
    parser.add_argument("--message", metavar="NAME", help="full name of their message in it, e.g. shop.v1.Order")


def body_schema(options: Namespace) -> BodySchema:
    """Return what the options say about bodies. Raises `OptionError`."""
    if (options.descriptor_set is None) != (options.message is None):
        raise OptionError("--descriptor-set and --message belong together: specify both")
    try:
        message = None if options.message is None else load_message_type(options.descriptor_set, options.message)
    except ValueError as error:
        raise OptionError(f"cannot use --descriptor-set: {error}") from None
    return BodySchema(options.schema or (), options.source_time_zone or "", message)


def descriptor_set(text: str) -> bytes:
    """Return a file's contents, or the data after `INLINE_PREFIX`. Raises `ArgumentTypeError`."""
    if text.startswith(INLINE_PREFIX):
        return text.removeprefix(INLINE_PREFIX).encode(errors="replace")
    try:
        with local_path(text).open("rb") as file:
            return file.read(MAX_DESCRIPTOR_SET_BYTES + 1)
    except OSError as error:
        raise ArgumentTypeError(f"cannot read {text}: {error.strerror}") from None


def time_zone(text: str) -> str:
    """Check the name of a time zone. Raises `ArgumentTypeError`."""
    try:
        return ZoneInfo(text.strip()).key
    except (KeyError, ValueError, OSError):
        raise ArgumentTypeError(f"unknown time zone {text!r}: use an IANA name, e.g. Europe/Berlin") from None


def row_count(text: str) -> int:
    """Parse a positive number of rows. Raises `ArgumentTypeError`."""
    try:
        return parse_count(text)
    except ValueError as error:
        raise ArgumentTypeError(f"invalid number {text!r}: {error}") from None


def table_columns(text: str) -> tuple[Column, ...]:
    """Parse the definitions of typed columns. Raises `ArgumentTypeError`."""
    try:
        return parse_schema(text)
    except ValueError as error:
        raise ArgumentTypeError(str(error)) from None


def duration_between(minimum: timedelta, maximum: timedelta) -> Callable[[str], timedelta]:
    """Return a parser of durations in a range, which raises `ArgumentTypeError`."""

    def parse(text: str) -> timedelta:
        if not minimum <= (value := duration(text)) <= maximum:
            raise ArgumentTypeError(
                f"{text} is out of range: use {format_duration(minimum)} to {format_duration(maximum)}"
            )
        return value

    return parse
