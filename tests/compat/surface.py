"""The public surface of the installed Forebay, as lines of text: Python names, commands, options and CRD fields."""

import dataclasses
import inspect
import re
from argparse import ArgumentParser
from collections.abc import Iterator
from enum import Enum
from importlib import import_module
from importlib.metadata import distribution
from pkgutil import resolve_name

from pydantic import BaseModel
from typer.main import get_command

PACKAGES = (
    "forebay.api",
    "forebay.api.v1alpha1",
    "forebay.client",
    "forebay.client.bridge",
    "forebay.client.conduit",
    "forebay.client.conduitservice",
    "forebay.client.router",
    "forebay.client.sync",
    "forebay.msgstore",
    "forebay.outfeed",
    "forebay.runtime",
    "forebay.spill",
    "forebay.store.backing",
    "forebay.testing",
    "forebay_spark.archive",
    "forebay_spark.connector",
)
"""The packages whose `__all__` is checked against the releases."""
RESOURCE_MODELS = "forebay.api.v1alpha1"
UNDOCUMENTED = (
    "forebay.api",
    RESOURCE_MODELS,
    "forebay.msgstore",
    "forebay.outfeed",
    "forebay.runtime",
    "forebay.spill",
    "forebay.store.backing",
)
"""The packages that the manual does not document. Their names up to 0.10.0 must keep working, but no more are added."""
NAMES = (
    "forebay.cli.kubectl.main:app",
    "forebay.cli.main:app",
    "forebay.conduit.core.errors:NotAgreedError",
    "forebay.conduit.core.errors:SampleTooLargeError",
    "forebay.store.backing.variable:open_variable",
    "forebay.testing.plugin:forebay_store",
    "forebay_operator.main:app",
    "forebay_spark.sources.messages:MessagesSource",
    "forebay_spark.sources.outcomes:OutcomesSource",
)
INTERNAL = re.compile(r"\.\s+Internal[.:;]")
"""The mark in the docstring of a member that programs must not use."""


def public_objects(*, internal: bool = True) -> Iterator[tuple[str, object]]:
    """Yield each public name with its value. Without `internal`, omit the members that are marked as internal."""
    exported = [f"{each}:{name}" for each in PACKAGES for name in import_module(each).__all__]
    for name in (*exported, *NAMES):
        value = resolve_name(name)
        yield name, value
        if inspect.isclass(value) and is_ours(value):
            for member in _members(value):
                inner = getattr(value, member, None)
                if internal or not is_internal(inner):
                    yield f"{name}.{member}", inner


def is_internal(member) -> bool:
    """Return whether the docstring of a member marks it as internal."""
    return bool(INTERNAL.search(f". {member.__doc__}"))


def python_surface(*, internal: bool = True) -> Iterator[str]:
    """Yield each public name, followed by its parameters if it has any.

    A release is recorded without `internal`. It is checked with it, because releases before 0.6.0 pin such members.
    """
    for name, value in public_objects(internal=internal):
        yield f"{name} {_parameters(value)}".strip()


def package_of(line: str) -> str:
    """Return the package of a line or record entry that begins with a Python name."""
    return line.partition(":")[0]


def documented_python_surface() -> Iterator[str]:
    """Yield the lines that a new release records: no internal members, and nothing from undocumented packages."""
    return (line for line in python_surface(internal=False) if package_of(line) not in UNDOCUMENTED)


def is_ours(value) -> bool:
    module = value.__module__ or ""
    return module.startswith("forebay") and not module.startswith("forebay.pb")


def _members(cls) -> set[str]:
    names = {name for base in cls.__mro__ if is_ours(base) for name in vars(base)}
    if dataclasses.is_dataclass(cls):
        names |= {field.name for field in dataclasses.fields(cls)}
    if issubclass(cls, BaseModel):
        names |= set(cls.model_fields)
    if issubclass(cls, Enum):
        names |= set(cls.__members__)
    return {name for name in names if not name.startswith(("_", "model_"))}


