"""Sets of names, each written as a name or as a prefix and `*`. Unlike regular expressions, they can be intersected."""

import re
from collections.abc import Sequence

from forebay.api.v1alpha1.store_grant import ALL as ALL
from forebay.api.v1alpha1.store_grant import covers as covers

_ALTERNATIVE = re.compile(r"\^((?:[-\w]|\\[-.]|\[\.\])*)(\$|\.\*\$?)?", re.ASCII)


def narrowed(expression: str, granted: Sequence[str]) -> str:
    """Return a regular expression for the granted names that `expression` matches. Raises `ValueError`."""
    if not expression or ALL in granted:
        return expression
    common: list[str] = []
    for alternative in expression.split("|"):
        wanted = _parse(alternative)
        found = [wanted] if covers(granted, wanted) else [each for each in granted if covers([wanted], each)]
        if not found and wanted != ALL:
            raise ValueError(f"{alternative!r} matches no granted name; use {describe(granted)}")
        common += found
    return "|".join(map(_format, dict.fromkeys(common)))


def describe(patterns: Sequence[str]) -> str:
    """Return the end of a remedy that starts with "use"."""
    return f"{', '.join(patterns) or 'none'}, or ask the Store's owner for more"


def _parse(alternative: str) -> str:
    if alternative == ".*":
        return ALL
    match = _ALTERNATIVE.fullmatch(alternative)
    if not match:
        remedy = "use .* for all granted names, or ^PREFIX and ^NAME$ joined by |, with [.] for a dot"
        raise ValueError(f"{alternative!r} cannot be compared with the grant; {remedy}")
    return re.sub(r"[][\\]", "", match[1]) + ("" if match[2] == "$" else ALL)


def _format(pattern: str) -> str:
    return "^" + (pattern[:-1] if pattern.endswith(ALL) else f"{pattern}$").replace(".", r"\.")
