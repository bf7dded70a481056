"""Runs a tutorial of the manual as a shell script."""

import os
import subprocess
from pathlib import Path

from support.common.environment import CACHE, FOREBAY
from support.common.prerequisites import missing
from support.spark.jvm import JAVA_OPTIONS


def programs_without_java(tmp_path):
    directory = tmp_path / "programs"
    directory.mkdir()
    for each in Path("/usr/bin").iterdir():
        if each.name != "java":
            (directory / each.name).symlink_to(each)
    return directory


def run_isolated(script, tmp_path):
    """Run a script that starts services in its own network namespace, and return its output."""
    if os.geteuid():
        missing("the tutorials use fixed ports, and a network namespace needs root")
    assert "forebay up" in script
    # When the shell exits, the PID namespace ends whatever the tutorial left running.
    command = [
        # Spark gives a Python worker ten seconds to start, which other tests could otherwise use up.
        *("nice", "-n", "-10"),
        "unshare",
        "--net",
        "--pid",
        "--mount-proc",
        "--kill-child",
        "bash",
        "-exc",
        f"ip link set lo up\n{script}",
    ]
    environment = {"PATH": f"{FOREBAY.parent}:/usr/bin:/bin:/usr/sbin:{CACHE}/clients/bin", "HOME": str(tmp_path)}
    environment["JAVA_TOOL_OPTIONS"] = JAVA_OPTIONS
    if "SparkSession" in script:
        environment["PATH"] = f"{FOREBAY.parent}:{programs_without_java(tmp_path)}:/usr/sbin"
    result = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout[-2000:] + result.stderr[-4000:]
    return result.stdout