def _parameters(value) -> str:
    """Return words such as `0:address`, `1:body=` and `ttl=`: position if any, name, and `=` if optional."""
    if inspect.isclass(value):
        constructors = {"__init__", "__new__"}
        own = any(is_ours(base) and constructors & vars(base).keys() for base in value.__mro__)
        if not own or issubclass(value, Enum) or getattr(value, "_is_protocol", False):
            return ""
    elif not (inspect.isfunction(value) or inspect.ismethod(value)):
        return ""
    parameters = [each for each in inspect.signature(value).parameters.values() if each.name != "self"]
    former_names = getattr(value.__init__ if inspect.isclass(value) else value, "former_names", {})
    formerly = {current: former for former, current in former_names.items()}
    words = []
    for index, each in enumerate(parameters):
        if each.kind in (each.VAR_POSITIONAL, each.VAR_KEYWORD):
            words.append("*=" if each.kind is each.VAR_POSITIONAL else "**=")
        else:
            position = "" if each.kind is each.KEYWORD_ONLY else f"{index}:"
            name = formerly.get(each.name, each.name)
            words.append(f"{position}{name}{'' if each.default is each.empty else '='}")
            words += [f"{position}{each.name}="] * (name != each.name)
    return " ".join(words)


def cli_surface() -> Iterator[str]:
    """Yield each command, followed by its arguments, options and environment variables."""
    for script in distribution("forebay").entry_points.select(group="console_scripts"):
        yield from _commands(script.name, get_command(script.load()))
    for name, parser in job_parsers().items():
        words = (word + "=" * (not each.required) for each in parser._actions for word in each.option_strings)
        yield " ".join([f"forebay_spark/{name}", *words])


def job_parsers() -> dict[str, ArgumentParser]:
    """Return the parser of each Spark job."""
    jobs = import_module("forebay_spark.__main__")
    return jobs.build_parser(jobs.JOBS)._subparsers._group_actions[0].choices


def _commands(name: str, command) -> Iterator[str]:
    words = []
    arguments = [each for each in command.params if each.param_type_name == "argument"]
    for each in command.params:
        spellings = [f"{arguments.index(each)}:"] if each in arguments else [*each.opts, *each.secondary_opts]
        words += [word + "=" * (not each.required) for word in spellings]
        words += [f"${each.envvar}="] if each.envvar else []
    yield " ".join([name, *words])
    for word, inner in getattr(command, "commands", {}).items():
        yield from _commands(f"{name}/{word}", inner)


def crd_surface(definitions: list[dict]) -> Iterator[str]:
    """Yield each object of the schemas followed by its fields, and each enumeration followed by its values."""
    for definition in definitions:
        for version in definition["spec"]["versions"]:
            name = f"{version['name']}/{definition['spec']['names']['kind']}"
            yield from _fields(name, version["schema"]["openAPIV3Schema"])


def _fields(name: str, schema: dict) -> Iterator[str]:
    schema = schema.get("items", schema)
    fields = schema.get("properties", {})
    if words := [*fields, *map(str, schema.get("enum", ()))]:
        yield " ".join([name, *(word + "=" * (word not in schema.get("required", ())) for word in words)])
    for field, inner in fields.items():
        yield from _fields(f"{name}.{field}", inner)


def breaks(released: list[str], current: list[str]) -> list[str]:
    """Return what keeps a caller of the released surface from working with the current one."""
    now = {name: set(words) for name, *words in map(str.split, current)}
    found = []
    for name, *words in map(str.split, released):
        if name not in now:
            found.append(f"{name} is missing")
            continue
        found += [f"{name} lacks {word}" for word in words if not {word, f"{word}="} & now[name]]
        found += [f"{name} requires {word}" for word in sorted(now[name] - set(words)) if not word.endswith("=")]
    return found
