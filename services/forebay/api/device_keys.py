"""Reads the key files of a ConduitNode's devices, whose lines are `NAME:KEY`. No message quotes a line."""

import re
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

from forebay.api.v1alpha1.conduitnode import DEVICE_NAME, ConduitNodeSpec, DeviceRule
from forebay.api.v1alpha1.metadata import SecretReference
from forebay.api.violations import Violation
from forebay.util.plurals import Count

MAX_KEYS_PER_DEVICE = 2
"""The old and the new one, during a rotation."""
MAX_DEVICES = 16_384
"""Lines that are read from one file."""
_BYTE_ORDER_MARK = "\ufeff"
_NAME = re.compile(DEVICE_NAME)
_KEY = re.compile("[!-~]{16,64}")


class KeyLine(NamedTuple):
    """A valid line."""

    number: int
    name: str
    key: str


@dataclass
class DeviceKeys:
    """The keys that a node accepts from its devices."""

    rules: dict[tuple[str, str], list[DeviceRule]] = field(default_factory=dict, repr=False)
    """The rules that list each pair of name and key."""
    warnings: list[Violation] = field(default_factory=list)


def parse_key_file(text: str) -> tuple[list[KeyLine], list[tuple[int, str]]]:
    """Return the valid lines, and the number and the problem of each other one. `#` begins a comment line."""
    lines: list[KeyLine] = []
    problems: list[tuple[int, str]] = []
    for number, line in enumerate(text.split("\n"), 1):
        name, separator, key = line.removeprefix(_BYTE_ORDER_MARK).strip().partition(":")
        if name.startswith("#") or not (name or separator):
            continue
        if not separator:
            problems.append((number, "it has no colon; write NAME:KEY"))
        elif not _NAME.fullmatch(name):
            problems.append((number, "its name is invalid; use 1 to 16 letters, digits, '_' and '-'"))
        elif not _KEY.fullmatch(key):
            problems.append((number, "its key is invalid; use 16 to 64 ASCII characters without spaces"))
        elif len(lines) >= MAX_DEVICES:
            problems.append((number, f"a file holds at most {MAX_DEVICES:,} keys; use another ConduitNode"))
        else:
            lines.append(KeyLine(number, name, key))
    return lines, problems


def common_keys(previous: str, stated: str) -> str:
    """Return a key file with the stated keys of the devices that both files name."""
    names = {each.name for each in parse_key_file(previous)[0]}
    lines = parse_key_file(stated)[0]
    if all(each.name in names for each in lines):
        return stated
    return "".join(f"{each.name}:{each.key}\n" for each in lines if each.name in names)


def read_device_keys(spec: ConduitNodeSpec, read: Callable[[SecretReference], str | None]) -> DeviceKeys:
    """Return the usable keys of all rules. `read` returns None for a missing value, which admits no device."""
    found = DeviceKeys()
    if spec.authentication is None:
        return found
    shared = {(read(each.key_from.secret_ref) or "").strip() for each in spec.authentication.keys}
    owners: dict[str, str] = {}
    counts: Counter[str] = Counter()
    for position, rule in enumerate(spec.authentication.devices or ()):
        lines, problems = parse_key_file((read(rule.keys_from.secret_ref) or "") if rule.keys_from else "")
        for number, name, key in lines:
            if key in shared:
                problems.append((number, "its key is in spec.authentication.keys, which have all rights; replace both"))
            elif owners.setdefault(key, name) != name:
                problems.append((number, f"its key is also that of {owners[key]}; give each device its own"))
            elif (name, key) in found.rules:
                found.rules[name, key].append(rule)
            elif counts[name] >= MAX_KEYS_PER_DEVICE:
                problems.append((number, f"{name} already has {MAX_KEYS_PER_DEVICE} keys; remove an old one"))
            else:
                counts[name] += 1
                found.rules[name, key] = [rule]
        found.warnings += _ignored_lines(position, problems)
    found.warnings += _too_many(spec, len(counts))
    return found


def _ignored_lines(position: int, problems: list[tuple[int, str]]) -> Iterator[Violation]:
    if problems:
        number, problem = min(problems)
        subject = Count(len(problems), "line is", "lines are")
        path = ("spec", "authentication", "devices", position, "keysFrom")
        yield Violation(path, f"{subject} ignored, such as line {number}: {problem}")


def _too_many(spec: ConduitNodeSpec, devices: int) -> Iterator[Violation]:
    needed = devices + spec.replicas - 1 + len(spec.peers)
    if devices and needed > spec.limits.peers:
        problem = f"is {spec.limits.peers}, but the node lists {Count(devices, 'device')}, so some would be refused"
        yield Violation(("spec", "limits", "peers"), f"{problem}; set it to at least {needed}, and raise spec.memory")
