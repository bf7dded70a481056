"""`kubectl forebay` as a process."""

import asyncio
import os
import sys
from pathlib import Path

from support.common.commands import Result, run_command
from support.kube.access import program

PLUGIN = Path(sys.executable).with_name("kubectl-forebay")
STANDIN = Path(__file__).with_name("standin.py")


class Plugin:
    """Runs the plugin against an API server and checks that it leaves no temporary files."""

    def __init__(self, directory, kubeconfig):
        self.directory = directory
        self.temporary = directory / "temporary"
        self.temporary.mkdir()
        standin = directory / "kubectl"
        standin.write_text(
            f'#!/bin/sh\n[ "$1" = port-forward ] || exec "$REAL_KUBECTL" "$@"\nexec {sys.executable} {STANDIN} "$@"\n'
        )
        standin.chmod(0o755)
        self.environment = {
            "PATH": os.environ["PATH"],
            "HOME": str(directory),
            "TMPDIR": str(self.temporary),
            "KUBECONFIG": str(kubeconfig),
            "KUBECTL": str(standin),
            "REAL_KUBECTL": str(program("kubectl")),
            "GOGC": "off",  # as in `run_kubectl`
        }

    async def start(self, *arguments):
        return await asyncio.create_subprocess_exec(
            PLUGIN,
            *map(str, arguments),
            stdin=asyncio.subprocess.DEVNULL,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.PIPE,
            env=self.environment,
        )

    async def __call__(self, *arguments, within=60.0) -> Result:
        """Run a command to completion."""
        result = await run_command([PLUGIN.name, *arguments], self.environment, within=within)
        assert not [*self.temporary.iterdir()], "files were left behind"
        return result
