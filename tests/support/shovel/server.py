"""A Shovel under test."""

from functools import partial
from pathlib import Path
from typing import Any

from forebay.client.shovel import ShovelClient
from forebay.hosting.addresses import grpc_address
from forebay.pb.shovel.v1 import shovel_pb2 as pb
from forebay.shovel.configuration import ShovelEnvironment
from forebay.shovel.service import ShovelService
from support.common.eventually import eventually
from support.common.harness import NAMESPACE, Factory, InProcessHarness, ServiceHarness, Spec


class ShovelProcess(ServiceHarness):
    """One Shovel in a process of its own. `ends` are the services that its spec names."""

    kind = "Shovel"

    def __init__(self, directory: Path, ends: dict[str, ServiceHarness], *, command: bool = False, **spec: Any) -> None:
        super().__init__(directory, "mover", "", spec, command=command)
        self.ends = ends
        self.secrets: dict[str, dict[str, str]] = {}

    def factory(self) -> Factory:
        return partial(_create, self.name, self.data)

    def secret_data(self) -> dict[str, dict[str, str]]:
        return self.secrets

    def manifests(self) -> list[Spec]:
        ends = [
            self._manifest(end.kind, name, {"listeners": {"grpc": {"port": end.grpc_port}}} | _required(end))
            for name, end in self.ends.items()
        ]
        return [*ends, *super().manifests()]

    async def view(self) -> pb.GetShovelResponse:
        async with ShovelClient.connect(self.address) as client:
            return await client.status()

    async def until(self, check) -> pb.GetShovelResponse:
        """Wait for a status that passes the check."""

        async def passing() -> pb.GetShovelResponse:
            view = await self.view()
            assert check(view), view
            return view

        return await eventually(passing, within=60, every=0.05)


class ShovelServer(InProcessHarness, ShovelProcess):
    """One Shovel in the test's process."""


def _required(end: ServiceHarness) -> Spec:
    return {"spillRef": {"name": "spill"}} if end.kind == "Outfeed" else {}


def _create(name: str, data: Path) -> ShovelService:
    return ShovelService((NAMESPACE, name), data, ShovelEnvironment(address=lambda service, _: grpc_address(service)))
