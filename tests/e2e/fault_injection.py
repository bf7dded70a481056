"""Partitions a pod from the network or crashes it. Its node must be this machine."""

import os
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from support.common.prerequisites import missing
from support.kube.access import program

TABLE = "severed"
SERVICE = b"forebay\0serve\0"


@contextmanager
def partitioned(uid: str, open_port: int = 0, command: bytes = SERVICE) -> Iterator[None]:
    """Drop every packet to and from the pod that runs `command`, except on its loopback and on one TCP port."""
    if not program("nft"):
        missing("needs nft")
    process = processes(uid, command)[0]
    rules = f"""
    table inet {TABLE} {{
      chain in {{ type filter hook input priority -300; policy drop;
        iifname lo accept; tcp dport {open_port} accept; }}
      chain out {{ type filter hook output priority -300; policy drop;
        oifname lo accept; tcp sport {open_port} accept; }}
    }}
    """
    subprocess.run(["nsenter", f"--net=/proc/{process}/ns/net", "nft", "-f", "-"], input=rules, text=True, check=True)
    # The container may end meanwhile; the pod's network is that of its sandbox.
    network = os.open(f"/proc/{process}/ns/net", os.O_RDONLY)
    try:
        yield
    finally:
        entered = ["nsenter", f"--net=/proc/self/fd/{network}", "nft", "delete", "table", "inet", TABLE]
        subprocess.run(entered, check=True, pass_fds=[network])
        os.close(network)


def crash(uid: str, command: bytes = SERVICE) -> None:
    """Kill the service, or another program, in the pod of that uid. Even a forced deletion would send SIGTERM first."""
    for process in processes(uid, command):
        with suppress(ProcessLookupError):  # it ended with its parent
            os.kill(process, signal.SIGKILL)


def processes(uid: str, command: bytes) -> list[int]:
    """The ids of the processes in that pod whose command line contains `command`."""
    names, found = (uid, uid.replace("-", "_")), []
    for directory in Path("/proc").glob("[0-9]*") if os.geteuid() == 0 else ():
        try:
            is_in_pod = any(name in (directory / "cgroup").read_text() for name in names)
            if is_in_pod and command in (directory / "cmdline").read_bytes():
                found.append(int(directory.name))
        except OSError:
            continue  # it has ended
    return found or missing("needs root, and pods whose node is this machine")
