"""Access to the cluster that KUBECONFIG points to."""

import ipaddress
import json
import os
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from e2e.api_reader import ApiReader
from support.kube.access import KubectlError, as_stream, program, run_kubectl

Body = dict[str, Any]
ALLOWED = "FOREBAY_E2E_CONTEXT"


class GuardError(Exception):
    """The cluster may be in real use."""


class Cluster:
    """kubectl on that cluster."""

    def __init__(self, kubeconfig: Path) -> None:
        self.kubeconfig = kubeconfig
        self.api = ApiReader(kubeconfig)

    def __call__(self, *arguments: object, stdin: str = "", within: float = 180.0) -> str:
        """Run kubectl and return its output. Raises `KubectlError`."""
        return run_kubectl(self.kubeconfig, *arguments, stdin=stdin, within=within)

    def json(self, *arguments: object, stdin: str = "") -> Any:
        """kubectl with JSON as its output."""
        return json.loads(self(*arguments, "-o", "json", stdin=stdin))

    def items(self, kinds: str, namespace: str, labels: str = "") -> list[Body]:
        """Return the objects of kinds that are separated by commas."""
        return [item for kind in kinds.split(",") for item in self.api.items(kind, namespace, labels)]

    def apply(self, *bodies: Body, namespace: str) -> str:
        return self("apply", "-n", namespace, "-f", "-", stdin=as_stream(bodies))

    def exists(self, *arguments: object) -> bool:
        return bool(self("get", *arguments, "--ignore-not-found", "-o", "name").strip())

    def guard(self) -> None:
        """Refuse a cluster that is not on this machine or its own network. Raises `GuardError`."""
        view = self.json("config", "view", "--minify")
        context, server = view["current-context"], view["clusters"][0]["cluster"]["server"]
        if not is_local_or_private(urlsplit(server).hostname or "") and os.environ.get(ALLOWED) != context:
            raise GuardError(f"{server} may be in use: these tests delete; to allow it, set {ALLOWED}={context}")

    @contextmanager
    def forwarded(self, target: str, namespace: str, port: int | str) -> Iterator[int]:
        """Forward a local port to a Service or Pod port, given by number or name."""
        executable = program("kubectl")
        assert executable
        command = [executable, "port-forward", "-n", namespace, target, f":{port}", "--address", "127.0.0.1"]
        environment = {**os.environ, "KUBECONFIG": str(self.kubeconfig)}
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=environment) as process:
            try:
                assert process.stdout
                line = process.stdout.readline()
                assert line.startswith("Forwarding from"), line
                yield int(line.split(":")[1].split()[0])
            finally:
                process.terminate()


def is_local_or_private(host: str) -> bool:
    """Whether a host is this machine, or an address of a private network."""
    if host == "localhost":
        return True
    try:
        address = ipaddress.ip_address(host)
    except ValueError:
        return False
    return address.is_loopback or address.is_private


def until[T](check: Callable[[], T], within: float = 180.0, every: float = 1.0) -> T:
    """Call `check` until it returns a true value, retrying on assertion and kubectl errors too."""
    began = time.monotonic()
    while True:
        try:
            if value := check():
                return value
            problem = AssertionError(f"still {value!r} after {within:g} s")
        except (AssertionError, KubectlError) as error:
            problem = error
        waited = time.monotonic() - began
        if waited > within:
            raise problem
        # Each check takes CPU time from the pods that it waits for.
        time.sleep(max(every, min(2.0, waited / 10)))
