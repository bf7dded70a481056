"""Commands that do not use the shared quick start deployment."""

import ipaddress
import signal

import pytest
from cryptography import x509

from integration.cli.command import ARTICLES, forebay, quickstart, started
from support.common.certificate_authority import CertificateAuthority

pytestmark = pytest.mark.slow


async def test_serve_runs_a_single_service_and_reloads_on_sighup(tmp_path):
    port = quickstart(tmp_path)
    arguments = ("serve", "outfeed", "-f", tmp_path, "--name", "hub", "--data", tmp_path / "data")
    async with started(*arguments, "--http", "127.0.0.1:0") as running:
        assert (await running.logged("ready"))["grpc_port"] == port
        running.process.send(signal.SIGHUP)
        await running.logged("configuration applied", times=2)
        assert await running.ended() == 0


async def test_with_tls_only_the_operator_may_apply_but_others_may_use_the_service(tmp_path):
    authority, local = CertificateAuthority(), x509.IPAddress(ipaddress.ip_address("127.0.0.1"))
    server, operator, user = [
        authority.write(tmp_path / name, name, local, x509.DNSName(f"{name}.test"))
        for name in ("hub", "operator", "ann")
    ]
    port = quickstart(tmp_path / "files")
    hub = tmp_path / "files" / "outfeeds.yaml"
    hub.write_text(hub.read_text().replace(f"{{port: {port}}}", f"{{port: {port}, address: 127.0.0.1}}"))
    files = ("-f", tmp_path / "files", "--data", tmp_path / "data")
    connection_options = ("--address", f"127.0.0.1:{port}", "--tls")
    async with started(
        "serve", "outfeed", *files, "--name", "hub", "--tls", server, "--operator", "operator.test"
    ) as hub:
        await hub.logged("ready")
        assert (await forebay("outfeed", "peers", *connection_options, user)).status == 0
        refused = await forebay("apply", *files, *connection_options, user)
        assert refused.status == 1
        assert "ann.test may not call forebay.config.v1.ConfigService/Plan: only the operator may" in refused.err
        applied = await forebay("apply", *files, *connection_options, operator)
        assert applied.status == 0, applied.err


@pytest.mark.parametrize("arguments", [["peers"], ["offer", min(ARTICLES.glob("*.article")), "--retry-timeout", "0"]])
async def test_command_exits_with_status_3_when_the_service_is_unavailable(arguments, tmp_path):
    result = await forebay("outfeed", *arguments, FOREBAY_OUTFEED=f"unix:{tmp_path}/none")
    assert result.status == 3
    assert "Check that the service is running." in result.err
    assert "Traceback" not in result.err


async def test_the_shell_completes_commands():
    result = await forebay(_FOREBAY_COMPLETE="complete_bash", COMP_WORDS="forebay outfeed pa", COMP_CWORD="2")
    assert result.out.split() == ["pause"]
