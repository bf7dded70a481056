"""Matches the names of gRPC methods against the globs of a rule."""

from collections.abc import Iterable
from fnmatch import fnmatchcase


def forms(method: str) -> tuple[str, str, str]:
    """Return a method's full name, `Service/Method` and `Method`."""
    service, _, name = method.rpartition("/")
    return method, f"{service.rpartition('.')[2]}/{name}", name


def matches_method(globs: Iterable[str], method: str) -> bool:
    """Return whether one of the globs matches a method, given as `package.Service/Method`, in one of its forms."""
    names = forms(method)
    return any(fnmatchcase(name, glob) for glob in globs for name in names)
