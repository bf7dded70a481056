"""Install commands for the optional dependencies."""

import re
import shlex
import sys
from importlib.metadata import PackageNotFoundError, requires
from importlib.util import find_spec


def install_command(extra: str) -> str:
    """Return the shell command that adds an extra to this environment.

    It names the extra's packages and not `forebay[extra]`, because Forebay is not on PyPI.
    """
    declared = (requirement.partition(";") for requirement in _requirements())
    packages = [package.strip() for package, _, marker in declared if re.search(f"extra == .{extra}.$", marker)]
    if find_spec("pip"):
        return shlex.join([sys.executable, "-m", "pip", "install", *packages])
    return shlex.join(["uv", "pip", "install", "--python", sys.executable, *packages])


def _requirements() -> list[str]:
    try:
        return requires("forebay") or []
    except PackageNotFoundError:  # Spark's executors
        return requires("forebay-spark") or []


def install_hint(extra: str) -> str:
    """Return a message that tells the user how to install a missing extra (optional dependencies).

    It ends with the shell command, so that the command is easy to copy.
    """
    return f"Install the {extra} extra: {install_command(extra)}"
