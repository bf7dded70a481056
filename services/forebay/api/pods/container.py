"""Describes a container and its volumes."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from forebay.api.pods.fields import Body, non_empty

SECRET_MODE = 0o440
"""Root owns the files; the group of the pod's volumes reads them."""


@dataclass(frozen=True)
class Volume:
    """A volume and its mount path."""

    name: str
    path: str
    source: Body = field(default_factory=dict)
    """The volume source for the pod spec; empty for a StatefulSet claim."""
    read_only: bool = False

    @property
    def mount(self) -> Body:
        """The entry in a container's `volumeMounts`."""
        return {"name": self.name, "mountPath": self.path, **non_empty(readOnly=self.read_only)}


class Port(NamedTuple):
    """A port that a container listens on."""

    number: int
    protocol: str = "TCP"


@dataclass(frozen=True)
class StorageCredentials:
    """What a container needs to reach object storage."""

    secret: str = ""
    """The Secret whose keys become environment variables."""
    variables: Mapping[str, str] = field(default_factory=dict)
    """Those that select a workload identity. The user's replace them."""
    needs_azure_identity: bool = False


@dataclass(frozen=True)
class ContainerSpec:
    """The description of a container."""

    name: str
    image: str
    command: tuple[str, ...]
    volumes: tuple[Volume, ...]
    resources: Body
    """Requests and limits."""
    ports: Mapping[str, Port] = field(default_factory=dict)
    """Ports by name."""
    probes: Body = field(default_factory=dict)
    """Probes by their field name in a container."""
    variables: Mapping[str, str] = field(default_factory=dict)
    """Environment variables. They replace the user's of the same name."""
    storage: StorageCredentials = field(default_factory=StorageCredentials)
    reports_errors: bool = False
    """Whether the pod's status gets the end of the log if the container fails without a report."""
    runs_java: bool = False


def secret_volume(
    name: str, path: str, secret: str, items: Mapping[str, str] | None = None, *, optional: bool = False
) -> Volume:
    """Describe a Secret volume. `items` maps keys to file names; by default every key is mounted."""
    files = [{"key": key, "path": file} for key, file in (items or {}).items()]
    source = {"secretName": secret, "defaultMode": SECRET_MODE, **non_empty(items=files, optional=optional)}
    return Volume(name, path, {"secret": source}, read_only=True)


def merged_secrets_volume(name: str, path: str, secrets: Iterable[str]) -> Volume:
    """Describe one volume with the keys of several Secrets, which need not exist."""
    sources = [{"secret": {"name": each, "optional": True}} for each in secrets]
    return Volume(name, path, {"projected": {"sources": sources, "defaultMode": SECRET_MODE}}, read_only=True)


def claim_volume(name: str, path: str, claim: str, *, read_only: bool = False) -> Volume:
    """Describe the volume of an existing PersistentVolumeClaim."""
    return Volume(name, path, {"persistentVolumeClaim": {"claimName": claim}}, read_only)
