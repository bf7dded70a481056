"""Matches the names of gRPC methods against the globs of a rule."""

from collections.abc import Collection
from fnmatch import fnmatchcase

LINK = "forebay.router.v1.RouterService/Link"
"""The method that links two Routers. A Router's own pods may call it without an access rule."""
ATTACH = "forebay.router.v1.RouterService/Attach"
ATTACH_TO_SEND = f"{ATTACH}.send"
ATTACH_TO_RECEIVE = f"{ATTACH}.receive"
PARTS = {ATTACH: (ATTACH_TO_SEND, ATTACH_TO_RECEIVE)}
"""The gRPC methods that have several separate permissions, called parts, and the names of those parts.

A role can grant a single part. A glob in an access rule always matches a whole method.
"""
WHOLE = {part: method for method, parts in PARTS.items() for part in parts}


def forms(method: str) -> tuple[str, str, str]:
    """Return the three ways to name a gRPC method: `package.Service/Method`, `Service/Method` and `Method`."""
    service, _, name = method.rpartition("/")
    return method, f"{service.rpartition('.')[2]}/{name}", name


def granted(globs: Collection[str], method: str) -> tuple[str, ...]:
    """Return the permissions that an access rule's globs grant for the gRPC method `package.Service/Method`.

    The result is the method itself if it is fully allowed. Otherwise it lists the allowed parts of the method, such as
    only sending, and may be empty.
    """
    names = forms(method)
    if any(fnmatchcase(name, glob) for glob in globs for name in names):
        return (method,)
    parts = tuple(part for part in PARTS.get(method, ()) if part in globs)
    return (method,) if parts == PARTS.get(method) else parts
