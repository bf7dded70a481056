"""Finds the files that a change can affect, besides those that it edits.

The map shows which tests run a function of the product. It cannot show who reads a constant, a field or a fixture, so
changes to those are followed by name, from file to file.
"""

import re
from collections.abc import Iterator, Mapping
from functools import cache

from support.changes.definitions import PRODUCT, Module, module_of

PLUGINS = ("tests/support/plugin.py", "tests/support/suite/", "tests/support/changes/")
LISTS_NAMES = re.compile(r"\.__all__|walk_packages\(")

Files = Mapping[str, str]
"""The text of each Python file, and a digest of each other file, by path."""

parse = cache(Module)


def affected_files(old: Files, new: Files) -> set[str]:
    """Return the files whose tests must run again. A test file counts as its own test."""
    every_file = {*old, *new}
    changed = {path for path in every_file if old.get(path) != new.get(path)}
    code = set(filter(_is_code, changed))
    pages = {path for path in every_file if path.endswith(".md")}
    if changed - code - pages:
        return every_file
    affected = pages if changed & pages else set()  # A test may list the pages.
    try:
        for path in _with_users(code, old, new):
            if path.startswith(PLUGINS):
                return every_file
            affected.add(path)
    except SyntaxError:
        return every_file
    directories = tuple(path.removesuffix("conftest.py") for path in affected if path.endswith("/conftest.py"))
    return affected | {path for path in every_file if path.startswith(directories)}


def _is_code(path: str) -> bool:
    return path.startswith((*PRODUCT, "tests/")) and path.endswith(".py")


def _with_users(changed: set[str], old: Files, new: Files) -> Iterator[str]:
    yield from changed
    sources = {path: text for path, text in new.items() if _is_code(path)}
    modules = set(map(module_of, filter(_is_code, {*old, *new})))
    pending = set()
    for path in changed:
        edited = parse(path, old.get(path, "")).definitions ^ parse(path, new.get(path, "")).definitions
        pending.update(definition.name for definition in edited)
    if any(path.startswith(PRODUCT) for path in changed):
        for path, name in _inspectors(sources):
            yield path
            pending.add(name)
    followed = set()
    while pending:
        followed.add(name := pending.pop())
        owner, _, word = name.rpartition(".")
        for path, text in sources.items():
            # The searches of the text only save parsing it.
            if word in text and (name in modules or owner.rpartition(".")[2] in text or module_of(path) == owner):
                module = parse(path, text)
                if _refers(module.uses, name, is_module=name in modules):
                    yield path
                    users = (each for each in module.definitions if _refers(each.uses, name, is_module=name in modules))
                    pending |= {user.name for user in users} - followed


def _refers(uses: set[str], name: str, *, is_module: bool) -> bool:
    if name in uses or not is_module:
        return name in uses
    file = f"{name.rpartition('.')[2]}.py"
    return any(each == file or each.rpartition(".")[0] == name for each in uses)


def _inspectors(sources: Files) -> Iterator[tuple[str, str]]:
    """Yield the definitions of tests that list the product's names, and so neither run nor mention them."""
    for path, text in sources.items():
        if not path.startswith((*PRODUCT, *PLUGINS)) and LISTS_NAMES.search(text):
            yield from ((path, each.name) for each in parse(path, text).definitions if LISTS_NAMES.search(each.text))
