"""Writes manifests as YAML, and quotes the strings that some parsers would read as another type."""

import re
from collections.abc import Iterable, Mapping
from typing import Any

import yaml

_AMBIGUOUS = re.compile(r"(?i)(?:[yn]|[-+]?(?:0[box][0-9a-f_]+|[0-9_]*+\.?[0-9_]*+(?:e[-+]?[0-9]+)?))$")


class _Dumper(yaml.SafeDumper):
    """A YAML dumper that also quotes strings which kubectl would read as numbers or booleans.

    Examples are `089`, `1e3` and `y`, which PyYAML would write without quotes.
    """


def _represent_text(dumper: _Dumper, text: str) -> yaml.ScalarNode:
    """Write a string that ends in a newline as a YAML literal block (`|`).

    Such a string is the content of a file, and a block keeps its lines easy to edit.
    """
    return dumper.represent_scalar("tag:yaml.org,2002:str", text, "|" if text.endswith("\n") else None)


_Dumper.add_representer(str, _represent_text)
_Dumper.add_implicit_resolver("tag:yaml.org,2002:float", _AMBIGUOUS, None)


def dump_manifests(manifests: Iterable[Mapping[str, Any]]) -> str:
    """Return the manifests as one YAML stream, with their keys in order."""
    return yaml.dump_all(list(manifests), Dumper=_Dumper, sort_keys=False, allow_unicode=True, width=120)
