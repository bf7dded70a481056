"""The documented surface of the installed Forebay, as lines of text: Python names, commands, options and CRD fields."""

import dis
import inspect
import re
from argparse import SUPPRESS, ArgumentParser
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import is_dataclass
from enum import Enum
from functools import cache
from importlib import import_module
from importlib.metadata import distribution
from pathlib import Path
from pkgutil import resolve_name

from typer.main import get_command

from compat.python_reference import Entry, reference_entries

OUTSIDE_THE_REFERENCE = (
    "forebay.client.conduitservice:Slow",
    "forebay.client:Outcome",
    "forebay.testing.plugin:forebay_services",
    "forebay.testing.plugin:forebay_store",
    "forebay_spark.archive:delete_rows",
    "forebay_spark.archive:read_archive",
    "forebay_spark.connector:register",
    "forebay_spark.connector:start_session",
    "forebay_spark.sources.messages:MessagesSource",
    "forebay_spark.sources.outcomes:OutcomesSource",
    "forebay_spark.sources.spill:SpillSource",
)
"""The Python names that only handwritten pages show."""


def documented_python_surface(checkout: Path) -> Iterator[str]:
    """Yield each Python name that the manual of a checkout shows, followed by its documented parameters."""
    entries = list(reference_entries(checkout))
    for entry in entries:
        shown = entry.members_and_parameters
        names = [entry.name, *(f"{entry.name}.{each}" for each in shown & _members(resolve_name(entry.name)))]
        # A class that only a method creates is listed without parameters.
        if inspect.isclass(resolve_name(entry.name)) and entry.text.startswith("(") and shown:
            names.append(f"{entry.name}()")
        for name, *words in map(str.split, python_lines(names)):
            yield " ".join([name, *(word for word in words if _name_in(word) in {*shown, ""})])
    yield from python_lines([*OUTSIDE_THE_REFERENCE, *_types_in_signatures(entries)])


def _name_in(word: str) -> str:
    return word.rpartition(":")[2].strip("*=")


def _types_in_signatures(entries: list[Entry]) -> Iterator[str]:
    """Yield the exported names that a signature mentions, and that have no entry of their own."""
    mentioned = {word for entry in entries for word in re.findall(r"(?:[:=|>] |\[)([A-Z]\w+)", entry.text)}
    listed = {entry.name for entry in entries}
    for module in {name.partition(":")[0] for name in listed}:
        exported = {f"{module}:{name}" for name in mentioned.intersection(import_module(module).__all__)}
        yield from (f"{name}()" if is_dataclass(resolve_name(name)) else name for name in exported - listed)


def python_lines(names: Iterable[str]) -> Iterator[str]:
    """Yield each of these names that exists, followed by its parameters. `CLASS()` is a constructor."""
    for name in names:
        module, _, path = name.removesuffix("()").partition(":")
        outer, _, member = path.partition(".")
        with suppress(ImportError, AttributeError):
            value = resolve_name(f"{module}:{outer}")
            if inspect.isclass(value) and not (member or name.endswith("()")):
                yield name
            elif not member:
                yield f"{name} {_parameters(value)}".strip()
            elif member in _members(value):
                yield f"{name} {_parameters(getattr(value, member, None))}".strip()


def _own_bases(value) -> list[type]:
    return [base for base in getattr(value, "__mro__", ()) if re.match(r"forebay(?!\.pb)", base.__module__)]


def _members(value) -> set[str]:
    """Return the names of a class's methods and fields, and of the attributes that its methods assign."""
    names = set()
    for base in _own_bases(value):
        names |= {*vars(base), *inspect.get_annotations(base), *_assigned_attributes(base)}
    return {name for name in names if not name.startswith("_")}


@cache
def _assigned_attributes(cls: type) -> frozenset[str]:
    functions = map(inspect.unwrap, filter(inspect.isfunction, vars(cls).values()))
    instructions = (each for function in functions for each in dis.get_instructions(function))
    return frozenset(each.argval for each in instructions if each.opname == "STORE_ATTR")


def _parameters(value) -> str:
    """Return words such as `0:address`, `1:body=` and `ttl=`: position if any, name, and `=` if optional."""
    if inspect.isclass(value):
        has_constructor = any({"__init__", "__new__"} & vars(base).keys() for base in _own_bases(value))
        if not has_constructor or issubclass(value, Enum) or getattr(value, "_is_protocol", False):
            return ""
    elif not (inspect.isfunction(value) or inspect.ismethod(value)):
        return ""
    signature = inspect.signature(value)
    parameters = [each for each in signature.parameters.values() if each.name != "self"]
    words = []
    for index, each in enumerate(parameters):
        if each.kind in (each.VAR_POSITIONAL, each.VAR_KEYWORD):
            words.append("*=" if each.kind is each.VAR_POSITIONAL else "**=")
        else:
            position = "" if each.kind is each.KEYWORD_ONLY else f"{index}:"
            words.append(f"{position}{each.name}{'' if each.default is each.empty else '='}")
    return " ".join(words)


def cli_surface() -> Iterator[str]:
    """Yield each visible command, followed by its arguments, options and environment variables."""
    for script in distribution("forebay").entry_points.select(group="console_scripts"):
        yield from _commands(script.name, get_command(script.load()))
    for name, parser in job_parsers().items():
        visible = (each for each in parser._actions if each.help is not SUPPRESS)
        words = (word + "=" * (not each.required) for each in visible for word in each.option_strings)
        yield " ".join([f"forebay_spark/{name}", *words])


def job_parsers() -> dict[str, ArgumentParser]:
    """Return the parser of each Spark job."""
    jobs = import_module("forebay_spark.__main__")
    return jobs.build_parser(jobs.JOBS)._subparsers._group_actions[0].choices


def _commands(name: str, command) -> Iterator[str]:
    words = []
    arguments = [each for each in command.params if each.param_type_name == "argument"]
    for each in command.params:
        if getattr(each, "hidden", False):
            continue
        spellings = [f"{arguments.index(each)}:"] if each in arguments else [*each.opts, *each.secondary_opts]
        words += [word + "=" * (not each.required) for word in spellings]
        words += [f"${each.envvar}="] if each.envvar else []
    yield " ".join([name, *words])
    for word, inner in getattr(command, "commands", {}).items():
        if not inner.hidden:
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
