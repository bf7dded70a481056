"""Applying configuration to a running service over gRPC."""

import grpc
import pytest
from grpc.aio import AioRpcError

from forebay.common.grpc.status import from_rpc_error
from forebay.pb.config.v1.config_pb2 import ApplyRequest, GetStatusRequest
from forebay.pb.config.v1.config_pb2_grpc import ConfigServiceStub
from forebay.runtime import ConfigDocument, Degradation
from forebay.runtime.config.document import encode
from integration.runtime.echo import connected, hosted

pytestmark = pytest.mark.slow


@pytest.fixture
def stub(client):
    return ConfigServiceStub(client.channel.get())


def document(revision, *names):
    return ConfigDocument(revision, tuple({"name": name} for name in names))


def request(revision, *names):
    return ApplyRequest(revision=revision, document=encode(document(revision, *names)))


async def test_apply_returns_a_result_for_each_resource(stub):
    response = await stub.Apply(request(4, "good", "bad"))
    assert (response.revision, response.ignored) == (4, False)
    good, bad = response.results
    assert (good.kind, good.name, good.uid, good.generation, good.applied) == ("Echo", "good", "uid-1", 4, True)
    assert good.warnings == ["spec.new is unknown"]
    assert not bad.applied
    assert (bad.violations[0].field, bad.violations[0].description) == ("name", "is bad, give another")


async def test_apply_ignores_a_stale_revision_and_returns_the_current_one(stub, service):
    await stub.Apply(request(4, "good"))
    response = await stub.Apply(request(4, "bad"))
    assert (response.revision, response.ignored) == (4, True)
    assert response.results[0].name == "good"
    assert service.events == ["start", "apply 4"]


async def test_apply_rejects_a_malformed_document_and_keeps_the_revision(stub):
    with pytest.raises(AioRpcError) as caught:
        await stub.Apply(ApplyRequest(revision=1, document=b"garbage"))
    assert caught.value.code() is grpc.StatusCode.INVALID_ARGUMENT
    assert from_rpc_error(caught.value).reason == "INVALID_DOCUMENT"
    assert (await stub.GetStatus(GetStatusRequest())).revision == 0


async def test_status_reports_revision_resources_and_degradations(stub, service):
    await stub.Apply(request(2, "good"))
    service.degraded = [Degradation("SpillUnavailable", "Redis is away", "Spill", "main"), Degradation("DiskFull", "x")]
    status = await stub.GetStatus(GetStatusRequest())
    assert (status.service, status.revision, status.ready) == ("echo", 2, True)
    assert status.version
    assert status.resources[0].name == "good"
    found = [(each.reason, each.message, each.kind, each.name) for each in status.degradations]
    assert found == [("SpillUnavailable", "Redis is away", "Spill", "main"), ("DiskFull", "x", "", "")]


async def test_initial_config_document_is_applied_at_startup(service):
    async with hosted(service, document=document(9, "good")) as host, connected(host) as client:
        status = await ConfigServiceStub(client.channel.get()).GetStatus(GetStatusRequest())
        assert (status.revision, status.resources[0].name) == (9, "good")
        assert service.events == ["start", "apply 9"]


async def test_local_and_grpc_applies_share_one_revision_sequence(host, stub, service):
    await host.configuration.apply(document(5, "good"))
    assert (await stub.Apply(request(5))).ignored
    assert not (await stub.Apply(request(6))).ignored
    assert not await host.configuration.apply(document(6))
