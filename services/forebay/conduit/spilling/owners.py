"""Names of the Redis queues of publishers. A name encodes the options that a restarted node needs to replay it."""

from __future__ import annotations

import secrets
from dataclasses import dataclass, replace


@dataclass(frozen=True)
class SpoolOwner:
    """The publisher that a spool belongs to."""

    node: str
    """Name of the node."""
    resource: int | str
    """Resource ID or URI."""
    conduit: int = 0
    reliable: bool | None = None
    switching: bool = False
    nonce: str = ""
    """Distinguishes publishers of the same resource."""

    def __str__(self) -> str:
        reliable = {None: "-", True: "r", False: "u"}[self.reliable]
        flags = f"{reliable}{'s' if self.switching else '-'}"
        return f"{self.node}/{self.nonce}/{self.conduit}/{flags}/{self.resource}"

    def with_nonce(self) -> SpoolOwner:
        """Return a copy with a new random nonce."""
        return replace(self, nonce=secrets.token_hex(6))


def parse_owner(text: str) -> SpoolOwner | None:
    """Parse a spool name, or return None if it has another format."""
    node, nonce, conduit, flags, resource = [*text.split("/", 4), "", "", "", "", ""][:5]
    known = {"-": None, "r": True, "u": False}
    if not (conduit.isascii() and conduit.isdecimal() and len(flags) == 2 and flags[0] in known and resource):
        return None
    target = resource if resource.startswith(("/", "*")) else _number(resource)
    return None if target is None else SpoolOwner(node, target, int(conduit), known[flags[0]], flags[1] == "s", nonce)


def _number(text: str) -> int | None:
    try:
        return int(text)
    except ValueError:
        return None
