"""Announcer commands, with a real API server, a scripted service and a fake port-forward."""

import grpc
import pytest
from cryptography.x509 import DNSName

from forebay.common.security.certificates import CertificateDirectory
from forebay.common.security.tls import server_credentials
from forebay.pb.announcer.v1 import announcer_pb2 as pb
from forebay.pb.announcer.v1.announcer_pb2_grpc import AnnouncerServiceServicer, add_AnnouncerServiceServicer_to_server
from support.common.ports import free_port

pytestmark = pytest.mark.slow

HASH = bytes(range(20))


class ScriptedAnnouncer(AnnouncerServiceServicer):
    """An announcer with a forwarder that is disabled until somebody enables it."""

    condition = pb.FORWARDER_CONDITION_DISABLED

    async def ListForwarders(self, request, context):  # noqa: N802
        return pb.ListForwardersResponse(forwarders=[self.west()])

    async def EnableForwarder(self, request, context):  # noqa: N802
        assert request.name == "west"
        self.condition = pb.FORWARDER_CONDITION_ENABLED
        return pb.EnableForwarderResponse(forwarder=self.west())

    async def GetQueue(self, request, context):  # noqa: N802
        return pb.GetQueueResponse(depth=7, capacity=10_000)

    async def ListSwarms(self, request, context):  # noqa: N802
        return pb.ListSwarmsResponse(swarms=[pb.Swarm(info_hash=HASH, complete=3)], total=1)

    def west(self):
        reason = "" if self.condition == pb.FORWARDER_CONDITION_ENABLED else "its name is not known"
        return pb.Forwarder(name="west", condition=self.condition, reason=reason)


@pytest.fixture
async def swarm(namespace, authority, tmp_path):
    """An Announcer whose pod's gRPC port is a port of this machine."""
    port = free_port()
    await namespace.resource("Announcer", "swarm", spec={"listeners": {"grpc": {"port": port}}})
    await namespace.pod("swarm-announcer-0", "announcer", "swarm")
    await namespace.issue(authority, "kubectl", DNSName("kubectl.client.forebay"), service="swarm-announcer")
    server = grpc.aio.server(options=[("grpc.so_reuseport", 0)])
    add_AnnouncerServiceServicer_to_server(ScriptedAnnouncer(), server)
    directory = authority.write(tmp_path / "server", "server", DNSName(f"swarm-announcer.{namespace.name}.svc"))
    server.add_secure_port(f"127.0.0.1:{port}", server_credentials(CertificateDirectory(directory)))
    await server.start()
    yield namespace
    await server.stop(0)


async def test_forwarders_command_lists_and_enables_forwarders(plugin, swarm):
    status, out, _ = await plugin("forwarders", "swarm", "-n", swarm.name)
    assert status == 0
    assert "its name is not known" in out
    [found] = (await plugin("forwarders", "swarm", "--enable", "west", "-n", swarm.name, "-o", "json")).json()
    assert (found["name"], found["condition"]) == ("west", "enabled")


async def test_queue_and_swarms_commands_print_the_announcer_state(plugin, swarm):
    queue = (await plugin("queue", "swarm", "-n", swarm.name, "-o", "json")).json()
    assert (queue["depth"], queue["capacity"]) == (7, 10_000)
    [found] = (await plugin("swarms", "swarm", "-n", swarm.name, "-o", "json")).json()
    assert (found["info_hash"], found["complete"]) == (HASH.hex(), 3)


async def test_unknown_announcer_error_suggests_a_similar_name(plugin, swarm):
    status, _, err = await plugin("queue", "swarn", "-n", swarm.name)
    assert (status, err) == (2, "Error: Announcer swarn not found\nDid you mean swarm?\n")


@pytest.mark.parametrize(("method", "status"), [("Announce", 1), ("GetQueue", 0)])
async def test_access_check_evaluates_rules_for_announcer_methods(plugin, swarm, method, status):
    rules = [{"principal": "*", "methods": ["GetQueue"]}]
    await swarm.client.patch("Announcer", swarm.name, "swarm", {"spec": {"access": rules}})
    checked = await plugin("access", "announcer/swarm", "--check", "kubectl", method, "-n", swarm.name)
    assert checked.status == status
    assert f"AnnouncerService/{method}" in checked.out + checked.err
