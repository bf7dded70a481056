"""Creates Redis users with the ACL rules that the manual lists."""

import re

from support.common.environment import CHECKOUT
from support.peers.valkey import Valkey


async def documented_user(valkey: Valkey, page: str, name: str = "documented") -> str:
    """Create a user with the rules on a page of the manual, and return its URL."""
    (rules,) = re.findall(r"^~forebay:[^`]*", (CHECKOUT / "docs" / page).read_text(), re.MULTILINE)
    await valkey.command("ACL", "SETUSER", name, "on", ">secret", "resetkeys", "-@all", *rules.split())
    return valkey.url.replace("//", f"//{name}:secret@")
