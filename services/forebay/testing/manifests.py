"""Reads an application's manifests, and adapts them to a test: free ports on loopback, and a Redis of its own."""

import json
import os
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any, TypeAlias

from forebay.testing.errors import StartError

Manifest: TypeAlias = str | os.PathLike[str] | Mapping[str, Any]
Resource: TypeAlias = dict[str, Any]

DEFAULT_PORTS = {
    "Store": {"grpc": 7672, "health": 9672},
    "Outfeed": {"grpc": 7119, "health": 9119},
    "Announcer": {"grpc": 7969, "health": 9969, "http": 6969, "udp": 6969},
    "Router": {"grpc": 7720, "health": 9720},
    "ConduitNode": {"grpc": 7449, "health": 9449, "udp": 7448},
    "Shovel": {"grpc": 7680, "health": 9680},
}
"""The listeners that each kind of service opens even if its manifest omits them."""
OPTIONAL_PORTS = {"Router": {"tcp": 7730, "udp": 7720}, "ConduitNode": {"tcp": 7448}}
"""The other listeners whose ports can appear in a peer's address."""
PEER_ADDRESS = re.compile(r"(?:(udp|tcp)/)?([^/:]+):(\d+)")
SUFFIXES = (".yaml", ".yml", ".json")
SPILL_MEMORY = "256MiB"


def resource(kind: str, name: str, spec: Mapping[str, Any]) -> Resource:
    """Return the manifest of a Forebay resource."""
    return {"apiVersion": "forebay.dev/v1alpha1", "kind": kind, "metadata": {"name": name}, "spec": dict(spec)}


def default_resources() -> list[Resource]:
    """Return one service of each of the five kinds."""
    spilling = {"spillRef": {"name": "test"}}
    return [
        resource("Store", "test", {"fsync": {"mode": "none"}, "storage": {"freeLimit": "64MiB"}}),
        resource("Outfeed", "test", spilling),
        resource("Announcer", "test", {}),
        resource("Router", "test", {}),
        resource("ConduitNode", "test", spilling),
    ]


def read_manifests(manifests: Iterable[Manifest]) -> list[Resource]:
    """Return copies of the resources in mappings, files and directories. Raises `StartError`."""
    found: list[Resource] = []
    for manifest in manifests:
        if isinstance(manifest, Mapping):
            found += _resources_in(_as_json(dict(manifest)), manifest)
        else:
            found += _read_path(Path(manifest))
    return found


def _as_json(document: object) -> object:
    return json.loads(json.dumps(document, default=str))


def _read_path(path: Path) -> Iterator[Resource]:
    files = sorted(each for each in path.iterdir() if each.suffix in SUFFIXES) if path.is_dir() else [path]
    for file in files:
        if file.stem == "kustomization":
            raise StartError(f"{file} is a kustomization: save the output of `kubectl kustomize`, and pass that file")
        try:
            for document in _parse(file):
                yield from _resources_in(_as_json(document), file)
        except (OSError, ValueError, TypeError, RecursionError) as error:
            raise StartError(f"cannot read the manifest {file}: {error}") from error


def _parse(file: Path) -> list[object]:
    text = file.read_text("utf-8-sig")
    if file.suffix == ".json":
        return [json.loads(text)]
    try:
        import yaml
    except ImportError:
        raise StartError(f"reading {file} needs PyYAML: run `pip install pyyaml`") from None
    try:
        return [each for each in yaml.safe_load_all(text) if each is not None]
    except yaml.YAMLError as error:
        raise ValueError(error) from error


def _resources_in(document: object, source: Manifest) -> list[Resource]:
    if not isinstance(document, dict) or not isinstance(document.get("kind"), str):
        origin = "a mapping" if isinstance(source, Mapping) else source
        raise StartError(f"{origin} has a document without a `kind`: pass only Kubernetes manifests")
    if document["kind"] == "List" and isinstance(document.get("items"), list):
        return [each for item in document["items"] for each in _resources_in(item, source)]
    return [document]


def services_in(resources: Iterable[Resource]) -> list[Resource]:
    """Return the resources that run as services."""
    return [each for each in resources if each["kind"] in DEFAULT_PORTS and _is_forebay(each)]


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
    for each in filter(_is_forebay, resources):
        spec = _section(each, "spec")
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
    """Make every Spill an embedded server, so that no test writes to a real one, and add those that are missing."""
    present = set()
    for spill in (each for each in resources if each["kind"] == "Spill" and _is_forebay(each)):
        spec = _section(spill, "spec")
        for field in ("url", "urlFrom", "tls"):
            spec.pop(field, None)
        spec.setdefault("managed", {"memory": SPILL_MEMORY})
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
    return str(_section(found, "metadata").get("namespace", "default"))


def _is_forebay(found: Resource) -> bool:
    return str(found.get("apiVersion")).startswith("forebay.dev/")


def _section(parent: dict[str, Any], key: str) -> dict[str, Any]:
    """Return a nested mapping, which is added if it is missing. Another value is left for the service to report."""
    if parent.get(key) is None:
        parent[key] = {}
    section = parent[key]
    return section if isinstance(section, dict) else {}
