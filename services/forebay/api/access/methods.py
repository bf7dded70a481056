"""Matches the names of gRPC methods against the globs of a rule."""

from collections.abc import Collection
from fnmatch import fnmatchcase

ATTACH = "forebay.router.v1.RouterService/Attach"
ATTACH_TO_SEND = f"{ATTACH}.send"
ATTACH_TO_RECEIVE = f"{ATTACH}.receive"
PARTS = {ATTACH: (ATTACH_TO_SEND, ATTACH_TO_RECEIVE)}
"""The methods of which a role grants only a part. Globs match whole methods, never parts."""
WHOLE = {part: method for method, parts in PARTS.items() for part in parts}


def forms(method: str) -> tuple[str, str, str]:
    """Return a method's full name, `Service/Method` and `Method`."""
    service, _, name = method.rpartition("/")
    return method, f"{service.rpartition('.')[2]}/{name}", name


def granted(globs: Collection[str], method: str) -> tuple[str, ...]:
    """Return what the globs allow of `package.Service/Method`: the method itself, some of its parts, or nothing."""
    names = forms(method)
    if any(fnmatchcase(name, glob) for glob in globs for name in names):
        return (method,)
    parts = tuple(part for part in PARTS.get(method, ()) if part in globs)
    return (method,) if parts == PARTS.get(method) else parts
