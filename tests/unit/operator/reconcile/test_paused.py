import pytest

from forebay_operator.body import identity_of
from forebay_operator.reconcile.configuration.paused import frozen, frozen_children
from support.kube.operator_harness import peerfeed, spill

PAUSED = {"forebay.dev/paused": "true"}
RECONCILED = {"observedGeneration": 1}
NEW, OLD = {"window": 7}, {"window": 5}


def resource(spec, *, paused, status=None, uid="u"):
    body = peerfeed("east", **spec)
    metadata = {**body["metadata"], "uid": uid, "annotations": PAUSED if paused else {}}
    return {**body, "metadata": metadata, **({"status": status} if status else {})}


def stored(*bodies):
    return lambda: {identity_of(body): body for body in bodies}


def unread():
    raise AssertionError("nothing is paused: what is stored need not be read")


def test_unpaused_resource_uses_its_current_spec():
    body = resource(NEW, paused=False)
    assert frozen(body, unread) is body
    assert frozen_children([body], unread) == [body]


def test_paused_resource_uses_its_last_applied_spec():
    before = resource(OLD, paused=False)
    assert frozen_children([resource(NEW, paused=True, status=RECONCILED)], stored(before)) == [before]


def test_peer_created_paused_is_omitted_from_the_config():
    paused_status = {"conditions": [{"type": "Paused", "status": "True"}]}
    for status in (None, paused_status):
        assert frozen_children([resource(NEW, paused=True, status=status)], stored()) == []


@pytest.mark.parametrize("lost", [stored(), stored(resource(OLD, paused=False, uid="a namesake"))], ids=["all", "it"])
def test_paused_peer_without_a_stored_copy_uses_its_current_spec(lost):
    """Omitting the peer from the configuration would discard its backlog."""
    body = resource(NEW, paused=True, status=RECONCILED)
    assert frozen_children([body], lost) == [body]


def test_paused_spill_without_a_stored_copy_uses_its_current_spec():
    body = spill()
    body["metadata"] |= {"annotations": PAUSED, "uid": "u"}
    assert frozen(body, stored()) is body
