"""Commands that query only the API server, against a real one with the chart's CRDs."""

import stat
from functools import partial

import pytest
from cryptography.x509 import DNSName

from forebay.cli.kubectl.cluster import PLURALS, resolve_service
from forebay.cli.kubectl.kubectl import Kubectl
from forebay.cli.kubectl.main import app
from forebay.cli.kubectl.problems import OPERATOR
from forebay.cli.kubectl.service_connection import primary_pod
from forebay.common.security.certificates import CertificateDirectory
from integration.kubectl.command import Result
from integration.kubectl.conftest import condition, operator_labels, pod_spec
from support.common.eventually import eventually
from support.common.risky_manifests import BUCKET
from support.kube.access import program

pytestmark = pytest.mark.slow

READY = condition("Ready", reason="Applied")


@pytest.fixture
def read(apiserver, capsys, monkeypatch):
    """Run a command within this process, with the real kubectl."""
    monkeypatch.setenv("KUBECONFIG", str(apiserver.kubeconfig))
    monkeypatch.setenv("KUBECTL", str(program("kubectl")))

    def run(*arguments):
        with pytest.raises(SystemExit) as caught:
            app([*map(str, arguments)])
        printed = capsys.readouterr()
        return Result(caught.value.code or 0, printed.out, printed.err)

    return run


@pytest.fixture
async def hub(namespace):
    """A Spill, an Outfeed with a pod and two peers, of which the service refused one."""
    rule = {"principal": f"inn.{namespace.name}.client.forebay", "methods": ["Offer"]}
    gone = {"kind": "Outfeed", "name": "old", "uid": "1234"}
    outfeed = {"spillRef": {"name": "main"}, "clients": ["inn"], "access": [rule]}
    outfeed["restoreFrom"] = BUCKET | {"allowEmpty": True}
    peer = {"outfeedRef": {"name": "hub"}, "hosts": ["news.example.com"]}
    refused = condition("Ready", "False", "Refused", "spec.port: is taken")
    await namespace.resource("Spill", "main", READY, spec={"url": "redis://redis.example"}, services=[gone])
    await namespace.resource("Outfeed", "hub", READY, spec=outfeed, peers="1/2", backlog=0, revision=4)
    await namespace.resource("Peerfeed", "east", READY, spec=peer, connections=2)
    await namespace.resource("Peerfeed", "west", refused, spec=peer)
    await namespace.pod("hub-outfeed-0", "outfeed", "hub")
    return namespace


async def test_status_command_prints_problems_before_the_resource_tree(read, hub):
    status, out, err = read("status", "-n", hub.name)
    assert (status, err.split(": ")[:3]) == (0, ["Warning", "Outfeed/hub", "spec.restoreFrom.allowEmpty"])
    notice, _, _, problem, step, _, title, _, *rows = out.splitlines()
    assert notice.startswith("Operator: not found in the cluster; ")
    assert problem == "Peerfeed/west: Ready is False (Refused): spec.port: is taken"
    assert step == f"  next: kubectl describe peerfeed west -n {hub.name}"
    assert title == f"namespace {hub.name}"
    assert [row.split()[:2] for row in rows[:2]] == [["Spill/main", "True"], ["Outfeed/hub", "True"]]
    assert [row.split()[1] for row in rows[2:]] == ["Pod/hub-outfeed-0", "Peerfeed/east", "Peerfeed/west"]
    assert "peers 1/2" in rows[1]


async def test_status_command_prints_a_single_resource_as_json(read, hub):
    found = read("status", "of/hub", "-n", hub.name, "-o", "json").json()
    [outfeed] = found["resources"]
    assert outfeed["figures"] == {"peers": "1/2", "backlog": 0, "revision": 4}
    assert [child["name"] for child in outfeed["children"]] == ["east", "west"]
    assert [problem["about"] for problem in found["problems"]] == ["Peerfeed/west"]
    assert [warning["about"] for warning in found["warnings"]] == ["Outfeed/hub"]


async def test_status_command_supports_the_all_namespaces_flag(read, hub):
    found = read("status", "-A")
    assert found.status == 0
    assert f"namespace {hub.name}" in found.out


