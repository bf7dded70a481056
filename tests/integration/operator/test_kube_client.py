"""The operator's client against a real API server."""

from contextlib import aclosing

import pytest
from aiohttp import web

from forebay_operator.errors import ConflictError, ForbiddenError, InvalidError, NotFoundError, UnavailableError
from forebay_operator.kube import KubeClient, connect
from forebay_operator.kube.client import MAX_ATTEMPTS, PAGE_SIZE
from forebay_operator.kube.kinds import OUTFEED, POD, SECRET, SERVICE_MONITOR
from support.common.eventually import eventually
from support.common.ports import free_port
from support.kube.access import Access

pytestmark = pytest.mark.slow


@pytest.fixture
async def client(apiserver, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(apiserver.kubeconfig))
    client = KubeClient(await connect())
    yield client
    await client.close()


@pytest.fixture
def namespace(apiserver):
    return apiserver.namespace("client")


@pytest.fixture
def secret(namespace):
    def make(name="one", **data):
        metadata = {"name": name, "namespace": namespace}
        return {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "type": "Opaque", "data": data}

    return make


async def test_missing_object_makes_find_return_none_and_get_raise(client, namespace):
    assert await client.find(SECRET, namespace, "none") is None
    with pytest.raises(NotFoundError, match="none"):
        await client.get(SECRET, namespace, "none")


async def test_version_of_an_object_is_read_without_its_content(client, namespace, secret):
    assert await client.version_of(SECRET, namespace, "one") == ""
    created = await client.create(secret(a="AA=="))
    assert await client.version_of(SECRET, namespace, "one") == created["metadata"]["resourceVersion"]


async def test_list_and_watch_of_metadata_transfer_no_values(client, namespace, secret):
    assert (await client.snapshot(SECRET, namespace, dict, metadata_only=True))[0] == []
    first = await client.create(secret(a="AA=="))
    [listed], version = await client.snapshot(SECRET, namespace, dict, metadata_only=True)
    large = secret("two", a="AA==")
    large["metadata"]["annotations"] = {"note": "x" * 200_000}
    await client.create(large)
    await client.delete(first, "Background")
    async with aclosing(client.watch_metadata(SECRET, namespace, version)) as events:
        seen = [await anext(events), await anext(events)]
    assert [(event, body["metadata"]["name"]) for event, body in seen] == [("ADDED", "two"), ("DELETED", "one")]
    assert not any("data" in body for body in (listed, *dict(seen).values()))


async def test_cached_version_follows_a_quiet_patch(client, namespace, secret):
    async def is_cached(version):
        return await client.version_of(SECRET, namespace, "one", cached=True) == version

    assert await is_cached("")
    await client.create(secret(a="AA==", b="AA=="))
    version = await client.patch_quietly(SECRET, namespace, "one", {"data": {"a": None, "c": "AQ=="}})
    found = await client.get(SECRET, namespace, "one")
    assert (found["data"], found["metadata"]["resourceVersion"]) == ({"b": "AA==", "c": "AQ=="}, version)
    await eventually(lambda: is_cached(version))


async def test_client_creates_applies_and_deletes_an_object(client, namespace, secret):
    created = await client.create(secret(a="AA=="))
    changed = await client.apply(secret(a="AQ=="))
    assert changed["metadata"]["uid"] == created["metadata"]["uid"]
    assert (await client.get(SECRET, namespace, "one"))["data"] == {"a": "AQ=="}
    await client.delete(changed, "Background")
    assert await client.find(SECRET, namespace, "one") is None
    await client.delete(changed, "Background")


async def test_creating_an_existing_object_raises_conflict(client, secret):
    await client.create(secret())
    with pytest.raises(ConflictError):
        await client.create(secret())


async def test_reapplying_an_unchanged_object_keeps_its_resource_version(client, secret):
    first = await client.apply(secret(a="AA=="))
    assert (await client.apply(secret(a="AA==")))["metadata"]["resourceVersion"] == first["metadata"]["resourceVersion"]


async def test_apply_with_a_stale_resource_version_raises_conflict(client, secret):
    read = await client.create(secret(a="AA=="))
    await client.apply(secret(a="AQ=="))
    stale = secret(a="Ag==")
    stale["metadata"]["resourceVersion"] = read["metadata"]["resourceVersion"]
    with pytest.raises(ConflictError):
        await client.apply(stale)


async def test_delete_raises_conflict_if_the_object_was_recreated(client, namespace, secret):
    first = await client.create(secret())
    await client.delete(first, "Background")
    await client.create(secret())
    with pytest.raises(ConflictError):
        await client.delete(first, "Background")


