"""The console's options in `forebay up`, and its access to services that require TLS."""

import socket

import pytest
from cryptography.x509 import DNSName

from integration.cli.command import forebay
from integration.console.installation import Installation, queue
from support.common.certificate_authority import CertificateAuthority
from support.common.console import console_session

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(("address", "remedy"), [("7600", "HOST:PORT"), ("0.0.0.0:7600", "--insecure")])
async def test_up_refuses_an_invalid_or_public_console_address(tmp_path, address, remedy):
    result = await forebay("up", "-f", tmp_path, "--console", address)
    assert (result.status, remedy in result.err) == (2, True)


async def test_console_shows_the_access_rule_that_would_allow_a_denied_call(tmp_path):
    tls = CertificateAuthority().write(tmp_path / "tls", "node", DNSName("node.example"))
    installation = Installation(tmp_path)
    installation.service("Store", "main", access=[{"principal": "node.example", "methods": ["Get*", "ListQueues"]}])
    for listener in installation.manifests[0]["spec"]["listeners"].values():
        listener["address"] = "127.0.0.1"
    installation.manifests.append(queue("orders"))
    with socket.create_server(("127.0.0.1", 0)) as busy:
        options = ("--tls", tls, "--console", f"127.0.0.1:{busy.getsockname()[1]}")
        async with installation.up(*options), console_session(installation.url) as console:
            await console.sees("/", "orders", '- principal: "node.example" methods: [LifecycleService/ListDetached]')
            for action, method in (("publish", "Publish"), ("purge", "Find")):
                status, text = await console.submit(f"/r/StoreQueue/default/orders/{action}", address="orders")
                assert (status, f"methods: [StoreService/{method}]" in text) == (403, True), text

            rule = installation.manifests[0]["spec"]["access"][0]
            rule["methods"] += ["LifecycleService/ListDetached", "StoreService/Find", "StoreService/DeleteMessages"]
            installation.reload()
            await console.sees("/", "No problems")
            await console.sees("/r/StoreQueue/default/orders/purge", "Selected: 0")
    assert installation.url.partition("token=")[2] not in str(installation.running.entries)
