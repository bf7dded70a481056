"""The Go programs of examples/clients, as the containers of one pod on the test cluster."""

import subprocess
from collections.abc import Callable
from pathlib import Path

from e2e.cluster import Body, until
from e2e.namespace import ClusterNamespace
from support.common.client_examples import PROGRAMS, build_examples, results
from support.common.environment import CHECKOUT

IMAGE = "localhost/forebay-go-examples:test"
CLIENT = "till"
KINDS = {program: program for program in PROGRAMS} | {"conduit": "conduitnode"}
"""The kind of service that each program calls. Every service is named `main`."""


def load_image(scratch: Path) -> None:
    """Build an image that has only the programs, and move it into the cluster."""
    directory = build_examples("Go", scratch) / "bin"
    (directory / "Containerfile").write_text(f"FROM scratch\nCOPY {' '.join(PROGRAMS)} /\n")
    subprocess.run(["buildah", "build", "--quiet", "--isolation=chroot", "--tag", IMAGE, directory], check=True)
    subprocess.run([CHECKOUT / "tests/cluster/load-image.sh", IMAGE], check=True)
    subprocess.run(["buildah", "rmi", IMAGE], check=True)


def secret_name(program: str, platform: str) -> str:
    return f"main-{KINDS[program]}-client-{CLIENT}.{platform}"


def deployment(namespace: str, platform: str) -> Body:
    """Build the Deployment, which knows nothing of the services but the names of its Secrets."""
    labels = {"app": CLIENT}
    pod = {
        "containers": [_container(program) for program in PROGRAMS],
        "volumes": [{"name": each, "secret": {"secretName": secret_name(each, platform)}} for each in PROGRAMS],
        "securityContext": {"runAsNonRoot": True, "runAsUser": 10001, "seccompProfile": {"type": "RuntimeDefault"}},
    }
    spec = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}
    metadata = {"name": CLIENT, "namespace": namespace}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec}


def _container(program: str) -> Body:
    return {
        "name": program,
        "image": IMAGE,
        "imagePullPolicy": "Never",
        "command": [f"/{program}", "--loop", "/etc/forebay"],
        "resources": {"requests": {"cpu": "10m"}},
        "volumeMounts": [{"name": program, "mountPath": "/etc/forebay"}],
        "terminationMessagePolicy": "FallbackToLogsOnError",
        "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
    }


class Application:
    """The Deployment's first pod."""

    def __init__(self, namespace: ClusterNamespace) -> None:
        self._namespace = namespace
        [(self._name, self.uid)] = until(namespace.pods).items()

    def outputs(self) -> dict[str, str]:
        """Return the log of each program."""
        kubectl, namespace = self._namespace.cluster, self._namespace.namespace
        return {program: kubectl("logs", self._name, "-c", program, "-n", namespace) for program in PROGRAMS}

    def exits(self) -> dict[str, str]:
        """Return the end of the log of each program that has ever exited."""
        status = self._namespace.get("pod", self._name)["status"]
        return {
            container["name"]: container[state]["terminated"].get("message", "")
            for container in status.get("containerStatuses", ())
            for state in ("state", "lastState")
            if "terminated" in container[state]
        }

    def until_each(self, check: Callable[[str, str], bool]) -> None:
        """Wait until `check` accepts each program and its output from now on. No program may have exited."""
        before = until(self.outputs, every=3)

        def have_passed() -> bool:
            for program, output in self.outputs().items():
                assert check(program, output.removeprefix(before[program])), f"{program}: {output[-2000:]}"
            return True

        until(lambda: self.exits() or have_passed(), every=3)
        assert not self.exits()

    def until_working(self) -> None:
        """Wait until each program has new results."""
        self.until_each(lambda _, output: len(results(output)) > 1)
