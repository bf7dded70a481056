"""The access that a team's user loses, also while the Store's new configuration cannot be applied."""

import pytest

from forebay.api.v1alpha1.store_grant import Grant
from forebay.api.v1alpha1.storeuser import MAX_REVOKED
from forebay_operator.teams.admission import Admission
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


def test_user_that_is_being_deleted_leaves_a_stored_configuration():
    assert admit(user(metadata=DELETED)).restricted([user()]) == []


MONITOR = {"tags": ["monitoring"]}


@pytest.mark.parametrize(
    ("stored", "current", "expected"),
    [
        ({"tags": ["administrator", "monitoring"]}, {"tags": ["monitoring", "impersonator"]}, {"tags": ["monitoring"]}),
        ({}, {"tags": ["administrator"]}, {}),
        ({}, {"rabbitmqTags": True}, {"rabbitmqTags": True}),
        ({"rabbitmqTags": True}, {}, {"rabbitmqTags": True}),
        (MONITOR, MONITOR | {"rabbitmqTags": True}, MONITOR | {"rabbitmqTags": False}),
        (MONITOR | {"rabbitmqTags": True}, MONITOR, MONITOR | {"rabbitmqTags": False}),
        ({}, {"loopbackOnly": True}, {"loopbackOnly": True}),
        ({"loopbackOnly": True}, {}, {"loopbackOnly": True}),
        ({"devices": {"revoked": ["a"]}}, {"devices": {"revoked": ["b"]}}, {"devices": {"revoked": ["a", "b"]}}),
        (
            {"devices": {"revoked": ["a"]}, "permissions": [{}]},
            {"devices": {"revoked": list(map(str, range(MAX_REVOKED)))}, "permissions": [{}]},
            {"devices": {"revoked": ["a"]}, "permissions": []},
        ),
    ],
)
def test_stored_user_gets_new_restrictions_and_loses_none(stored, current, expected):
    assert admit(user(**current)).restricted([user(**stored)]) == [user(**expected)]
