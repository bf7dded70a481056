"""Reads the files that list the authentication keys of a ConduitNode's devices.

Each line is `NAME:KEY`. Warnings never quote a line, because the keys are secret.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

from forebay.api.v1alpha1.conduitnode import DEVICE_NAME, ConduitNodeSpec, DeviceRule
from forebay.api.v1alpha1.metadata import SecretReference
from forebay.api.violations import Violation
from forebay.common.plurals import Count

MAX_KEYS_PER_DEVICE = 2
"""Maximum number of keys per device: the old and the new one, during a rotation."""
MAX_DEVICES = 16_384
"""Maximum number of device keys that are read from one key file."""
MAX_NAMED_LINES = 20
"""Maximum number of line numbers that a warning shows for one problem."""
DEVICE_KEY = re.compile("[!-~]{16,64}")
_SHARED_KEY = "its key is in spec.authentication.keys, which have all rights; replace both"
_LINE_END = re.compile("\r\n|\r|\n")
_BYTE_ORDER_MARK = "\ufeff"
_NAME = re.compile(DEVICE_NAME)


class KeyLine(NamedTuple):
    """A parsed `NAME:KEY` line of a device key file, with its line number."""

    number: int
    name: str
    key: str


@dataclass
class DeviceKeys:
    """The keys that a node accepts from its devices."""

    rules: dict[tuple[str, str], list[DeviceRule]] = field(default_factory=dict, repr=False)
    """Maps each (device name, key) to the device rules whose key files contain it."""
    warnings: list[Violation] = field(default_factory=list)


def parse_key_file(text: str) -> tuple[list[KeyLine], list[tuple[int, str]]]:
    """Parse a device key file, and return its valid lines and a (line number, problem) pair for each invalid one.

    Blank lines, and comment lines that begin with `#`, are skipped.
    """
    lines: list[KeyLine] = []
    problems: list[tuple[int, str]] = []
    for number, line in enumerate(_LINE_END.split(text), 1):
        name, separator, key = _stripped(line).partition(":")
        if name.startswith("#") or not (name or separator):
            continue
        if "\0" in line:
            problems.append((number, "it is not UTF-8 text; save the list as UTF-8"))
        elif not separator:
            problems.append((number, "it has no colon; write NAME:KEY"))
        elif not _NAME.fullmatch(name):
            problems.append((number, "its name is invalid; use 1 to 16 letters, digits, '_' and '-'"))
        elif not DEVICE_KEY.fullmatch(key):
            problems.append((number, "its key is invalid; use 16 to 64 ASCII characters without spaces"))
        elif len(lines) >= MAX_DEVICES:
            problems.append((number, f"a file holds at most {MAX_DEVICES:,} keys; use another ConduitNode"))
        else:
            lines.append(KeyLine(number, name, key))
    return lines, problems


def _stripped(text: str) -> str:
    return text.removeprefix(_BYTE_ORDER_MARK).strip()


def common_keys(previous: str, stated: str) -> str:
    """Return the new key file, `stated`, without the devices that the `previous` key file does not have."""
    names = {line.name for line in parse_key_file(previous)[0]}
    lines = parse_key_file(stated)[0]
    if all(line.name in names for line in lines):
        return stated
    return "".join(f"{line.name}:{line.key}\n" for line in lines if line.name in names)


def read_device_keys(spec: ConduitNodeSpec, read: Callable[[SecretReference], str | None]) -> DeviceKeys:
    """Read the key files of a ConduitNode's device rules, and return the valid keys with any warnings.

    `read` returns the value of a Secret key, or None if it is missing. A missing value admits no device.
    """
    found = DeviceKeys()
    if spec.authentication is None:
        return found
    shared = {_stripped(read(key.key_from.secret_ref) or "") for key in spec.authentication.keys}
    owners: dict[str, str] = {}
    counts: Counter[str] = Counter()
    for position, rule in enumerate(spec.authentication.devices or ()):
        lines, problems = parse_key_file((read(rule.keys_from.secret_ref) or "") if rule.keys_from else "")
        for number, name, key in lines:
            if key in shared:
                problems.append((number, _SHARED_KEY))
            elif owners.setdefault(key, name) != name:
                problems.append((number, "its key is also that of an earlier device; give each device its own"))
            elif (name, key) in found.rules:
                found.rules[name, key].append(rule)
            elif counts[name] >= MAX_KEYS_PER_DEVICE:
                problems.append((number, f"its device already has {MAX_KEYS_PER_DEVICE} keys; remove an old one"))
            else:
                counts[name] += 1
                found.rules[name, key] = [rule]
        found.warnings += _ignored_lines(position, problems)
    found.warnings += _too_many(spec, len(counts))
    return found


def _ignored_lines(position: int, problems: list[tuple[int, str]]) -> Iterator[Violation]:
    """Yield one warning for each kind of problem in a key file, with the numbers of the affected lines.

    The warning about a shared key comes first, because some commands show only the first few warnings.
    """
    lines: defaultdict[str, list[str]] = defaultdict(list)
    for number, problem in sorted(problems):
        lines[problem].append(str(number))
    path = ("spec", "authentication", "devices", position, "keysFrom")
    for problem in sorted(lines, key=lambda problem: problem != _SHARED_KEY):
        numbers = ", ".join(lines[problem][:MAX_NAMED_LINES])
        if lines[problem][MAX_NAMED_LINES:]:
            numbers += f" and {len(lines[problem]) - MAX_NAMED_LINES:,} more"
        subject = f"line {numbers} is" if len(lines[problem]) == 1 else f"lines {numbers} are"
        yield Violation(path, f"{subject} ignored: {problem}")


def _too_many(spec: ConduitNodeSpec, devices: int) -> Iterator[Violation]:
    needed = devices + spec.replicas - 1 + len(spec.peers)
    if devices and needed > spec.limits.peers:
        problem = f"is {spec.limits.peers}, but the node lists {Count(devices, 'device')}, so some would be refused"
        yield Violation(("spec", "limits", "peers"), f"{problem}; set it to at least {needed}, and raise spec.memory")
