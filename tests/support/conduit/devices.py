"""Gives a ConduitNode under test devices with their own keys."""

from support.conduit.server import ConduitProcess

SHARED = "the-key-that-has-all-rights"


def key_of(name: str) -> str:
    return f"the-secret-key-of-{name}"


def with_devices(node: ConduitProcess, *names: str) -> ConduitProcess:
    """List devices, each of which may publish below /plant/NAME and subscribe below /commands/NAME."""
    rule = {
        "name": "fleet",
        "keysFrom": {"secretRef": {"name": "keys", "key": "devices"}},
        "publish": ["/plant/{device}/**"],
        "subscribe": ["/commands/{device}/**"],
    }
    shared = {"id": 1, "keyFrom": {"secretRef": {"name": "keys", "key": "shared"}}}
    node.spec["authentication"] = {"keys": [shared], "devices": [rule]}
    node.keys = {"shared": SHARED, "devices": "".join(f"{name}:{key_of(name)}\n" for name in names)}
    return node
