"""Runs the workers' scenario in a network namespace of its own, in which the kernel drops the primary's packets."""

import asyncio
import subprocess

from support.common.network_namespace import isolate_network
from support.store.server import StoreServer
from support.store.workload.workers import WorkersPlan, run_workers

TABLE = "inet lost"


class LostNodeServer(StoreServer):
    """While it is frozen, its port answers no packet. The kernel would otherwise still accept connections."""

    def freeze(self) -> None:
        drops = f"tcp dport {self.grpc_port} drop; tcp sport {self.grpc_port} drop"
        _nft(f"table {TABLE} {{ chain input {{ type filter hook input priority 0; {drops}; }}; }}")
        super().freeze()

    async def kill(self) -> None:
        await super().kill()
        _nft(f"add table {TABLE}; delete table {TABLE}")


def _nft(commands: str) -> None:
    subprocess.run(["nft", commands], check=True)


if __name__ == "__main__":
    isolate_network()
    asyncio.run(run_workers(WorkersPlan(3, ("silence primary",)), LostNodeServer))
