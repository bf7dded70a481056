"""Gives a command the declared options of a Spark job, and passes their values on."""

import inspect
from collections.abc import Callable, Mapping, Sequence
from enum import StrEnum
from functools import wraps
from typing import Annotated, Any

import typer

from forebay.cli.errors import InputError
from forebay.cli.options import DEFAULT_STORE
from forebay.util.spark_options import COMMON_OPTIONS, JOB_OPTIONS, Kind, Option

Command = Callable[..., None]
_TYPES: dict[Kind, type] = {Kind.FLAG: bool, Kind.INTEGER: int, Kind.COUNT: int, Kind.RATE: float}
"""The job parses all other values."""


def runs_job(job: str, common: Sequence[Option] = COMMON_OPTIONS) -> Callable[[Command], Command]:
    """Add a job's options to a command, before its last parameter. The first gets the job's arguments instead."""
    options = {f"job_{each.name}": each for each in (*JOB_OPTIONS[job], *common) if not each.is_job_only}

    def decorate(command: Command) -> Command:
        @wraps(command)
        def run(**values: Any) -> None:
            given = {option: values.pop(name) for name, option in options.items()}
            command([job, *_arguments(given)], **values)

        _, *own, last = (
            each.replace(kind=each.KEYWORD_ONLY) for each in inspect.signature(command).parameters.values()
        )
        parameters = [*own, *(_parameter(name, option) for name, option in options.items()), last]
        run.__signature__ = inspect.Signature(parameters)  # type: ignore[attr-defined]
        run.__annotations__ = {each.name: each.annotation for each in parameters}
        return run

    return decorate


def _parameter(name: str, option: Option) -> inspect.Parameter:
    kind: Any = StrEnum("Choice", option.choices) if option.choices else _TYPES.get(option.kind, str)
    details = typer.Option(
        option.flag,
        *option.aliases,
        metavar=option.metavar or None,
        help=option.help,
        min=1 if kind is int else None,
        envvar="FOREBAY_STORE" if option.is_store else None,
    )
    default: object = False if kind is bool else None
    if option.is_store:
        default = [DEFAULT_STORE] if option.repeated else DEFAULT_STORE
    elif option.required and not option.alternatives:
        default = inspect.Parameter.empty
    annotation: Any = list[kind] if option.repeated else kind
    return inspect.Parameter(
        name, inspect.Parameter.KEYWORD_ONLY, default=default, annotation=Annotated[annotation, details]
    )


def _arguments(values: Mapping[Option, object]) -> list[str]:
    from forebay.hosting.spark_program import format_options

    for option, value in values.items():
        if not option.may_be_empty and "" in (value if isinstance(value, list) else [value]):
            raise InputError(f"{option.flag} is empty", "Specify a value, or omit the option.")
    return format_options({option.flag: value for option, value in values.items()})
