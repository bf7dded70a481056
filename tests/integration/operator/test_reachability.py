"""Who can use which port under default settings. The table's rows are the ports of the running pods.

The services are real. The NetworkPolicies are the operator's, and are evaluated here instead of being enforced.
`make test-lockdown` enforces them.
"""

import asyncio
from contextlib import suppress
from functools import partial
from pathlib import Path

import pytest
import pytest_asyncio

from forebay.api.generated_credentials import CONDUIT_KEY, CONDUIT_SECRET
from forebay.api.kinds import SERVICE_KINDS
from forebay.api.v1alpha1 import KINDS
from support.common.certificate_authority import mount
from support.kube import port_probes as probes
from support.kube.operator_namespace import resource, secret, storequeue
from support.kube.policy_rules import Pod, admits, pods_of

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="module")]

OUTSIDER, FOREIGN, SERVICE, UNLISTED, LISTED = CALLERS = (
    "outsider",
    "pod of another namespace",
    "another service",
    "unlisted client",
    "listed client",
)
NOBODY = frozenset()
NAMESPACE = {SERVICE, UNLISTED, LISTED}
PORTS = {
    ("*", "grpc"): (probes.call, {LISTED}),
    ("*", "health"): (probes.metrics, NAMESPACE),
    ("store", "grpcs"): (probes.call, NOBODY),
    ("store", "amqp"): (probes.amqp, NOBODY),
    ("store", "amqps"): (partial(probes.amqp, tls=True), NOBODY),
    ("store", "mqtt"): (probes.mqtt, NOBODY),
    ("store", "mqtts"): (partial(probes.mqtt, tls=True), NOBODY),
    ("store", "ws"): (probes.websocket, NOBODY),
    ("store", "wss"): (partial(probes.websocket, tls=True), NOBODY),
    ("store", "management"): (probes.management, NOBODY),
    ("outfeed", "nntp"): (probes.nntp, NOBODY),
    ("announcer", "http"): (probes.http_announce, NAMESPACE),
    ("announcer", "udp"): (probes.datagram_announce, NAMESPACE),
    ("router", "tcp"): (probes.router_socket, {LISTED}),
    ("router", "udp"): (probes.router_link, NOBODY),
    ("conduitnode", "udp"): (probes.conduit, NOBODY),
    ("conduitnode", "tcp"): (partial(probes.conduit, transport="tcp"), NOBODY),
    ("conduitnode", "multicast"): (probes.conduit, NOBODY),
    ("valkey", "tls"): (probes.valkey, NOBODY),
}
"""By the kind of pod and the name of the port: how to ask it, and who gets in."""
RELAY = "store", "relay"
"""Only mirrors open this port, and they need a real node. The tests of the mirrors cover it."""
END = {"store": {"name": "main", "queue": "jobs"}}
REQUIRED = {
    "Outfeed": {"spillRef": {"name": "main"}},
    "Shovel": {"source": END, "destination": {"store": {"name": "main", "queue": "done"}}},
}
REQUIRED_BY_LISTENER = {("Router", "udp"): {"keyFrom": {"secretRef": {"name": "links", "key": "key"}}}}


def listeners_of(kind):
    spec = KINDS[kind].model_fields["spec"].annotation
    return {field.alias: field for field in spec.model_fields["listeners"].annotation.model_fields.values()}


def manifest(kind):
    """Return the shortest manifest that has every listener of a kind, and one client."""
    optional = (name for name, field in listeners_of(kind).items() if field.default is None)
    listeners = {name: REQUIRED_BY_LISTENER.get((kind, name), {}) for name in optional}
    clients = ["till", f"only-{kind.lower()}"]
    return resource(kind, "main", listeners=listeners, clients=clients, **REQUIRED.get(kind, {}))


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def deployed(shared_cluster):
    others = resource("Spill", "main", managed={}), secret("links", key="k" * 32)
    queues = (storequeue(name, "main") for name in ("jobs", "done"))
    await shared_cluster.apply(*others, *queues, *map(manifest, SERVICE_KINDS))
    await shared_cluster.until_ready(within=200)
    return shared_cluster


def declared_ports(pod):
    ports = (port for container in pod["spec"]["containers"] for port in container.get("ports", ()))
    return {port["name"]: f"{port['protocol'].lower()}/{port['containerPort']}" for port in ports}


