"""Routers on a real cluster: a domain of three pods, another one in another namespace, and processes in pods."""

import base64

import pytest
from cryptography.x509 import DNSName

from e2e.cluster import Body, Cluster, until
from e2e.namespace import ClusterNamespace, condition
from e2e.plugin import plugin
from e2e.release import Release
from e2e.router_pods import TLS, logged, member_pod, numbers, pod_of, request_from_pod, running, service_of
from support.common.certificate_authority import CertificateAuthority
from support.common.eventually import eventually
from support.kube.operator_namespace import router_manifest, routerlink, secret

pytestmark = pytest.mark.long("further cases of a service that the tour calls")

NAMESPACE = "forebay-e2e-router"
FAR_NAMESPACE = "forebay-e2e-router-far"
NAMESPACES = [NAMESPACE, FAR_NAMESPACE]
CHAT, FAR = "chat", "far"
"""Routers of the domains near, of three pods, and distant, in the other namespace."""
ECHO, ASKER, FRAIL, DISTANT = "echo", "asker", "frail", "distant-echo"
PODS = [f"{CHAT}-router-{number}" for number in range(3)]
NAMES = {CHAT: NAMESPACE, FAR: FAR_NAMESPACE}
LINK_KEY = "an octet string of more than sixteen"


def certificate(authority: CertificateAuthority, router: str) -> Body:
    """Build a cert-manager-style Secret for a Router. Both Routers trust its CA."""
    namespace = NAMES[router]
    main = f"{router}-router"
    names = f"{main}.{namespace}.svc", f"*.{main}-pods.{namespace}.svc", "localhost"
    chain, key = authority.issue(main, *map(DNSName, names))
    files = {"tls.crt": chain, "tls.key": key, "ca.crt": authority.pem}
    data = {name: base64.b64encode(content).decode() for name, content in files.items()}
    return {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": f"{router}-own"}, "type": "Opaque", "data": data}


@pytest.fixture(scope="module")
def far(release: Release, cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> ClusterNamespace:
    """The namespace of the other domain."""
    return ClusterNamespace(cluster, FAR_NAMESPACE, tmp_path_factory.mktemp("far"))


@pytest.fixture(scope="module")
def near(
    release: Release, cluster: Cluster, far: ClusterNamespace, tmp_path_factory: pytest.TempPathFactory
) -> ClusterNamespace:
    """Both domains with their links and processes, Ready."""
    near, authority = (
        ClusterNamespace(cluster, NAMESPACE, tmp_path_factory.mktemp("near")),
        CertificateAuthority("links of both"),
    )
    key = {"secretRef": {"name": "links", "key": "key"}}
    links = [{"principal": f"{router}-router.{name}.svc", "methods": ["Link"]} for router, name in NAMES.items()]
    access = [{"principal": "@forebay"}, {"principal": "@clients"}, *links]
    common = {"clients": ["bot"], "access": access, "listeners": {"udp": {"keyFrom": key}}}
    for namespace, router, domain, replicas in ((near, CHAT, "near", 3), (far, FAR, "distant", 1)):
        namespace.apply(certificate(authority, router), secret("links", key=LINK_KEY))
        tls = {"secretRef": {"name": f"{router}-own"}, "trustClients": True}
        namespace.apply(router_manifest(router, domain=domain, replicas=replicas, tls=tls, **common))
    near.apply(routerlink(FAR, "distant", service_of(FAR, FAR_NAMESPACE), router=CHAT))
    near.until_ready()
    until(lambda: condition(near.get("routerlink", FAR), "LinkDown").get("reason") == "Up")
    bot = f"{CHAT}-router-client-bot"
    near.apply(
        member_pod(release, ECHO, bot, "echo", routers(2, 1, 0), TLS, "echo"),
        member_pod(release, FRAIL, bot, "echo", routers(1), TLS, "frail"),
        member_pod(release, ASKER, bot),
    )
    far.apply(
        member_pod(release, DISTANT, f"{FAR}-router-client-bot", "echo", service_of(FAR, FAR_NAMESPACE), TLS, "distant")
    )
    until(lambda: all(is_attached(near, name) for name in (ECHO, FRAIL)) and is_attached(far, DISTANT))
    until(lambda: near.pod_ready(ASKER))
    return near


def routers(*numbers: int) -> str:
    """Pods of the near domain, in the order in which a process tries them."""
    return ",".join(pod_of(CHAT, NAMESPACE, number) for number in numbers)


def is_attached(namespace: ClusterNamespace, pod: str) -> bool:
    return any(line["what"] == "ready" for line in logged(namespace, pod))


def test_resources_report_observed_generation_and_ready_reason(near: ClusterNamespace):
    for kind, name in (("router", CHAT), ("routerlink", FAR)):
        body = near.get(kind, name)
        assert body["status"]["observedGeneration"] == body["metadata"]["generation"]
        assert condition(body, "Ready")["reason"] == "Applied"
    assert condition(near.get("router", CHAT), "Degraded")["status"] == "False"


def test_router_pods_have_no_token_or_claims_and_share_a_disruption_budget(near: ClusterNamespace):
    body = near.get("statefulset", f"{CHAT}-router")
    assert body["status"]["readyReplicas"] == 3
    assert "volumeClaimTemplates" not in body["spec"]
    assert body["spec"]["template"]["spec"]["automountServiceAccountToken"] is False
    assert near.get("poddisruptionbudget", f"{CHAT}-router")["spec"]["maxUnavailable"] == 1


@pytest.mark.parametrize("number", range(3))
def test_request_reaches_a_thread_through_any_router_pod(near: ClusterNamespace, number: int):
    assert request_from_pod(near, ASKER, routers(number), "echo", "hello") == {"what": "reply", "text": "hello"}


def test_a_message_goes_to_the_other_domain_and_its_reply_comes_back(near: ClusterNamespace):
    reply = request_from_pod(near, ASKER, service_of(CHAT, NAMESPACE), "distant@distant", "far away")
    assert reply == {"what": "reply", "text": "far away"}


def test_processes_of_the_other_domain_reach_this_one_by_the_same_link(near: ClusterNamespace, far: ClusterNamespace):
    reply = request_from_pod(far, DISTANT, service_of(FAR, FAR_NAMESPACE), "echo@near", "from afar")
    assert reply == {"what": "reply", "text": "from afar"}


async def thread_routers(near: ClusterNamespace, pod: str) -> dict[str, str]:
    async with near.router(CHAT, pod) as client:
        return {thread.name: thread.router async for thread in client.threads()}


async def test_every_router_pod_lists_all_threads_with_their_routers(near: ClusterNamespace):
    for pod in PODS:
        assert await thread_routers(near, pod) == {"echo@near": PODS[2], "frail@near": PODS[1]}


async def test_kubectl_plugin_lists_router_threads_and_routes(near: ClusterNamespace):
    shown = (await plugin(near, "threads", CHAT, "--routers")).json()
    assert {thread["name"] for thread in shown["threads"]} == {"echo@near", "frail@near"}
    assert [route["domain"] for route in shown["router"]["routes"]] == ["distant"]


@pytest.mark.parametrize("force", [True, False], ids=["killed", "deleted"])
async def test_messages_are_handled_once_or_reported_dropped_when_a_router_pod_is_deleted(
    near: ClusterNamespace, force: bool
):
    recipient_pod = (await thread_routers(near, PODS[0]))["echo@near"]
    begun = len(logged(near, ECHO))
    with running(near, ASKER, "load", routers(0, 1), TLS, "echo") as load:
        load.until("sent", 200)
        near.replace_pod(recipient_pod, force=force)
        load.until("sent", len(load.events("sent")) + 200)
        load.send_line()
        load.until("flushed")
        sent, dropped = numbers(load.lines, "sent"), [line["sequence"] for line in load.events("dropped")]
    handled = numbers(logged(near, ECHO)[begun:], "handled")
    assert len(handled) == len(set(handled)), "handled twice"
    # With one sender and one recipient, each number equals its sequence number.
    assert set(sent) == set(handled) | set(dropped)
    assert handled == sorted(handled)
    near.until_ready()

    async def have_returned() -> bool:
        return (await thread_routers(near, PODS[0])).keys() >= {"echo@near", "frail@near"}

    await eventually(have_returned, within=120, every=1)


def test_udp_link_delivers_messages_through_the_links_service(near: ClusterNamespace):
    udp_spec = {"transport": "udp", "addresses": [f"{FAR}-links.{FAR_NAMESPACE}.svc:7720"]}
    near.edit("routerlink", FAR, **udp_spec)
    until(lambda: condition(near.get("routerlink", FAR), "LinkDown").get("reason") == "Up", within=120)
    assert (
        request_from_pod(near, ASKER, service_of(CHAT, NAMESPACE), "distant@distant", "datagrams")["text"]
        == "datagrams"
    )
    near.edit("routerlink", FAR, transport="grpc", addresses=[service_of(FAR, FAR_NAMESPACE)])
    until(lambda: condition(near.get("routerlink", FAR), "LinkDown").get("reason") == "Up", within=120)


async def test_killed_process_triggers_a_crash_event_and_an_alarm_on_every_router(near: ClusterNamespace):
    with running(near, ASKER, "load", routers(0), TLS, "echo") as watcher:
        watcher.until("ready")
        near.cluster("delete", "pod", FRAIL, "-n", near.namespace, "--grace-period=0", "--force", "--wait=false")
        [crash] = watcher.until("crashed", within=60)
        watcher.send_line()
        watcher.until("flushed")
    assert crash["threads"] == ["frail@near"]
    for pod in PODS:
        async with near.router(CHAT, pod) as client:
            alarms = [each for each in await client.alarms() if each.name == "skal-process-crashed"]
        assert any("frail" in each.origin for each in alarms), alarms
    assert "skal-process-crashed" in {alarm["name"] for alarm in (await plugin(near, "alarms", CHAT)).json()}


def test_scaling_a_router_keeps_routing_without_restarting_the_remaining_pods(near: ClusterNamespace):
    before = {name: uid for name, uid in near.pods().items() if name in PODS[:2]}
    near.edit("router", CHAT, replicas=2)
    until(lambda: PODS[2] not in near.pods())
    near.until_ready()
    assert request_from_pod(near, ASKER, routers(0), "echo", "two of us")["text"] == "two of us"
    near.edit("router", CHAT, replicas=3)
    until(lambda: near.pod_ready(PODS[2]))
    near.until_ready()
    assert request_from_pod(near, ASKER, routers(2), "echo", "three of us")["text"] == "three of us"
    assert {name: uid for name, uid in near.pods().items() if name in PODS[:2]} == before
