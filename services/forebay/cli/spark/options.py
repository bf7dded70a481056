"""Turns a Spark job's option definitions into options of a `forebay spark` command.

The values that the user gives become the job's command line.
"""

import inspect
from collections.abc import Callable, Mapping, Sequence
from enum import StrEnum
from functools import wraps
from typing import Annotated, Any

import typer

from forebay.api.jobs.spark_options import COMMON_OPTIONS, JOB_OPTIONS, Kind, Option
from forebay.cli.errors import InputError
from forebay.cli.options import DEFAULT_STORE, local_store
lazy from forebay.hosting.spark_program import format_options

Command = Callable[..., None]
_TYPES: dict[Kind, type] = {Kind.FLAG: bool, Kind.INTEGER: int, Kind.COUNT: int, Kind.RATE: float}
"""The Python types of the option kinds that Typer parses. Other values are passed to the job as text."""


def runs_job(job: str, common: Sequence[Option] = COMMON_OPTIONS) -> Callable[[Command], Command]:
    """Return a decorator that adds a Spark job's options to a command, before the command's last parameter.

    Options that are marked `is_job_only` are left out. The command receives the job's command line as its first
    parameter.
    """
    options = {f"job_{opt.name}": opt for opt in (*JOB_OPTIONS[job], *common) if not opt.is_job_only}

    def decorate(command: Command) -> Command:
        @wraps(command)
        def run(**values: Any) -> None:
            given = {option: values.pop(name) for name, option in options.items()}
            command([job, *_arguments(given)], **values)

        _, *own, last = (
            param.replace(kind=param.KEYWORD_ONLY) for param in inspect.signature(command).parameters.values()
        )
        parameters = [*own, *(_parameter(name, option) for name, option in options.items()), last]
        run.__signature__ = inspect.Signature(parameters)  # type: ignore[attr-defined]
        run.__annotations__ = {param.name: param.annotation for param in parameters}
        return run

    return decorate


def _parameter(name: str, option: Option) -> inspect.Parameter:
    kind: Any = StrEnum("Choice", option.choices) if option.choices else _TYPES.get(option.kind, str)
    details = typer.Option(
        option.flag,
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
    for option, value in values.items():
        if not option.may_be_empty and "" in (value if isinstance(value, list) else [value]):
            raise InputError(f"{option.flag} is empty", "Specify a value, or omit the option.")
    return format_options(
        {option.flag: _local(value) if option.is_store else value for option, value in values.items()}
    )


def _local(stores: object) -> object:
    """Apply `local_store` to the address in each value of a Store option, which may begin with `NAME=`."""
    if isinstance(stores, list):
        return [_local(store) for store in stores]
    name, separator, address = str(stores).rpartition("=")
    return f"{name}{separator}{local_store(address)}" if stores else stores