def listening_ports(address):
    """Return the ports on which the pod with this address listens, other than on loopback."""
    for net in Path("/proc").glob("[0-9]*/net"):
        with suppress(OSError):
            if f"{address}\n              /32 host LOCAL" in (net / "fib_trie").read_text():
                return {port for name in ("tcp", "tcp6", "udp", "udp6") for port in _listening(net / name)}
    raise AssertionError(f"no process has the address {address}")


def _listening(table):
    protocol = table.name[:3]
    for line in table.read_text().splitlines()[1:]:
        _, local, _, state, *_ = line.split()
        host, port = local.split(":")
        is_loopback = host.endswith("7F") or host == "0" * 24 + "01000000"
        if state == {"tcp": "0A", "udp": "07"}[protocol] and not is_loopback:
            yield f"{protocol}/{int(port, 16)}"


async def callers_of(cluster, role, pods):
    """Return each caller's pod and its certificate, as the pods of one kind see them."""
    other = "announcer" if role != "announcer" else "router"
    own = role if role != "valkey" else "store"
    inside = Pod("192.0.2.1", cluster.namespace, {}, pods[f"main-{other}-0"].namespace_labels, {})
    foreign = Pod("192.0.2.2", "other", pods[f"main-{other}-0"].labels, {"kubernetes.io/metadata.name": "other"}, {})
    secrets = {
        SERVICE: f"main-{other}-tls",
        UNLISTED: f"main-{other}-client-only-{other}",
        LISTED: f"main-{own}-client-till",
    }
    found = {OUTSIDER: (Pod("198.51.100.1", "", {}, {}, {}), None), FOREIGN: (foreign, None)}
    for caller, name in secrets.items():
        certificate = mount(cluster.directory / f"{role}-{name}", await cluster.secret(name))
        found[caller] = pods[f"main-{other}-0"] if caller == SERVICE else inside, certificate
    return found


async def test_table_has_every_listener_of_every_kind():
    kinds = {(kind.lower(), name) for kind in SERVICE_KINDS for name in listeners_of(kind)}
    assert {key for key in kinds if key not in PORTS and ("*", key[1]) not in PORTS} == {RELAY}


async def test_no_service_is_exposed(deployed):
    services = await deployed.client.list("Service", deployed.namespace)
    assert {service["spec"]["type"] for service in services} == {"ClusterIP"}


@pytest.mark.parametrize("role", [*map(str.lower, SERVICE_KINDS), "valkey"])
async def test_each_port_admits_only_the_callers_in_the_table(deployed, role):
    bodies = await deployed.client.list("Pod", deployed.namespace)
    namespace = await deployed.client.get("Namespace", "", deployed.namespace)
    pods = dict(zip((body["metadata"]["name"] for body in bodies), pods_of(namespace, bodies), strict=True))
    policies = await deployed.client.list("NetworkPolicy", deployed.namespace)
    pod = pods[f"main-{role}-0"]
    ports = declared_ports(await deployed.client.get("Pod", deployed.namespace, f"main-{role}-0"))
    assert listening_ports(pod.ip) == set(ports.values())
    callers = await callers_of(deployed, role, pods)
    authorities = (await deployed.secret("main-valkey" if role == "valkey" else f"main-{role}-tls"))["ca.crt"]
    rows = {name: PORTS.get((role, name)) or PORTS["*", name] for name in ports}

    async def cell(name, caller):
        source, certificate = callers[caller]
        port = int(ports[name].split("/")[1])
        target = probes.Target(pod.ip, port, f"main-{role}.{deployed.namespace}.svc", authorities, certificate)
        return admits(pod, ports[name], source, policies), await asyncio.wait_for(rows[name][0](target), 120)

    for name, (_, expected) in rows.items():
        cells = dict(zip(CALLERS, await asyncio.gather(*(cell(name, caller) for caller in CALLERS)), strict=True))
        assert {caller for caller, (is_reached, _) in cells.items() if is_reached} <= NAMESPACE, name
        # Not every cluster enforces policies, so a port that asks for credentials must do without them.
        admitted = {
            caller
            for caller, (is_reached, gets_in) in cells.items()
            if gets_in and (is_reached or expected != NAMESPACE)
        }
        assert admitted == expected, name
        assert all(cells[caller][0] for caller in expected), name


async def test_conduit_probe_gets_in_with_the_shared_key(deployed):
    pod = await deployed.client.get("Pod", deployed.namespace, "main-conduitnode-0")
    key = (await deployed.secret(CONDUIT_SECRET))[CONDUIT_KEY]
    assert await probes.conduit(probes.Target(pod["status"]["podIP"], 7448, "", b"", None), keys={0: key})
