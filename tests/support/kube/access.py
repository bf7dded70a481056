"""A user's access to an API server: a kubeconfig and a kubectl wrapper."""

import asyncio
import json
import os
import shutil
import subprocess
from functools import cached_property
from pathlib import Path
from typing import Any

from support.common.environment import CACHE

OLDEST_PROGRAMS = CACHE / "oldest-kubernetes" / "bin"
"""The servers of the oldest Kubernetes that the chart allows."""


def binaries() -> Path:
    """Return the directory that holds kube-apiserver, etcd, helm and optionally kubectl."""
    return Path(os.environ.get("KUBE_BINARIES", CACHE / "conda" / "bin"))


def program(name: str) -> str | None:
    """Find a program in the binaries directory or on PATH."""
    return shutil.which(name, path=f"{binaries()}{os.pathsep}{os.environ['PATH']}")


class KubectlError(AssertionError):
    """kubectl failed; the message is what it printed."""


class Access:
    """A user's credentials for the API server."""

    def __init__(self, directory: Path, url: str, authority: Path, name: str, token: str) -> None:
        """Set up access. The kubeconfig is stored in `directory`; `authority` is the server's CA file."""
        self.directory = directory
        self.url = url
        self.authority = authority
        self.name = name
        self.token = token

    @cached_property
    def kubeconfig(self) -> Path:
        """A file for KUBECONFIG."""
        path = self.directory / f"{self.name}.kubeconfig"
        content = {
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": "it", "cluster": {"server": self.url, "certificate-authority": str(self.authority)}}],
            "users": [{"name": "it", "user": {"token": self.token}}],
            "contexts": [{"name": "it", "context": {"cluster": "it", "user": "it"}}],
            "current-context": "it",
        }
        path.write_text(json.dumps(content))
        return path

    def kubectl(self, *arguments: object, stdin: str = "", within: float = 180) -> str:
        """Run kubectl and return its output. Raises `KubectlError`."""
        return run_kubectl(self.kubeconfig, *arguments, stdin=stdin, within=within)

    def apply(self, *objects: dict[str, Any], namespace: str = "") -> str:
        """Run kubectl apply. `namespace` is the default for objects that specify none."""
        text = json.dumps({"apiVersion": "v1", "kind": "List", "items": objects})
        scope = ["-n", namespace] if namespace else []
        return self.kubectl("apply", *scope, "-f", "-", stdin=text)

    def get(self, *arguments: object) -> Any:
        """kubectl get: an object, or a list of objects."""
        return json.loads(self.kubectl("get", *arguments, "-o", "json"))

    def can(self, verb: str, resource: str, namespace: str = "") -> bool:
        """kubectl auth can-i."""
        scope = ["-n", namespace] if namespace else ["--all-namespaces"]
        try:
            return self.kubectl("auth", "can-i", verb, resource, *scope).strip() == "yes"
        except KubectlError as error:
            if str(error).endswith(("no", "no - no RBAC policy matched")):
                return False
            raise


def run_kubectl(kubeconfig: Path, *arguments: object, stdin: str = "", within: float = 180) -> str:
    """Run kubectl and return its output. Raises `KubectlError`."""
    executable = program("kubectl")
    assert executable, "needs kubectl"
    command = [executable, *map(str, arguments)]
    environment = {"PATH": os.environ["PATH"], "HOME": str(kubeconfig.parent), "KUBECONFIG": str(kubeconfig)}
    environment["GOGC"] = "off"  # saves a third of the CPU time of such a short run
    try:
        done = subprocess.run(
            command, input=stdin, capture_output=True, text=True, timeout=within, check=False, env=environment
        )
    except subprocess.TimeoutExpired as error:
        raise KubectlError(f"{' '.join(command)}: no end after {within:g} s") from error
    if done.returncode:
        raise KubectlError(f"{' '.join(command)}: {done.stderr.strip() or done.stdout.strip()}")
    return done.stdout


async def in_thread(function: Any, *arguments: object, **options: object) -> Any:
    """Call a blocking function without blocking the event loop."""
    return await asyncio.to_thread(function, *arguments, **options)