async def test_status_command_in_an_empty_namespace_suggests_kubectl_apply(read, namespace):
    assert "kubectl apply" in read("status", "-n", namespace.name).out


async def test_misspelled_resource_name_error_suggests_the_correct_name(read, hub):
    status, _, err = read("clients", "hubb", "-n", hub.name)
    assert (status, err) == (2, "Error: service hubb not found\nDid you mean hub?\n")


async def test_forbidden_error_suggests_kubectl_auth_can_i(read, hub, apiserver):
    nobody = apiserver.account(hub.name, "default")
    status, _, err = read("status", "-n", hub.name, "--kubeconfig", nobody.kubeconfig)
    assert status == 1
    assert "is forbidden" in err
    assert "kubectl auth can-i" in err


async def test_status_command_works_without_access_to_forwarders(read, hub, apiserver):
    kinds = ",".join(plural for kind, plural in PLURALS.items() if kind != "Forwarder")
    create = ("create", "-n", hub.name)
    apiserver.admin.kubectl(*create, "serviceaccount", "viewer")
    apiserver.admin.kubectl(*create, "role", "viewer", "--verb=list", f"--resource=pods,{kinds}")
    apiserver.admin.kubectl(*create, "rolebinding", "viewer", "--role=viewer", f"--serviceaccount={hub.name}:viewer")
    command = "status", "-n", hub.name, "--kubeconfig", apiserver.account(hub.name, "viewer").kubeconfig
    await eventually(lambda: "Outfeed/hub" in read(*command).out, within=120)
    assert "Forwarders are not shown" in read(*command).err


async def test_unreachable_cluster_error_mentions_the_kubeconfig_flag(read, tmp_path):
    status, _, err = read("status", "--kubeconfig", tmp_path / "none")
    assert status == 3
    assert "--kubeconfig" in err


async def test_clients_command_lists_certificate_principals_and_expiry(read, hub, authority):
    await hub.issue(authority, "inn", DNSName("inn.client.forebay"))
    found = read("clients", "hub", "-n", hub.name, "-o", "json").json()
    assert [(each["client"], each["principals"]) for each in found] == [
        ("inn", ["inn.client.forebay"]),
        ("kubectl", []),
    ]
    assert found[0]["expires"].endswith("Z")
    assert "not issued yet" in read("clients", "hub", "-n", hub.name).out


async def test_saved_client_certificate_is_loadable_and_readable_only_by_its_owner(read, hub, authority, tmp_path):
    await hub.issue(authority, "inn", DNSName("inn.client.forebay"))
    directory = tmp_path / "certificates" / "inn"
    assert read("clients", "hub", "-n", hub.name, "--save", "inn", directory).status == 0
    CertificateDirectory(directory)
    assert {stat.S_IMODE(path.stat().st_mode) for path in directory.iterdir()} == {0o600}
    assert stat.S_IMODE(directory.stat().st_mode) == 0o700


async def test_access_command_lists_the_clients_of_each_rule(read, hub):
    found = read("access", "hub", "-n", hub.name, "-o", "json").json()
    rule = {"principal": f"inn.{hub.name}.client.forebay", "methods": ["Offer"], "clients": ["inn"]}
    assert found == {"default": False, "rules": [rule]}


async def test_access_and_clients_commands_accept_a_store_as_kind_slash_name(read, namespace):
    rule = {"principal": f"till.{namespace.name}.client.forebay", "methods": ["Publish"]}
    await namespace.resource("Store", "main", spec={"clients": ["till"], "access": [rule]})
    found = read("access", "store/main", "-n", namespace.name, "-o", "json").json()
    assert found == {"default": False, "rules": [{**rule, "clients": ["till"]}]}
    assert read("access", "st/main", "-n", namespace.name, "--check", "till", "Consume").status == 1
    clients = read("clients", "store/main", "-n", namespace.name, "-o", "json").json()
    assert [each["secret"] for each in clients] == ["main-store-client-kubectl", "main-store-client-till"]


