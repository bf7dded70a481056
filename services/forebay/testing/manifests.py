"""Adapts an application's manifests to a test: free ports on loopback, and a Redis of its own."""

import os
import re
from collections.abc import Callable, Iterable, Mapping
from typing import Any

Manifest = str | os.PathLike[str] | Mapping[str, Any]
Resource = dict[str, Any]

DEFAULT_PORTS = {
    "Store": {"grpc": 7672, "health": 9672},
    "Outfeed": {"grpc": 7119, "health": 9119},
    "Announcer": {"grpc": 7969, "health": 9969, "http": 6969, "udp": 6969},
    "Router": {"grpc": 7720, "health": 9720},
    "ConduitNode": {"grpc": 7449, "health": 9449, "udp": 7448},
    "Shovel": {"grpc": 7680, "health": 9680},
}
"""Default ports of the listeners that a service opens even if its manifest omits them, by kind of service."""
OPTIONAL_PORTS = {"Router": {"tcp": 7730, "udp": 7720}, "ConduitNode": {"tcp": 7448}}
"""Default ports of the optional listeners, by kind of service.

Such a listener opens only if a manifest enables it. Another service's manifest may use its default port in a peer
address.
"""
PEER_ADDRESS = re.compile(r"(?:(udp|tcp)/)?([^/:]+):(\d+)")
SPILL_MEMORY = "256MiB"


def resource(kind: str, name: str, spec: Mapping[str, Any]) -> Resource:
    """Return the manifest of a Forebay resource."""
    return {"apiVersion": "forebay.dev/v1alpha1", "kind": kind, "metadata": {"name": name}, "spec": dict(spec)}


def default_resources() -> list[Resource]:
    """Return the default test manifests: one Store, Outfeed, Announcer, Router and ConduitNode."""
    spilling = {"spillRef": {"name": "test"}}
    return [
        resource("Store", "test", {"fsync": {"mode": "none"}, "storage": {"freeLimit": "64MiB"}}),
        resource("Outfeed", "test", spilling),
        resource("Announcer", "test", {}),
        resource("Router", "test", {}),
        resource("ConduitNode", "test", spilling),
    ]


def services_in(resources: Iterable[Resource]) -> list[Resource]:
    """Return the resources that define a Forebay service, such as a Store or a Router."""
    return [item for item in resources if item["kind"] in DEFAULT_PORTS and _is_forebay(item)]


def name_of(found: Resource) -> str:
    """Return a resource's name."""
    return str(_section(found, "metadata").get("name", ""))


def port_of(service: Resource, listener: str) -> int | None:
    """Return the port that `assign_ports` has given to a listener."""
    found = _section(_section(service, "spec"), "listeners").get(listener)
    return found.get("port") if isinstance(found, dict) else None


def assign_ports(resources: list[Resource], reserve: Callable[[], int]) -> None:
    """Move all listeners to free ports on loopback, and correct the addresses at which the services find each other."""
    moved: dict[tuple[str, str, int], int] = {}
    for service in services_in(resources):
        kind = service["kind"]
        listeners = _section(_section(service, "spec"), "listeners")
        defaults = OPTIONAL_PORTS.get(kind, {}) | DEFAULT_PORTS[kind]
        named = [name for name, value in listeners.items() if value is not None and name != "multicast"]
        for name in dict.fromkeys([*DEFAULT_PORTS[kind], *named]):
            listener = _section(listeners, name)
            port = reserve()
            if isinstance(former := listener.get("port", defaults.get(name)), int):
                moved[f"{name_of(service)}-{kind.lower()}", "udp" if name == "udp" else "tcp", former] = port
            listener["port"] = port
            listener.pop("address", None)
    for manifest in filter(_is_forebay, resources):
        spec = _section(manifest, "spec")
        for field in ("peers", "addresses"):
            if isinstance(spec.get(field), list):
                transport = "udp" if spec.get("transport") == "udp" else "tcp"
                spec[field] = [_moved_address(address, transport, moved) for address in spec[field]]


def _moved_address(address: object, transport: str, moved: Mapping[tuple[str, str, int], int]) -> object:
    match = PEER_ADDRESS.fullmatch(str(address))
    if match is None:
        return address
    scheme, host, former = match.groups()
    label = host.partition(".")[0].removesuffix("-pods")
    for (service, protocol, port), new_port in moved.items():
        is_named = service == label or host in ("127.0.0.1", "localhost")
        if is_named and (protocol, port) == (scheme or transport, int(former)):
            return f"{match.string[: match.start(3)]}{new_port}"
    return address


def provide_spills(resources: list[Resource]) -> None:
    """Change every Spill (Redis) resource to use an embedded server, so that no test writes to a real Redis.

    Also add any Spill that a service refers to but the manifests lack.
    """
    present = set()
    for spill in (item for item in resources if item["kind"] == "Spill" and _is_forebay(item)):
        spec = _section(spill, "spec")
        for field in ("url", "urlFrom", "tls"):
            spec.pop(field, None)
        if spec.get("managed") is None:
            spec["managed"] = {"memory": SPILL_MEMORY}
        present.add((_namespace_of(spill), name_of(spill)))
    for service in services_in(resources):
        reference = _section(service, "spec").get("spillRef")
        name = reference.get("name") if isinstance(reference, dict) else None
        if isinstance(name, str) and (_namespace_of(service), name) not in present:
            present.add((_namespace_of(service), name))
            spill = resource("Spill", name, {"managed": {"memory": SPILL_MEMORY}})
            spill["metadata"]["namespace"] = _namespace_of(service)
            resources.append(spill)


def _namespace_of(found: Resource) -> str:
    return str(_section(found, "metadata").get("namespace") or "default")


def _is_forebay(found: Resource) -> bool:
    return str(found.get("apiVersion")).startswith("forebay.dev/")


def _section(parent: dict[str, Any], key: str) -> dict[str, Any]:
    """Return the mapping `parent[key]`, creating it if it is missing.

    If the value is not a mapping, leave it for the service to report, and return an empty dict.
    """
    if parent.get(key) is None:
        parent[key] = {}
    section = parent[key]
    return section if isinstance(section, dict) else {}
