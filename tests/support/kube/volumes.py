"""The volumes of pods as directories of this machine: claims, Secrets, projected Secrets, or else empty."""

import asyncio
import base64
import math
import shutil
from collections import ChainMap
from pathlib import Path

from support.common.certificate_authority import mount
from support.common.eventually import eventually
from support.kube.client import Body, KubeClient
from support.kube.sandbox import Mount

GIBIBYTE = 1024**3


class Volumes:
    """Volume directories. Those of claims are keyed by claim and outlive their pods."""

    def __init__(self, client: KubeClient, directory: Path) -> None:
        self.client = client
        self.directory = directory
        self.secrets: dict[tuple[str, str], dict[str, bytes]] = {}
        """The last known content of each mounted Secret."""
        self.mounted: dict[tuple[str, str], set[Path]] = {}
        """The directories in which each Secret is mounted."""
        self.projected: dict[Path, dict[tuple[str, str], dict[str, bytes]]] = {}
        """The content of each Secret of each projected volume."""

    async def prepare(self, pod: Body, pod_directory: Path) -> list[Mount]:
        """Return the mounts of a pod's containers, waiting for missing Secrets as the kubelet does."""
        namespace = pod["metadata"]["namespace"]
        sources = {}
        for volume in pod["spec"].get("volumes", []):
            sources[volume["name"]] = await self._source(namespace, volume, pod_directory / "volumes" / volume["name"])
        mounts = [each for container in pod["spec"]["containers"] for each in container.get("volumeMounts", [])]
        found = [Mount(sources[each["name"]] / each.get("subPath", ""), each["mountPath"]) for each in mounts]
        for each in found:
            each.source.mkdir(parents=True, exist_ok=True)
        return sorted(set(found), key=lambda each: each.target)

    def release(self, pod_directory: Path) -> None:
        """Forget a pod's own volumes."""
        for directories in self.mounted.values():
            directories.difference_update(
                [directory for directory in directories if directory.is_relative_to(pod_directory)]
            )
        self.projected = {each: found for each, found in self.projected.items() if pod_directory not in each.parents}
        shutil.rmtree(pod_directory / "volumes", ignore_errors=True)

    def changed(self, secret: Body) -> None:
        """Update the mounts of a Secret whose content has changed."""
        key = (secret["metadata"]["namespace"], secret["metadata"]["name"])
        content = decoded(secret)
        if self.mounted.get(key) and content != self.secrets.get(key):
            self.secrets[key] = content
            for directory in self.mounted[key]:
                mount(directory, content)
        self._update_projections(key, content)

    def deleted(self, secret: Body) -> None:
        """Remove the files of a deleted Secret from projected volumes, in which it is optional."""
        self._update_projections((secret["metadata"]["namespace"], secret["metadata"]["name"]), {})

    def _update_projections(self, key: tuple[str, str], content: dict[str, bytes]) -> None:
        for directory, secrets in self.projected.items():
            if secrets.get(key, content) != content:
                secrets[key] = content
                mount(directory, dict(ChainMap(*secrets.values())))

    async def _project(self, namespace: str, sources: list[Body], directory: Path) -> None:
        """Mount all keys of some optional Secrets. Other sources are left out."""
        secrets = {(namespace, each["secret"]["name"]): {} for each in sources if "secret" in each}
        # Registered first, so that no change during the list is missed.
        self.projected[directory] = secrets
        mount(directory, {})
        for secret in await self.client.list("Secret", namespace) if secrets else ():
            key = (namespace, secret["metadata"]["name"])
            if secrets.get(key) == {}:
                secrets[key] = decoded(secret)
        mount(directory, dict(ChainMap(*secrets.values())))

    async def _source(self, namespace: str, volume: Body, directory: Path) -> Path:
        if claim := volume.get("persistentVolumeClaim"):
            return self.directory / namespace / str(claim["claimName"])
        if secret := volume.get("secret"):
            await asyncio.to_thread(directory.mkdir, parents=True, exist_ok=True)
            await self._mount(namespace, secret, directory)
        if projected := volume.get("projected"):
            await asyncio.to_thread(directory.mkdir, parents=True, exist_ok=True)
            await self._project(namespace, projected["sources"], directory)
        return directory

    async def _mount(self, namespace: str, source: Body, directory: Path) -> None:
        name = source["secretName"]
        secret = await eventually(lambda: self.client.find("Secret", namespace, name), within=math.inf, every=0.2)
        content = decoded(secret)
        self.secrets[namespace, name] = content
        self.mounted.setdefault((namespace, name), set()).add(directory)
        mount(directory, {item["path"]: content[item["key"]] for item in items(source, content)})


def items(source: Body, content: dict[str, bytes]) -> list[Body]:
    """Return the mapping of Secret keys to file paths."""
    return source.get("items") or [{"key": key, "path": key} for key in content]


def decoded(secret: Body) -> dict[str, bytes]:
    return {key: base64.b64decode(value) for key, value in secret.get("data", {}).items()}


def volume_for(claim: Body) -> Body:
    """A volume that the controller binds to this claim."""
    metadata, spec = claim["metadata"], claim["spec"]
    return {
        "metadata": {"name": f"pv-{metadata['uid']}"},
        "spec": {
            "capacity": {"storage": spec["resources"]["requests"]["storage"]},
            "accessModes": spec["accessModes"],
            "persistentVolumeReclaimPolicy": "Retain",
            "storageClassName": spec.get("storageClassName", ""),
            "hostPath": {"path": "/nonexistent"},
            "claimRef": {"namespace": metadata["namespace"], "name": metadata["name"], "uid": metadata["uid"]},
        },
    }