async def test_access_check_admits_a_client_only_where_it_is_listed(read, namespace):
    await namespace.resource("Store", "main", spec={"clients": ["till"]})
    await namespace.resource("Router", "chat", spec={"clients": ["bot"]})
    for client, status in (("till", 0), ("bot", 1), ("gone", 1)):
        principal = f"{client}.{namespace.name}.client.forebay"
        assert read("access", "st/main", "-n", namespace.name, "--check", principal, "Consume").status == status


async def test_exported_client_is_shown_with_its_copy_and_refused_by_other_services(read, namespace):
    await namespace.resource("Store", "main", spec={})
    await namespace.resource("Router", "chat", spec={"clients": ["bot"], "clientNamespaces": {"bot": "shop"}})
    options = "-n", namespace.name
    bot, _ = read("clients", "rt/chat", *options, "-o", "json").json()
    assert (bot["namespace"], bot["copy"]) == ("shop", f"chat-router-client-bot.{namespace.name}")
    assert "shop" in read("clients", "rt/chat", *options).out.split()
    assert read("access", "st/main", *options, "--check", f"bot.{namespace.name}.client.forebay", "Consume").status == 1


async def test_clients_command_with_all_and_the_access_check_agree_on_roles(read, namespace):
    access = [{"principal": "@clients", "methods": ["role/sender"]}]
    await namespace.resource("Store", "main", spec={"clients": ["till"], "access": access})
    await namespace.resource("Router", "chat", spec={"clients": ["bot"]})
    options = "-n", namespace.name
    found = read("clients", "store/main", "--all", *options, "-o", "json").json()
    assert {each["name"]: each["access"] for each in found} == {
        "till": "role/sender",
        "operator": "configuration and status",
    }
    assert "till" not in read("clients", "rt/chat", "--all", *options).out
    for caller, status in (("till", 0), (f"bot.{namespace.name}.client.forebay", 1)):
        assert read("access", "store/main", *options, "--check", caller, "Publish").status == status


async def test_access_command_shows_the_default_for_an_empty_rule_list(read, namespace):
    await namespace.resource("Outfeed", "hub", spec={"spillRef": {"name": "main"}})
    assert {"@forebay", "@clients", "default"} <= set(read("access", "hub", "-n", namespace.name).out.split())


@pytest.mark.parametrize(
    ("caller", "status", "message"),
    [
        pytest.param("inn", 0, "may call forebay.outfeed.v1.OutfeedService/Offer", id="client"),
        pytest.param("x.example", 1, "x.example may not call forebay.outfeed.v1.OutfeedService/Offer", id="principal"),
    ],
)
async def test_access_check_reports_whether_a_caller_may_call_a_method(read, hub, caller, status, message):
    found = read("access", "hub", "-n", hub.name, "--check", caller, "Offer")
    assert found.status == status
    assert message in found.out + found.err


async def test_purges_command_lists_deleted_services_being_purged(read, hub):
    job = {"template": {"spec": pod_spec("purge")}}
    await hub.create("Job", "purge-1234-abcd", operator_labels("purge", "main"), spec=job)
    [found] = read("purges", "-n", hub.name, "-o", "json").json()
    assert (found["spill"], found["name"], found["state"]) == ("main", "old", "gone, being purged")


async def test_plugin_names_an_operator_that_is_down_and_finds_the_primary_without_it(read, apiserver, namespace):
    admin = partial(apiserver.admin.kubectl, "-n", namespace.name)
    await namespace.resource("Store", "main", READY, spec={"mirrors": 2}, primary="main-store-0")
    for pod in ("main-store-1", "main-store-2"):
        await namespace.pod(pod, "store", "main")
    kubectl = Kubectl(namespace.name)
    store = resolve_service(kubectl, "store/main")
    assert primary_pod(kubectl, store) == "main-store-1", "a mirror that runs"

    lease = {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": "main-store"}}
    apiserver.admin.apply(lease | {"spec": {"holderIdentity": "main-store-2"}}, namespace=namespace.name)
    assert primary_pod(kubectl, store) == "main-store-2"

    admin("create", "deployment", "operator", "--image=forebay", "--replicas=0")
    admin("label", "deployment", "operator", OPERATOR)
    _, out, _ = read("status", "-n", namespace.name)
    admin("delete", "deployment", "operator")
    assert out.startswith("Deployment/operator: the operator is down; ")
    assert "primary main-store-2" in out
