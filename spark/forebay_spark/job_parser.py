"""Adds a Spark job's command-line options, as defined in `forebay.api.jobs.spark_options`, to its argument parser."""

from argparse import ArgumentParser
from collections.abc import Callable, Iterable
from pkgutil import resolve_name
from typing import Any

from forebay.api.jobs.spark_options import Kind, Option
from forebay_spark.runtime import arguments

_PARSERS: dict[Kind, Callable[[str], object] | str] = {
    Kind.TEXT: str,
    Kind.INTEGER: int,
    Kind.SIZE: arguments.size,
    Kind.DURATION: arguments.duration,
    Kind.MOMENT: arguments.moment,
    Kind.PATH: arguments.local_path,
    Kind.LOCATION: arguments.location,
    Kind.PROPERTY: arguments.spark_property,
    # These are imported only by the jobs that need them.
    Kind.COUNT: "forebay_spark.archive.job.arguments:row_count",
    Kind.TIME_ZONE: "forebay_spark.archive.job.arguments:time_zone",
    Kind.COLUMNS: "forebay_spark.archive.job.arguments:table_columns",
    Kind.DESCRIPTOR_SET: "forebay_spark.archive.job.arguments:descriptor_set",
    Kind.STATUS_ADDRESS: "forebay_spark.archive.job.reporting:destination",
    Kind.DAY: "forebay_spark.jobs.backfill:day",
    Kind.RATE: "forebay_spark.jobs.replay:rate",
}


def add_options(parser: ArgumentParser, options: Iterable[Option]) -> None:
    """Add options to a parser."""
    groups = {}
    for option in options:
        if option.alternatives and option.alternatives not in groups:
            groups[option.alternatives] = parser.add_mutually_exclusive_group(required=option.required)
        owner = groups[option.alternatives] if option.alternatives else parser
        owner.add_argument(option.flag, dest=option.name, help=option.help, **_settings(option))


def _settings(option: Option) -> dict[str, Any]:
    if option.kind is Kind.FLAG:
        return {"action": "store_true"}
    parse = arguments.duration_between(*option.limits) if option.limits else _PARSERS[option.kind]
    return {
        "type": resolve_name(parse) if isinstance(parse, str) else parse,
        "metavar": option.metavar or None,
        "choices": option.choices or None,
        "required": option.required and not option.alternatives,
        "action": "append" if option.repeated else "store",
        "default": [] if option.repeated else option.default or None,
    }
