"""Describes a container and its volumes."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from forebay.api.pods.fields import Body, non_empty

SECRET_MODE = 0o440
"""File mode of mounted Secrets. The files belong to root, and containers read them through the pod's `fsGroup`."""


@dataclass(frozen=True)
class Volume:
    """A volume and its mount path."""

    name: str
    path: str
    source: Body = field(default_factory=dict)
    """The volume's source in the pod spec, such as a Secret. Empty if a StatefulSet's claim template provides it."""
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
    """Environment variables that make the storage client use the pod's cloud workload identity.

    Variables that the user sets take precedence.
    """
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
    """The container's health probes, keyed by their Kubernetes field name, such as `readinessProbe`."""
    variables: Mapping[str, str] = field(default_factory=dict)
    """The container's environment variables. Each one overrides a user-defined variable of the same name."""
    storage: StorageCredentials = field(default_factory=StorageCredentials)
    reports_errors: bool = False
    """Whether Kubernetes copies the end of the container's log into the pod's status when it fails.

    This happens only if the container wrote no termination message.
    """
    runs_java: bool = False


def secret_volume(
    name: str, path: str, secret: str, items: Mapping[str, str] | None = None, *, optional: bool = False
) -> Volume:
    """Describe a Secret volume. `items` maps keys to file names; by default every key is mounted."""
    files = [{"key": key, "path": file} for key, file in (items or {}).items()]
    source = {"secretName": secret, "defaultMode": SECRET_MODE, **non_empty(items=files, optional=optional)}
    return Volume(name, path, {"secret": source}, read_only=True)


def merged_secrets_volume(name: str, path: str, secrets: Iterable[str]) -> Volume:
    """Describe a projected volume that mounts the keys of several Secrets in one directory. Each Secret is optional."""
    sources = [{"secret": {"name": secret, "optional": True}} for secret in secrets]
    return Volume(name, path, {"projected": {"sources": sources, "defaultMode": SECRET_MODE}}, read_only=True)


def claim_volume(name: str, path: str, claim: str, *, read_only: bool = False) -> Volume:
    """Describe the volume of an existing PersistentVolumeClaim."""
    return Volume(name, path, {"persistentVolumeClaim": {"claimName": claim}}, read_only)
