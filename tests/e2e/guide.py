"""Runs the commands of a guide against the cluster."""

import os
import subprocess
from pathlib import Path

from e2e.namespace import ClusterNamespace
from support.common.environment import FOREBAY
from support.common.manual import shell_script
from support.kube.access import program


def follow_guide(namespace: ClusterNamespace, page: str, heading: str) -> str:
    """Run one section in this namespace instead of `forebay`, and return its output."""
    return run_script(namespace, shell_script(page, heading).replace("-n forebay", f"-n {namespace.namespace}")).stdout


def run_script(namespace: ClusterNamespace, script: str) -> subprocess.CompletedProcess[str]:
    """Run shell commands in the namespace's directory, and assert that all succeed."""
    directories = [FOREBAY.parent, *(Path(program(name)).parent for name in ("kubectl", "helm"))]
    environment = {
        "PATH": ":".join([*map(str, directories), os.environ["PATH"]]),
        "KUBECONFIG": str(namespace.cluster.kubeconfig),
        "HOME": str(namespace.directory),
    }
    command = ["bash", "-exc", f"trap 'kill $(jobs -p) || true' EXIT\n{script}"]
    result = subprocess.run(
        command, cwd=namespace.directory, env=environment, capture_output=True, text=True, check=False
    )
    assert result.returncode == 0, result.stdout + result.stderr
    return result
