"""Builds and parses the names of the Redis queues that hold publishers' unsent samples.

A name includes the publisher's options. After a restart, the node reads them from the name to recreate the publisher
and send the remaining samples.
"""

import secrets
from dataclasses import dataclass, replace


@dataclass(frozen=True)
class SpoolOwner:
    """Identifies the publisher whose spilled samples a Redis queue contains."""

    node: str
    """Name of the node."""
    resource: int | str
    """Resource ID or URI."""
    conduit: int = 0
    reliable: bool | None = None
    switching: bool = False
    nonce: str = ""
    """A random value that distinguishes publishers of the same resource."""

    def __str__(self) -> str:
        reliable = {None: "-", True: "r", False: "u"}[self.reliable]
        flags = f"{reliable}{'s' if self.switching else '-'}"
        return f"{self.node}/{self.nonce}/{self.conduit}/{flags}/{self.resource}"

    def with_nonce(self) -> SpoolOwner:
        """Return a copy with a new random nonce."""
        return replace(self, nonce=secrets.token_hex(6))


def parse_owner(text: str) -> SpoolOwner | None:
    """Parse the name of a publisher's Redis queue, or return None if it has another format."""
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
