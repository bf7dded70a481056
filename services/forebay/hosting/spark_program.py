"""Builds the command-line arguments of a local Spark job, and extracts the error message of a failed job."""

from collections.abc import Mapping
from importlib.util import find_spec

from forebay.common.command_errors import InputError
from forebay.common.extras import install_hint

PROGRAM = "forebay_spark"


def format_options(options: Mapping[str, object]) -> list[str]:
    """Convert a mapping of options to command-line arguments of the form `OPTION=VALUE`.

    A list value repeats the option for each item. True gives just the option, as a flag. An option whose value is None,
    False or an empty string is omitted.
    """
    # Option and value are one word, because argparse takes a separate value that starts with "-" for an option.
    return [
        option if item is True else f"{option}={item}"
        for option, value in options.items()
        for item in (value if isinstance(value, list) else [value])
        if item is not None and item is not False and item != ""
    ]


def last_error_line(text: str) -> str:
    """Return the last non-empty line of a job's standard error, without its prefix."""
    result = next(
        (line for line in reversed(text.splitlines()) if line.strip()), "the job failed without an error message"
    )
    return result.strip().removeprefix("Error: ").removeprefix("Failed: ")


def check_installed() -> None:
    """Raise `InputError` if Spark is not installed."""
    if find_spec("pyspark") is None:
        raise InputError("Spark is not installed", install_hint("spark"))
