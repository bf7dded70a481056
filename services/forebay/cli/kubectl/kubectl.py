"""The program kubectl, which knows every way to reach a cluster and to log in to it."""

import json
import os
import shutil
import subprocess
from dataclasses import dataclass
from typing import Any

from forebay.cli.kubectl.errors import KubectlError, parse_failure

Body = dict[str, Any]
"""An object of the API server."""
PROGRAM = "KUBECTL"
"""Environment variable that names the program."""
REQUEST_TIMEOUT = "--request-timeout=30s"


@dataclass(frozen=True)
class Kubectl:
    """kubectl as one command uses it: which cluster, and which namespace."""

    namespace: str = ""
    """Empty: that of the context."""
    context: str = ""
    kubeconfig: str = ""
    all_namespaces: bool = False
    """Whether lists are of all namespaces."""

    def get(self, *arguments: str) -> Body:
        """What `kubectl get` finds, as JSON. Raises `KubectlError`."""
        scope = ["--all-namespaces"] if self.all_namespaces else []
        found: Body = json.loads(self.run("get", *arguments, *scope, REQUEST_TIMEOUT, "--output=json") or "{}")
        return found

    def items(self, *arguments: str) -> list[Body]:
        """All objects that `kubectl get` finds, be they none, one or a list. Raises `KubectlError`."""
        found = self.get(*arguments, "--ignore-not-found")
        listed: list[Body] = found.get("items", [found] if found else [])
        return listed

    def command(self, *arguments: str) -> list[str]:
        """A whole command line. Raises `KubectlError` when there is no kubectl."""
        given = {"--namespace": self.namespace, "--context": self.context, "--kubeconfig": self.kubeconfig}
        return [program(), *arguments, *(f"{option}={value}" for option, value in given.items() if value)]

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
    """The program to run. Raises `KubectlError` when there is none."""
    found = os.environ.get(PROGRAM) or shutil.which("kubectl")
    if not found:
        raise KubectlError(
            "kubectl not found on PATH", f"Install it, or set the environment variable {PROGRAM} to its path."
        )
    return found
