"""Reads objects through one `kubectl proxy`. Tests poll, and a kubectl for each read would slow the pods down."""

import http.client
import json
import socket
import subprocess
import tempfile
import threading
from pathlib import Path
from urllib.parse import urlencode

from support.common.processes import die_with_parent
from support.kube.access import KubectlError, program


class ApiReader:
    """Its methods raise `KubectlError`, as kubectl itself would."""

    def __init__(self, kubeconfig: Path) -> None:
        self._directory = tempfile.TemporaryDirectory()
        self._socket = f"{self._directory.name}/api"
        self._resources: dict[str, tuple[str, dict]] = {}
        self._discovering = threading.Lock()
        command = [program("kubectl"), f"--kubeconfig={kubeconfig}", "proxy", f"--unix-socket={self._socket}"]
        self._proxy = subprocess.Popen(command, stdout=subprocess.PIPE, preexec_fn=die_with_parent)
        assert self._proxy.stdout.readline().startswith(b"Starting to serve")

    def close(self) -> None:
        self._proxy.kill()
        self._proxy.communicate()
        self._directory.cleanup()

    def get(self, kind: str, namespace: str, name: str) -> dict:
        version, resource = self._find(kind)
        return self._read(f"{root(version)}/namespaces/{namespace}/{resource['name']}/{name}")

    def items(self, kind: str, namespace: str, labels: str = "") -> list[dict]:
        version, resource = self._find(kind)
        query = urlencode({"labelSelector": labels})
        found = self._read(f"{root(version)}/namespaces/{namespace}/{resource['name']}?{query}")
        return [{"apiVersion": version, "kind": resource["kind"], **item} for item in found["items"]]

    def namespaces(self) -> list[dict]:
        return self._read("/api/v1/namespaces")["items"]

    def _find(self, kind: str) -> tuple[str, dict]:
        """Return the API version and the description of a resource, given any name that kubectl accepts."""
        with self._discovering:
            if kind.lower() not in self._resources:
                self._discover()
        if kind.lower() not in self._resources:
            raise KubectlError(f"the server has no resource type {kind}")
        return self._resources[kind.lower()]

    def _discover(self) -> None:
        for version in ["v1", *(group["preferredVersion"]["groupVersion"] for group in self._read("/apis")["groups"])]:
            for resource in self._read(root(version))["resources"]:
                qualified = f"{resource['name']}.{version.rpartition('/')[0]}"
                for name in (qualified, resource["name"], resource["singularName"], *resource.get("shortNames", ())):
                    self._resources.setdefault(name, (version, resource))

    def _read(self, path: str) -> dict:
        with socket.socket(socket.AF_UNIX) as stream:
            stream.settimeout(180)
            stream.connect(self._socket)
            connection = http.client.HTTPConnection("localhost")
            connection.sock = stream
            connection.request("GET", path)
            with connection.getresponse() as response:
                if response.status != http.HTTPStatus.OK:
                    raise KubectlError(f"GET {path}: {response.status} {response.read().decode()}")
                return json.load(response)


def root(version: str) -> str:
    return f"/apis/{version}" if "/" in version else f"/api/{version}"
