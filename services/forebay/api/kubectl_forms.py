"""Accepts manifest values that are invalid as plain YAML, but that Kubernetes would accept.

For example, Helm writes an unset value as null and a million as `1e+06`, and kubectl takes `y` for true. A value is
reinterpreted only if it is invalid as written, because `1e3` and `y` are also valid names.
"""

import re
from functools import reduce
from operator import getitem
from typing import Any

from pydantic import ValidationError

from forebay.api.files.document import Document
from forebay.api.v1alpha1 import KINDS
from forebay.api.violations import Path, unknown_fields, violations

_NUMBER = re.compile(r"[-+]?(?:[0-9]{1,30}(?:\.[0-9]{0,30})?|\.[0-9]{1,30})(?:[eE][-+]?[0-9]{1,2})?")
_OCTAL = re.compile(r"[-+]?0o[0-7]{1,30}")
_BOOLEANS = {"y": True, "Y": True, "n": False, "N": False}
_STRING_MAPS = (("labels",), ("annotations",), ("nodeSelector",), ("sparkConf",), ("headers",))
_NAMESPACE = ("metadata", "namespace")


def adopt_kubectl_forms(document: Document) -> None:
    """Convert a manifest's invalid values, in place, to what Kubernetes would make of them.

    For example, `1e+06` becomes a number, and a null field is removed.
    """
    if not isinstance(document.value, dict) or str(document.value.get("kind")) not in KINDS:
        return
    readings = {path: _other_reading(text) for path, text in document.unquoted.items()}
    readings = {path: value for path, value in readings.items() if value is not None}
    unset = _unset_fields(document.value)
    if not (readings or unset):
        return
    invalid = _invalid_fields(document.value)
    for path in invalid & readings.keys():
        _parent(document.value, path)[path[-1]] = readings[path]
    for path in unset:
        # A map of strings is reported as a whole.
        if path in invalid or (path[:-1] in invalid and path[-2:-1] in _STRING_MAPS):
            del _parent(document.value, path)[path[-1]]


def _other_reading(text: str) -> bool | int | float | None:
    if _OCTAL.fullmatch(text):
        return int(text, 8)
    if _NUMBER.fullmatch(text):
        number = float(text)
        return int(number) if number.is_integer() else number
    return _BOOLEANS.get(text)


def _unset_fields(value: object, path: Path = ()) -> list[Path]:
    if value is None or (path == _NAMESPACE and value == ""):
        return [path] if isinstance(path[-1], str) else []
    children = value.items() if isinstance(value, dict) else enumerate(value) if isinstance(value, list) else ()
    return [field for key, child in children for field in _unset_fields(child, (*path, key))]


def _invalid_fields(manifest: dict[str, Any]) -> set[Path]:
    """Return the paths of a manifest's fields that have invalid values.

    Unknown fields are left out, because a mistyped field name remains an error whatever its value is.
    """
    model = KINDS[manifest["kind"]]
    try:
        model.model_validate(manifest, by_name=False)
    except ValidationError as error:
        return {violation.path for violation in violations(error, model)} - set(unknown_fields(error))
    return set()


def _parent(value: Any, path: Path) -> Any:
    return reduce(getitem, path[:-1], value)
