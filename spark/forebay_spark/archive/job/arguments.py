"""Parses the archive job's options that define how message bodies become table columns."""

from argparse import ArgumentTypeError, Namespace
from zoneinfo import ZoneInfo

from forebay.api.jobs.message_type import MAX_DESCRIPTOR_SET_BYTES, load_message_type
from forebay.api.jobs.spark_options import INLINE_PREFIX
from forebay.api.jobs.table_schema import MAX_MESSAGE_DEPTH, MIN_MESSAGE_DEPTH, Column, parse_schema
from forebay_spark.archive.schemas.history import BodySchema
from forebay_spark.connector.options import parse_count
from forebay_spark.errors import OptionError
from forebay_spark.runtime.arguments import local_path


def body_schema(options: Namespace) -> BodySchema:
    """Return the schema of message bodies that the options specify. Raises `OptionError`."""
    if (options.descriptor_set is None) != (options.message is None):
        raise OptionError("--descriptor-set and --message belong together: specify both")
    try:
        message = None if options.message is None else load_message_type(options.descriptor_set, options.message)
    except ValueError as error:
        raise OptionError(f"cannot use --descriptor-set: {error}") from None
    return BodySchema(options.schema or (), options.source_time_zone or "", message, _message_depth(options))


def _message_depth(options: Namespace) -> int:
    depth: int | None = options.message_depth
    if depth is None:
        return MAX_MESSAGE_DEPTH
    if not MIN_MESSAGE_DEPTH <= depth <= MAX_MESSAGE_DEPTH:
        raise OptionError(f"--message-depth is {depth}: use {MIN_MESSAGE_DEPTH} to {MAX_MESSAGE_DEPTH}")
    if options.message is None:
        raise OptionError("--message-depth applies to protobuf bodies: add --descriptor-set and --message")
    return depth


def descriptor_set(text: str) -> bytes:
    """Load the protobuf descriptor set that a command-line option specifies.

    The option is a file path, or `base64:` followed by the data. Inline data is returned still encoded. Raises
    `ArgumentTypeError`.
    """
    if text.startswith(INLINE_PREFIX):
        return text.removeprefix(INLINE_PREFIX).encode(errors="replace")
    try:
        with local_path(text).open("rb") as file:
            return file.read(MAX_DESCRIPTOR_SET_BYTES + 1)
    except OSError as error:
        raise ArgumentTypeError(f"cannot read {text}: {error.strerror}") from None


def time_zone(text: str) -> str:
    """Validate a command-line option as an IANA time zone name, and return it. Raises `ArgumentTypeError`."""
    try:
        return ZoneInfo(text.strip()).key
    except KeyError, ValueError, OSError:
        raise ArgumentTypeError(f"unknown time zone {text!r}: use an IANA name, e.g. Europe/Berlin") from None


def row_count(text: str) -> int:
    """Parse a positive number of rows. Raises `ArgumentTypeError`."""
    try:
        return parse_count(text)
    except ValueError as error:
        raise ArgumentTypeError(f"invalid number {text!r}: {error}") from None


def table_columns(text: str) -> tuple[Column, ...]:
    """Parse a command-line option that defines the table columns to derive from message bodies.

    Raises `ArgumentTypeError`.
    """
    try:
        return parse_schema(text)
    except ValueError as error:
        raise ArgumentTypeError(str(error)) from None
