"""Outfeed commands, with a real API server, a scripted service and a fake port-forward."""

import asyncio
import json
import signal
from contextlib import AsyncExitStack, asynccontextmanager

import pytest
from cryptography.x509 import DNSName

from forebay.common.errors import PermissionDeniedError
from forebay.common.grpc.status import as_status
from forebay.common.security.certificates import CertificateDirectory
from forebay.common.security.tls import server_credentials
from forebay.pb.outfeed.v1 import outfeed_pb2 as pb
from integration.client.scripted_outfeed import ScriptedOutfeed, listening
from support.common.ports import free_port

pytestmark = pytest.mark.slow

LOOPBACK = "127.0.0.1"


class DenyingOutfeed(ScriptedOutfeed):
    """An outfeed that denies every caller."""

    async def ListPeers(self, request, context):  # noqa: N802
        await context.abort_with_status(as_status(PermissionDeniedError("you may not call it"), "1"))


class OutfeedWithDeadLetters(ScriptedOutfeed):
    """An outfeed with refusals and one dead letter."""

    async def ListRefusals(self, request, context):  # noqa: N802
        refusals = [pb.Refusal(outcome=pb.REFUSED_REJECTED, text="439 too large", articles=7)]
        return pb.ListRefusalsResponse(peers=[pb.PeerRefusals(peer=name, refusals=refusals) for name in request.peers])

    async def ListDeadLetters(self, request, context):  # noqa: N802
        letter = pb.DeadLetter(message_id=request.message_ids[0], reason=f"501 {request.reason}")
        return pb.ListDeadLettersResponse(dead_letters=[letter])

    async def ReplayDeadLetters(self, request, context):  # noqa: N802
        return pb.ReplayDeadLettersResponse(entries=len(request.message_ids))


@pytest.fixture
def port():
    return free_port()


@pytest.fixture
async def hub(namespace, port, authority):
    """An Outfeed whose pod's gRPC port is a port of this machine."""
    await namespace.resource(
        "Outfeed", "hub", spec={"spillRef": {"name": "main"}, "listeners": {"grpc": {"port": port}}}
    )
    await namespace.pod("hub-outfeed-0", "outfeed", "hub")
    await namespace.issue(authority, "kubectl", DNSName("kubectl.client.forebay"))
    return namespace


@pytest.fixture
def serve(hub, port, authority, tmp_path):
    """Run a service in the place of the pod's, with a certificate for the name of its Service or another one."""

    @asynccontextmanager
    async def serve(service=None, name=f"hub-outfeed.{hub.name}.svc"):
        directory = authority.write(tmp_path / "server", "server", DNSName(name))
        credentials = server_credentials(CertificateDirectory(directory))
        async with listening(service or ScriptedOutfeed(), None, f"{LOOPBACK}:{port}", credentials):
            yield

    return serve


async def test_peers_command_prints_the_peers_that_the_service_reports(plugin, hub, serve):
    async with serve():
        found = (await plugin("peers", "hub", "west", "-n", hub.name, "-o", "json")).json()
        assert [peer["name"] for peer in found] == ["west"]
        assert (await plugin("peers", "hub", "-n", hub.name)).out.split().count("connected") == 2


async def test_explain_command_shows_which_peers_want_an_article(plugin, hub, serve, tmp_path):
    file = tmp_path / "some.article"
    file.write_bytes(b"Subject: x\r\n\r\n")
    async with serve():
        found = (await plugin("explain", "hub", file, "-n", hub.name, "-o", "json")).json()
    assert [(peer["peer"], peer["wanted"]) for peer in found["peers"]] == [("west", False)]


