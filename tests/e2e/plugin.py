"""Runs `kubectl forebay` against the cluster."""

import os
import sys
from pathlib import Path

from e2e.namespace import ClusterNamespace
from support.common.commands import Result, run_command

PLUGIN = Path(sys.executable).with_name("kubectl-forebay")


async def plugin(namespace: ClusterNamespace, *words: object, status: int = 0) -> Result:
    environment = {
        "PATH": os.environ["PATH"],
        "KUBECONFIG": str(namespace.cluster.kubeconfig),
        "HOME": str(namespace.directory),
        "GOGC": "400",  # not off, since a port-forward can carry a whole backup
    }
    result = await run_command(
        ["kubectl-forebay", *words, "-n", namespace.namespace, "-o", "json"], environment, within=400
    )
    assert result.status == status, result.err
    return result
