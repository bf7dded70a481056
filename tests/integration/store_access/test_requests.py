"""Request and reply with the ordinary permissions of a tenant."""

import pytest

from forebay.client import Store
from integration.store_access.clients import secure

pytestmark = pytest.mark.slow


async def test_tenant_needs_no_permission_for_its_reply_queue(server, authority, tmp_path):
    secure(server, authority)
    server.spec["virtualHosts"] = [{"name": "shop"}]
    worker = {"configure": "^prices", "read": "^prices", "write": "^amq[.]default$"}
    server.user("worker", "secret", permissions=[worker, worker | {"virtualHost": "shop"}])
    caller = {"write": "^amq[.]default$"}
    server.user("caller", "secret", permissions=[caller, caller | {"virtualHost": "shop"}])
    address = f"127.0.0.1:{server.listen('grpcs')}"
    await server.start()
    trust = tmp_path / "trust"
    trust.mkdir()
    (trust / "ca.crt").write_bytes(authority.pem)

    def connect(user):
        return Store.connect(address, trust, username=user, password="secret", virtual_host="shop")

    async with connect("worker") as responder, connect("caller") as requester:
        for host in ("", "/::"):
            await responder.declare_queue(f"{host}prices")
            async with responder.worker(f"{host}prices", lambda job: job.reply(job.body * 2)):
                assert (await requester.request("prices", "7", exchange=host)).body == b"77"