async def test_plugin_lists_refusals_and_dead_letters_and_replays_them(plugin, hub, serve):
    options = ("-n", hub.name, "-o", "json")
    async with serve(OutfeedWithDeadLetters()):
        (peer,) = (await plugin("refusals", "hub", "west", *options)).json()
        (letter,) = (await plugin("dead-letters", "hub", "west", "<1@a>", "--reason", "quota", *options)).json()
        replayed = (await plugin("replay", "hub", "west", "<1@a>", "<2@a>", *options)).json()
    assert (peer["peer"], peer["refusals"][0]["text"]) == ("west", "439 too large")
    assert (letter["message_id"], letter["reason"]) == ("<1@a>", "501 quota")
    assert replayed == {"entries": 2}


async def test_top_with_once_prints_one_sample_and_exits(plugin, hub, serve):
    async with serve():
        found = (await plugin("top", "hub", "--once", "-n", hub.name, "-o", "json")).json()
    assert [peer["name"] for peer in found["peers"]] == ["east", "west"]


async def test_plugin_rejects_a_server_certificate_for_another_name(plugin, hub, serve):
    async with serve(name=f"other-outfeed.{hub.name}.svc"):
        status, _, err = await plugin("peers", "hub", "-n", hub.name)
    assert status == 3
    assert f"kubectl logs hub-outfeed-0 -n {hub.name}" in err


async def test_permission_denied_error_suggests_the_access_command(plugin, hub, serve):
    async with serve(DenyingOutfeed()):
        status, _, err = await plugin("peers", "hub", "-n", hub.name)
    assert status == 1
    assert (
        err == f"Error: you may not call it\nList the access rules: kubectl forebay access outfeed/hub -n {hub.name}\n"
    )


async def test_pending_pod_error_suggests_kubectl_describe(plugin, hub):
    await hub.status("Pod", "hub-outfeed-0", phase="Pending")
    status, _, err = await plugin("peers", "hub", "-n", hub.name)
    assert status == 3
    assert "pod hub-outfeed-0 is not running (Pending)" in err
    assert f"kubectl describe pod hub-outfeed-0 -n {hub.name}" in err


async def test_command_fails_when_nothing_listens_in_the_pod(plugin, hub):
    status, _, err = await plugin("peers", "hub", "-n", hub.name)
    assert status == 1
    assert "pod is not running" in err


async def test_command_fails_when_the_client_certificate_secret_is_missing(plugin, hub):
    await hub.client.delete("Secret", hub.name, "hub-outfeed-client-kubectl")
    status, _, err = await plugin("peers", "hub", "-n", hub.name)
    assert status == 1
    assert "Secret hub-outfeed-client-kubectl does not exist" in err


@asynccontextmanager
async def top(plugin, hub):
    """Run `top` with JSON output."""
    process = await plugin.start("top", "hub", "-n", hub.name, "-o", "json")
    try:
        yield process
    finally:
        if process.returncode is None:
            process.kill()
        # Otherwise the pipes would keep the process from being waited for.
        await process.communicate()


async def shown(process):
    """The peers of the next line."""
    async with asyncio.timeout(60):
        line = await process.stdout.readline()
    return [peer["name"] for peer in json.loads(line)["peers"]]


@pytest.mark.parametrize(("number", "status"), [(signal.SIGTERM, 143), (signal.SIGHUP, 129), (signal.SIGINT, 130)])
async def test_top_exits_on_a_signal_without_leaving_temporary_files(plugin, hub, serve, number, status):
    async with serve(), top(plugin, hub) as process:
        assert await shown(process) == ["east", "west"]
        process.send_signal(number)
        _, err = await process.communicate()
        assert (process.returncode, err) == (status, b"")
    assert not [*plugin.temporary.iterdir()]


async def test_top_reconnects_after_the_service_restarts(plugin, hub, serve):
    async with AsyncExitStack() as stack:
        async with serve():
            # Only now: a service that has never answered is an error.
            process = await stack.enter_async_context(top(plugin, hub))
            assert await shown(process) == ["east", "west"]
        async with asyncio.timeout(60):
            while (sample := json.loads(await process.stdout.readline()))["peers"]:
                pass
            assert sample["problems"]
        async with serve(), asyncio.timeout(60):
            while not (peers := await shown(process)):
                pass
            assert peers == ["east", "west"]
