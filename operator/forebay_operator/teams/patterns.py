"""Name patterns that say which queues and exchanges another namespace may use in a Store.

A pattern is an exact name, or a prefix followed by `*`. Unlike regular expressions, such patterns are easy to
intersect.
"""

import re
from collections.abc import Sequence

from forebay.api.v1alpha1.store_grant import ALL as ALL
from forebay.api.v1alpha1.store_grant import covers as covers

_ALTERNATIVE = re.compile(r"\^((?:[-\w]|\\[-.]|\[\.\])*)(\$|\.\*\$?)?", re.ASCII)


def narrowed(expression: str, granted: Sequence[str]) -> str:
    """Restrict a user's permission to the name patterns that are `granted` to its namespace.

    `expression` is the permission's regular expression. The result is a regular expression for the names that both
    allow. Raises `ValueError`.
    """
    if not expression or ALL in granted:
        return expression
    common: list[str] = []
    for alternative in expression.split("|"):
        wanted = _parse(alternative)
        found = [wanted] if covers(granted, wanted) else [name for name in granted if covers([wanted], name)]
        if not found and wanted != ALL:
            raise ValueError(f"{alternative!r} matches no granted name; use {describe(granted)}")
        common += found
    return "|".join(map(_format, dict.fromkeys(common)))


def describe(patterns: Sequence[str]) -> str:
    """Return the end of an error message about a name that a namespace may not use in a Store.

    It lists the allowed name patterns, and suggests asking the Store's owner for more.
    """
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
