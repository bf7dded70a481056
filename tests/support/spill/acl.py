"""Creates Redis users with the ACL rules that the manual lists."""

import re

from support.common.environment import CHECKOUT
from support.peers.valkey import Valkey


async def documented_user(valkey: Valkey, name: str) -> str:
    """Create a user with the manual's rules for a "service" or a "job", and return its URL."""
    page = (CHECKOUT / "docs/reference/redis.md").read_text()
    service, job = re.findall(r"^~forebay:[^`]*", page, re.MULTILINE)
    rules = {"service": service, "job": job}[name]
    await valkey.command("ACL", "SETUSER", name, "on", ">secret", "resetkeys", "-@all", *rules.split())
    return valkey.url.replace("//", f"//{name}:secret@")
