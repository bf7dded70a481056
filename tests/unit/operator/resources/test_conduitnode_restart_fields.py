"""The operator and the service agree on which ConduitNode fields require a restart."""

import pytest

from forebay.api.v1alpha1.conduitnode import Authentication, ConduitLimits, ConduitNodeSpec, Scouting
from forebay.api.v1alpha1.conduits import ConduitListeners
from forebay.conduit import specs
from forebay_operator.resources import conduitnode as resources
from support.kube.operator_objects import conduitnode

SECTIONS = {
    "listeners": ConduitListeners,
    "scouting": Scouting,
    "authentication": Authentication,
    "limits": ConduitLimits,
}
"""Sections in which some fields can be changed live."""
KEYS = [{"id": number, "keyFrom": {"secretRef": {"name": "keys", "key": "key"}}} for number in range(2)]
KEYED = {"keys": KEYS[:1]}
CHANGES = {
    "peerId": "0a",
    "replicas": 3,
    "hostNetwork": True,
    "listeners.udp": {"port": 7500},
    "listeners.multicast": {"port": 7500},
    "listeners.tcp": {"port": 7500},
    "listeners.grpc": {"port": 7500},
    "listeners.health": {"port": 7500},
    "peers": ["udp/lab.example:7448"],
    "scouting.enabled": False,
    "scouting.interval": "1s",
    "scouting.count": 9,
    "scouting.resolveInterval": "1s",
    "scouting.timeout": "1s",
    "lease": "9s",
    "resumePeriod": "9s",
    "opening": {"tries": 9},
    "numbers": "long",
    "conduits": [{}],
    "unicast": {"packetSize": 500},
    "unicastByPeer": [{"peerId": "0a"}],
    "extras": {"history": False},
    "authentication.keys": KEYS,
    "authentication.devices": [{"name": "legacy", "networks": ["192.0.2.0/28"]}],
    "authentication.tolerance": "9s",
    "allowAnonymous": True,
    "congestion": {"policy": "drop"},
    "spillRef": {"name": "main"},
    "resources": [{"uri": "/plant"}],
    "limits.peers": 9,
    "limits.conduits": 9,
    "limits.declarations": 5000,
    "limits.pendingDeclarations": 9,
    "limits.resources": 9,
    "limits.publishers": 9,
    "limits.subscribers": 9,
    "limits.queries": 9,
    "limits.uriLength": 99,
    "limits.queuedSamples": 9,
    "limits.queuedSize": "1MiB",
    "limits.pulledSamples": 9,
    "limits.history": "1KiB",
    "limits.retainedSamples": 9,
    "limits.retained": "2MiB",
    "limits.durableSubscriptions": 9,
    "limits.aside": "1MiB",
    "limits.socketBuffer": "1MiB",
    "offloadReplies": True,
    "memory": "2GiB",
    "tls": {"secretRef": {"name": "own"}},
    "access": [{"principal": "robot", "methods": ["GetNode"]}],
    "clients": ["robot"],
    "clientNamespaces": {"robot": "shop"},
    "serverNames": ["press.example.com"],
    "logLevel": "debug",
    "image": "own:2",
    "pod": {"labels": {"team": "plant"}},
    "service": {"type": "NodePort"},
    "externalService": {"type": "NodePort"},
}
"""By field."""
POD_LEVEL_FIELDS = {"hostNetwork", "listeners.grpc", "listeners.health"}
"""Pod-level fields, which the service does not list as restart-only."""


def spec(field=None):
    """Build a spec with authentication keys and a changed value for `field`."""
    given = {} if field == "allowAnonymous" else {"authentication": dict(KEYED)}
    if field:
        section, _, name = field.rpartition(".")
        (given.setdefault(section, {}) if section else given)[name] = CHANGES[field]
    return given


def test_restart_test_cases_cover_every_conduitnode_field():
    fields = {field.alias for field in ConduitNodeSpec.model_fields.values()} - set(SECTIONS)
    for section, model in SECTIONS.items():
        fields |= {f"{section}.{field.alias}" for field in model.model_fields.values()}
    assert set(CHANGES) == fields


@pytest.mark.parametrize("field", CHANGES)
def test_operator_and_service_agree_on_which_fields_need_a_restart(field):
    before, after = conduitnode(**({} if field == "allowAnonymous" else spec())), conduitnode(**spec(field))
    rolls = resources.restart_fields(before) != resources.restart_fields(after)
    stays = specs.restart_only_fields(before.spec) != specs.restart_only_fields(after.spec)
    assert before != after
    assert rolls is (stays or field in POD_LEVEL_FIELDS)
    assert not (stays and field in POD_LEVEL_FIELDS)


def test_enabling_or_disabling_authentication_needs_a_restart():
    without, with_keys = conduitnode(), conduitnode(authentication=KEYED)
    assert resources.restart_fields(without) != resources.restart_fields(with_keys)
    assert specs.restart_only_fields(without.spec) != specs.restart_only_fields(with_keys.spec)
