"""A team's login to a shared Store, from the objects that the operator writes."""

import pytest

from forebay.cli.errors import InputError
from forebay.cli.kubectl.cluster import PLURALS
from forebay.cli.kubectl.errors import KubectlError
from forebay.cli.kubectl.objects import Resource
from forebay.cli.kubectl.shared_store import choose_user, read_login, relay_pod, users_of_shared_store
from support.kube.operator_harness import OperatorHarness, resource, store


def user(name, store_namespace="news", **spec):
    return resource("StoreUser", name, "red", storeRef={"name": "shop", "namespace": store_namespace}, **spec)


class FakeKubectl:
    """Reads a list of objects."""

    def __init__(self, bodies):
        self._bodies = list(bodies)

    def items(self, plural, name=""):
        kind = "Secret" if plural == "secrets" else next(kind for kind, each in PLURALS.items() if each == plural)
        return [each for each in self._bodies if each["kind"] == kind and name in ("", each["metadata"]["name"])]


def chosen(users, client="kubectl", name="shop"):
    return choose_user(users_of_shared_store(FakeKubectl(users), name), client).name


def test_default_user_is_kubectl_or_the_only_one_with_a_certificate():
    assert chosen([user("app"), user("kubectl")]) == "kubectl"
    assert chosen([user("app"), user("fleet", certificateName="a"), user("local", "red")]) == "app"


def test_user_and_store_can_be_named():
    assert chosen([user("app"), user("kubectl")], "app") == "app"
    assert chosen([user("app"), user("far", "other")], name="shop.other") == "far"


@pytest.mark.parametrize(
    ("users", "client", "remedy"),
    [
        ([user("app"), user("job")], "kubectl", "--client: app, job"),
        ([user("app")], "ap", "app"),
        ([user("app"), user("far", "other")], "app", "shop.news, shop.other"),
        ([user("fleet", certificateName="a")], "kubectl", "without certificateName"),
    ],
)
def test_unclear_choice_of_user_is_refused(users, client, remedy):
    with pytest.raises(InputError) as caught:
        chosen(users, client)
    assert remedy in caught.value.remedy


def test_user_without_a_secret_is_refused():
    with pytest.raises(KubectlError, match="has no certificate in Secret app-storeuser"):
        read_login(FakeKubectl([]), Resource(user("app")))


@pytest.mark.slow
async def test_relay_pod_has_the_operators_defaults_and_no_credentials():
    image = {"name": "registry.example/forebay:1", "pullSecrets": ["registry"]}
    defaults = {"image": image, "podSecurityContext": {}, "service": {"nodeSelector": {"pool": "a"}}}
    harness = OperatorHarness(namespaces=["news", "red"], **defaults)
    grant = {"namespace": "red", "virtualHost": "red", "names": ["*"]}
    app = user("app", permissions=[{"virtualHost": "red", "read": ".*"}])
    harness.apply(store(virtualHosts=[{"name": "red"}], grants=[grant]), app)
    await harness.settle()
    own_objects = (body for (_, namespace, _), body in harness.kube.objects.items() if namespace == "red")
    login = read_login(FakeKubectl(own_objects), Resource(app))
    assert login.virtual_host == "red"
    pod = relay_pod("relay", login)["spec"]
    [container] = pod["containers"]
    assert (container["image"], pod["imagePullSecrets"]) == (image["name"], [{"name": "registry"}])
    assert container["command"][3:5] == ["shop-store.news.svc", "7672"]
    assert pod["nodeSelector"] == {"pool": "a"}
    assert "runAsUser" not in pod["securityContext"]
    assert [volume["name"] for volume in pod["volumes"]] == ["tmp"]
