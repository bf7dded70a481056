"""Runs kubectl, so that the plugin supports every kubeconfig and authentication method that kubectl does."""

import json
import os
import shutil
import subprocess
from dataclasses import dataclass
from typing import Any

from forebay.cli.kubectl.errors import KubectlError, parse_failure

Body = dict[str, Any]
"""A Kubernetes object as JSON."""
PROGRAM = "KUBECTL"
"""The environment variable that overrides the path of kubectl."""
LOOPBACK = "127.0.0.1"
REQUEST_TIMEOUT = "--request-timeout=30s"


@dataclass(frozen=True)
class Kubectl:
    """A kubectl runner for one cluster and namespace."""

    namespace: str = ""
    """The namespace, or an empty string for that of the kubeconfig's context."""
    context: str = ""
    kubeconfig: str = ""
    all_namespaces: bool = False

    def get(self, *arguments: str) -> Body:
        """Return the JSON output of `kubectl get`. Raises `KubectlError`."""
        scope = ["--all-namespaces"] if self.all_namespaces else []
        found: Body = json.loads(self.run("get", *arguments, *scope, REQUEST_TIMEOUT, "--output=json") or "{}")
        return found

    def items(self, *arguments: str) -> list[Body]:
        """Return the objects that `kubectl get` finds, always as a list. Raises `KubectlError`."""
        found = self.get(*arguments, "--ignore-not-found")
        listed: list[Body] = found.get("items", [found] if found else [])
        return listed

    def command(self, *arguments: str) -> list[str]:
        """Return a complete kubectl command line. Raises `KubectlError` if kubectl is not found."""
        given = {"--namespace": self.namespace, "--context": self.context, "--kubeconfig": self.kubeconfig}
        return [program(), *arguments, *(f"{option}={value}" for option, value in given.items() if value)]

    def port_forward(self, pod: str, remote: int, local: int) -> list[str]:
        """Return the command line that forwards a loopback port to a pod; 0 selects a free one."""
        return self.command("port-forward", f"pod/{pod}", f"{local or ''}:{remote}", f"--address={LOOPBACK}")

    def run(self, *arguments: str, stdin: str | None = None) -> str:
        """Run kubectl and return its output. Raises `KubectlError`."""
        command = self.command(*arguments)
        try:
            done = subprocess.run(command, input=stdin, capture_output=True, text=True, check=False)
        except OSError as error:
            raise KubectlError(
                f"{command[0]}: {error.strerror}", f"Check the environment variable {PROGRAM}."
            ) from error
        if done.returncode:
            raise parse_failure(done.stderr)
        return done.stdout


def program() -> str:
    """Return the path of kubectl. Raises `KubectlError` if it is not found."""
    found = os.environ.get(PROGRAM) or shutil.which("kubectl")
    if not found:
        raise KubectlError(
            "kubectl not found on PATH", f"Install it, or set the environment variable {PROGRAM} to its path."
        )
    return found