async def test_status_patch_succeeds_unless_the_resource_version_is_stale(client, namespace):
    body = {
        "apiVersion": OUTFEED.api_version,
        "kind": OUTFEED.kind,
        "metadata": {"name": "hub", "namespace": namespace},
        "spec": {"spillRef": {"name": "main"}},
    }
    created = await client.create(body)
    patch = {"metadata": {"resourceVersion": created["metadata"]["resourceVersion"]}, "status": {"revision": 3}}
    patched = await client.patch(OUTFEED, namespace, "hub", patch, "status")
    assert patched["status"]["revision"] == 3
    with pytest.raises(ConflictError):
        await client.patch(OUTFEED, namespace, "hub", {**patch, "status": {"revision": 4}}, "status")


async def test_creating_an_invalid_object_raises_invalid_error(client, secret):
    with pytest.raises(InvalidError, match="Invalid value"):
        await client.create(secret("Not_A_Name"))


async def test_list_all_reads_every_page(client, namespace, secret):
    names = {f"secret-{number}" for number in range(PAGE_SIZE + 20)}
    for name in names:
        await client.create(secret(name))
    before = client.requests["list", "secrets"]
    found = await client.list_all(SECRET, namespace)
    assert {body["metadata"]["name"] for body in found} == names
    assert {body["kind"] for body in found} == {"Secret"}
    assert client.requests["list", "secrets"] == before + 2


async def test_list_all_filters_by_label_selector(client, namespace, secret):
    labeled = secret("labeled")
    labeled["metadata"]["labels"] = {"a": "b"}
    await client.create(labeled)
    await client.create(secret("bare"))
    found = await client.list_all(SECRET, namespace, "a=b")
    assert [body["metadata"]["name"] for body in found] == ["labeled"]


async def test_client_reports_which_kinds_the_api_server_serves(client):
    assert await client.serves(POD)
    assert await client.serves(OUTFEED)
    assert not await client.serves(SERVICE_MONITOR)


async def test_request_without_rbac_permission_raises_forbidden(apiserver, namespace, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(apiserver.account(namespace, "default").kubeconfig))
    client = KubeClient(await connect())
    try:
        with pytest.raises(ForbiddenError, match="cannot get resource"):
            await client.get(SECRET, namespace, "one")
    finally:
        await client.close()


class BusyServer:
    """Fails a given number of requests as busy, then succeeds."""

    def __init__(self, refusals, status=429, **headers):
        self.refusals, self.status, self.headers, self.requests = refusals, status, headers, 0

    async def answer(self, request):
        self.requests += 1
        if self.requests <= self.refusals:
            return web.json_response({"message": "busy"}, status=self.status, headers=self.headers)
        return web.json_response({"metadata": {"name": "one"}})


@pytest.fixture
async def busy(tmp_path, monkeypatch):
    """Provide a function that starts a busy server and returns a client and its recorded successes."""
    runners, clients, successes = [], [], []

    async def start(server):
        application = web.Application()
        application.router.add_route("*", "/{path:.*}", server.answer)
        runner, port = web.AppRunner(application), free_port()
        await runner.setup()
        runners.append(runner)
        await web.TCPSite(runner, "127.0.0.1", port).start()
        access = Access(tmp_path, f"http://127.0.0.1:{port}", tmp_path / "none", "busy", "token")
        monkeypatch.setenv("KUBECONFIG", str(access.kubeconfig))
        clients.append(KubeClient(await connect(), lambda: successes.append(1)))
        return clients[-1], successes

    yield start
    for client in clients:
        await client.close()
    for runner in runners:
        await runner.cleanup()


@pytest.mark.parametrize("status", [429, 500, 503])
async def test_request_to_a_busy_api_server_is_retried(busy, status):
    server = BusyServer(2, status)
    client, successes = await busy(server)
    assert await client.get(SECRET, "news", "one")
    assert server.requests == 3
    assert successes == [1]


async def test_request_raises_unavailable_after_the_maximum_attempts(busy):
    server = BusyServer(100)
    client, successes = await busy(server)
    with pytest.raises(UnavailableError, match="busy"):
        await client.get(SECRET, "news", "one")
    assert server.requests == MAX_ATTEMPTS
    assert successes == []


async def test_unreachable_api_server_raises_unavailable(busy):
    client, _ = await busy(BusyServer(0))
    client._api.configuration.host = f"http://127.0.0.1:{free_port()}"
    with pytest.raises(UnavailableError, match="no answer"):
        await client.get(SECRET, "news", "one")


async def test_client_can_read_but_not_write_after_losing_leadership(busy, secret):
    server = BusyServer(0)
    client, _ = await busy(server)
    client.may_write = lambda: False
    assert await client.get(SECRET, "news", "one")
    with pytest.raises(UnavailableError, match="no longer the leader"):
        await client.apply(secret())
    assert server.requests == 1
