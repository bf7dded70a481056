"""Client pods that attach to routers, and helpers that read their output."""

import json
import subprocess
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from e2e.cluster import Body, until
from e2e.helper_pod import helper_pod
from e2e.namespace import ClusterNamespace
from e2e.release import Release
from support.kube.access import program

PROGRAM = Path(__file__).with_name("router_program.py")
TLS = "/etc/tls"
PORT = 7720


def member_pod(release: Release, name: str, secret: str, *arguments: object) -> Body:
    """Build a pod with a client certificate at TLS. It runs the program, or idles if there are no arguments."""
    body = helper_pod(release, name, PROGRAM, *arguments) if arguments else helper_pod(release, name)
    spec = body["spec"]
    spec["volumes"] = [{"name": "tls", "secret": {"secretName": secret, "defaultMode": 0o444}}]
    spec["containers"][0]["volumeMounts"] = [{"name": "tls", "mountPath": TLS, "readOnly": True}]
    return body


def service_of(router: str, namespace: str) -> str:
    """Return the address of a Router's Service."""
    return f"{router}-router.{namespace}.svc:{PORT}"


def pod_of(router: str, namespace: str, number: int) -> str:
    """One pod of a Router, by name."""
    return f"{router}-router-{number}.{router}-router-pods.{namespace}.svc:{PORT}"


class PodProgram:
    """A program in a pod; what it prints is read in a thread of its own."""

    def __init__(self, process: subprocess.Popen[str]) -> None:
        self.lines: list[Body] = []
        self.log: list[str] = []
        """Output lines that are not JSON."""
        self._process = process
        self._reading = threading.Thread(target=self._read, daemon=True)
        self._reading.start()

    def events(self, kind: str) -> list[Body]:
        """Lines of a kind."""
        return [line for line in list(self.lines) if line["what"] == kind]

    def until(self, kind: str, count: int = 1, within: float = 120) -> list[Body]:
        """Wait for `count` lines of a kind."""

        def enough() -> bool:
            found = len(self.events(kind))
            assert found >= count, f"{found} of {count} {kind}; {self.log[-20:]}"
            return True

        until(enough, within, every=0.2)
        return self.events(kind)

    def send_line(self) -> None:
        """Write a line to it."""
        assert self._process.stdin
        self._process.stdin.write("\n")
        self._process.stdin.flush()

    def _read(self) -> None:
        assert self._process.stdout
        for line in self._process.stdout:
            try:
                self.lines.append(json.loads(line))
            except ValueError:
                self.log.append(line)


@contextmanager
def running(namespace: ClusterNamespace, pod: str, *arguments: object, source: Path = PROGRAM) -> Iterator[PodProgram]:
    """A program in a pod, until the end of the context."""
    executable = program("kubectl")
    assert executable
    command = [
        executable,
        "--kubeconfig",
        namespace.cluster.kubeconfig,
        "exec",
        "-i",
        "-n",
        namespace.namespace,
        pod,
        "--",
    ]
    with subprocess.Popen(
        [*map(str, command), "python3", "-c", source.read_text(), *map(str, arguments)],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    ) as process:
        try:
            yield PodProgram(process)
        finally:
            process.kill()


def request_from_pod(namespace: ClusterNamespace, pod: str, router: str, recipient: str, text: str) -> Any:
    """Send one request from a pod and return the output line with the reply or the failure."""
    with running(namespace, pod, "ask", router, TLS, recipient, text) as asker:
        until(lambda: asker.events("reply") or asker.events("failed") or _log(asker), 60, every=0.2)
        return (asker.events("reply") or asker.events("failed"))[0]


def logged(namespace: ClusterNamespace, pod: str) -> list[Body]:
    """Return the JSON lines in a pod's log."""
    found: list[Body] = []
    for line in namespace.cluster("logs", pod, "-n", namespace.namespace).splitlines():
        try:
            found.append(json.loads(line))
        except ValueError:
            continue
    return found


def numbers(lines: Sequence[Body], kind: str) -> list[int]:
    """The numbers of lines of a kind, in order."""
    return [int(line["number"]) for line in lines if line["what"] == kind]


def _log(asker: PodProgram) -> bool:
    raise AssertionError(asker.log[-20:])
