"""The names that the generated Python reference of a checkout shows."""

import re
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

_BLOCK = re.compile(r"^```text\n(.*?)^```", re.MULTILINE | re.DOTALL)
_ENTRY = re.compile(r"^(# )?(?:class |async )?([\w.]+)(.*(?:\n .*)*)", re.MULTILINE)
"""The name of a module after `#`, or that of an object with its indented lines."""
_METHOD = re.compile(r"^    (?:async )?(?:\w+\.)?(\w+)\(", re.MULTILINE)
_ATTRIBUTES = re.compile(r"members: ([\w,\s]+)")
_PARAMETER = re.compile(r"(?:\(|,\s+)\**(\w+)(?:: | = )")


class Entry(NamedTuple):
    """An object of the reference."""

    name: str
    """`MODULE:NAME`"""
    text: str

    @property
    def members_and_parameters(self) -> set[str]:
        attributes = re.findall(r"\w+", " ".join(_ATTRIBUTES.findall(self.text)))
        return {*_METHOD.findall(self.text), *attributes, *_PARAMETER.findall(self.text)}


def reference_entries(checkout: Path) -> Iterator[Entry]:
    for page in sorted((checkout / "docs/reference/python-api").glob("*.md")):
        module = ""
        for is_module, name, text in _ENTRY.findall("".join(_BLOCK.findall(page.read_text()))):
            if is_module:
                module = name
            else:
                yield Entry(f"{module}:{name}", text)
