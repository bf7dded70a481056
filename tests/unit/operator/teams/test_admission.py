"""Which users of a team are admitted."""

import pytest

from forebay.api.v1alpha1.store_grant import Grant
from forebay_operator.teams import admission
from forebay_operator.teams.admission import Admission
from forebay_operator.teams.confinement import confined
from support.kube.operator_harness import resource

GRANT = Grant(namespace="red", names=("red.*",))
DELETED = {"deletionTimestamp": "2026-01-02T00:00:00Z"}
PAUSED = {"annotations": {"forebay.dev/paused": "true"}}


def user(namespace="news", metadata=(), **spec):
    body = resource("StoreUser", "app", namespace, storeRef={"name": "shop", "namespace": "news"}, **spec)
    body["metadata"] |= {"uid": "1", "creationTimestamp": "2026-01-01T00:00:00Z", **dict(metadata)}
    return body


def admit(child):
    return Admission([GRANT], [child], [], ["red"])


@pytest.mark.parametrize(
    ("child", "admitted"),
    [(user("red"), True), (user("blue"), False), (user("red", DELETED), False), (user("red", PAUSED), False)],
    ids=["granted", "other namespace", "being deleted", "paused"],
)
def test_only_a_live_user_of_a_granted_namespace_is_admitted(child, admitted):
    assert bool(admit(child).children) == admitted


def queue(name, namespace="red", **spec):
    body = resource("StoreQueue", name, namespace, storeRef={"name": "shop", "namespace": "news"}, **spec)
    body["metadata"] |= {"uid": f"{namespace}-{name}".replace(".", "-"), "creationTimestamp": "2026-01-01T00:00:00Z"}
    return body


def test_only_changed_resources_are_confined_again(monkeypatch):
    children = [queue("red.a"), queue("red.b")]
    earlier = Admission([GRANT], children, [], ["red"])
    seen = []
    monkeypatch.setattr(admission, "confined", lambda child, grant: seen.append(child) or confined(child, grant))
    changed = queue("red.b", ttl="1h")
    Admission([GRANT.model_copy()], [children[0], changed], earlier.children, ["red"], earlier)
    assert seen == [changed]
