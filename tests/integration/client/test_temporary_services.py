"""`TemporaryServices` runs the manifests that users have, and leaves nothing behind."""

import asyncio
import json
import sys
from contextlib import suppress

import psutil
import pytest

from forebay.api import v1alpha1
from forebay.client import ArgumentError
from forebay.client.router import DroppedError
from forebay.testing import StartError, TemporaryServices
from forebay.testing.manifests import DEFAULT_PORTS, OPTIONAL_PORTS, assign_ports, resource
from support.common.environment import CHECKOUT
from support.common.eventually import eventually

EXAMPLES = CHECKOUT / "examples"


@pytest.mark.parametrize("kind", DEFAULT_PORTS)
def test_default_ports_are_those_of_the_api(kind):
    model = getattr(v1alpha1, kind).model_fields["spec"].annotation.model_fields["listeners"].annotation
    defaults = model().model_dump(exclude={"relay"}, exclude_none=True)
    assert {name: each["port"] for name, each in defaults.items()} == DEFAULT_PORTS[kind]
    for name, port in OPTIONAL_PORTS.get(kind, {}).items():
        assert model.model_fields[name].annotation.__args__[0].model_fields["port"].default == port


def test_listener_does_not_keep_the_address_of_its_manifest():
    node = resource("ConduitNode", "press", {"listeners": {"udp": {"address": "192.0.2.1", "port": 7448}}})
    assign_ports([node], lambda: 20000)
    assert node["spec"]["listeners"]["udp"] == {"port": 20000}


@pytest.mark.slow
def test_routers_and_conduit_nodes_find_each_other_on_their_new_ports():
    with TemporaryServices(EXAMPLES / "router", EXAMPLES / "conduit" / "nodes.yaml") as services:
        services.router("west-0").thread("echo", lambda thread, message: thread.reply(message, "echo", b"17"))
        caller = services.router("east-0").thread("caller")
        oven, press = (services.conduit(name) for name in ("oven", "press"))
        subscription = oven.attach().subscribe("/a")
        press.attach().publisher("/a").deliver([b"18"])
        assert subscription.receive().samples == [b"18"]

        def answer():
            with suppress(DroppedError):  # The link may still be opening.
                return caller.request("echo@west", "ping", timeout=120).body

        assert asyncio.run(eventually(answer)) == b"17"
        oven.attach().answer("/state", lambda query: [(query.uri, b"19")])

        def replies():
            return [reply.payload for response in press.query("/state") for reply in response.replies]

        assert asyncio.run(eventually(replies)) == [b"19"]
        with pytest.raises(ArgumentError, match="matches 3 services: name one of Router east-0"):
            services.router()
        with pytest.raises(ArgumentError, match="listener"):
            services.address_of("Router", "east-0", listener="amqp")


@pytest.mark.slow
async def test_external_spill_is_replaced_keeps_its_data_in_an_outage_and_ends():
    spill = resource("Spill", "shared", {"url": "redis://127.0.0.1:1"})
    node = resource("ConduitNode", "plant", {"spillRef": {"name": "shared"}})
    async with TemporaryServices(spill, node) as services:
        services.conduit().create_subscription("kept", "/kept")
        services.stop()
        services.start()
        assert [each.name for each in services.conduit().subscriptions()] == ["kept"]
        [valkey] = psutil.Process(services._process.pid).children()
    assert not valkey.is_running()
    assert "url" in spill["spec"]


@pytest.mark.parametrize(
    ("name", "content", "problem"),
    [
        ("a.yaml", "a: [", "cannot read the manifest"),
        ("a.yaml", "&a [*a]", "cannot read the manifest"),
        ("a.yaml", "2020-01-01: a", "cannot read the manifest"),
        ("a.json", "{", "cannot read the manifest"),
        ("a.yaml", "- 1", "without a `kind`"),
        ("a.yaml", "", "have no service"),
        ("kustomization.yaml", "patches: [{path: a.yaml}]", "kubectl kustomize"),
    ],
)
def test_unusable_manifest_is_named(tmp_path, name, content, problem):
    (tmp_path / name).write_text(content)
    with pytest.raises(StartError, match=problem), TemporaryServices(tmp_path):
        pass


@pytest.mark.slow
def test_services_run_a_kustomization_with_the_values_that_helm_writes(tmp_path):
    (tmp_path / "kustomization.yaml").write_text("resources: [store.yaml]")
    store = json.dumps(resource("Store", "shop", {}))
    queue = """
apiVersion: forebay.dev/v1alpha1
kind: StoreQueue
metadata: {name: y, namespace: null, annotations: {note: \U0001f680}}
spec: {storeRef: {name: shop}, deliveryLimit: 1e+02, alwaysPersistent: y, ackTimeout: null}
"""
    (tmp_path / "store.yaml").write_text(f"{store}\n---{queue}", "utf-16")
    with TemporaryServices(tmp_path) as services:
        assert services.store().queue("y").status.name == "y"


def test_missing_parts_are_named_with_their_remedy(monkeypatch):
    monkeypatch.setitem(sys.modules, "yaml", None)
    with pytest.raises(StartError, match="pip install pyyaml"), TemporaryServices(EXAMPLES / "store"):
        pass
    monkeypatch.setattr("forebay.testing.temporary_services.find_spec", lambda _: None)
    monkeypatch.setenv("PATH", "")
    with pytest.raises(StartError, match="install Forebay"), TemporaryServices():
        pass


@pytest.mark.slow
def test_invalid_field_is_named():
    with pytest.raises(StartError, match="listeners"), TemporaryServices(resource("Router", "a", {"listeners": 5})):
        pass
