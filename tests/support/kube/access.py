"""A user's access to an API server: a kubeconfig and a kubectl wrapper."""

import asyncio
import http.client
import json
import os
import shutil
import ssl
import subprocess
from collections.abc import Iterable
from contextlib import closing
from functools import cached_property
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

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

    def connect(self) -> http.client.HTTPSConnection:
        context = ssl.create_default_context(cafile=self.authority)
        return http.client.HTTPSConnection(urlsplit(self.url).netloc, timeout=180, context=context)

    def post(self, path: str, body: dict[str, Any]) -> Any:
        """Create an object and return it, at a small fraction of the cost of kubectl."""
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"}
        with closing(self.connect()) as connection:
            connection.request("POST", path, json.dumps(body), headers)
            response = connection.getresponse()
            answer = json.load(response)
        assert response.status == http.HTTPStatus.CREATED, answer
        return answer

    def kubectl(self, *arguments: object, stdin: str = "", within: float = 180) -> str:
        """Run kubectl and return its output. Raises `KubectlError`."""
        return run_kubectl(self.kubeconfig, *arguments, stdin=stdin, within=within)

    def apply(self, *objects: dict[str, Any], namespace: str = "") -> str:
        """Run kubectl apply, without its slow validation. `namespace` is the default for objects that specify none."""
        scope = ["-n", namespace] if namespace else []
        return self.kubectl("apply", "--validate=false", *scope, "-f", "-", stdin=as_stream(objects))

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


def as_stream(objects: Iterable[dict[str, Any]]) -> str:
    """Serialize objects for kubectl. For a List, it would download the schema of the whole API, and may time out."""
    return "\n".join(map(json.dumps, objects))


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
