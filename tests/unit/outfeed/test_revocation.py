"""A configuration that cannot be applied whole admits no new feeder, and waives no new requirement."""

import pytest

from forebay.api import read_objects
from forebay.api.narrowing.nntp_listener import with_stated_listener_rules
from forebay.api.v1alpha1 import NntpListener
from forebay.outfeed.incoming.access import ListenerAccess
from forebay.outfeed.revocation import restricted_access
from forebay.runtime.security.secret import Secret
from support.common.manifests import outfeed

SOURCE = {"secretRef": {"name": "nntp", "key": "value"}}
OLD, NEW = ({"username": name, "passwordFrom": SOURCE} for name in ("old", "new"))


def test_invalid_outfeed_adds_no_user():
    [reading] = read_objects([outfeed(listeners={"nntp": {"users": [OLD]}})])
    restricted = with_stated_listener_rules(reading.resource, {"listeners": {"nntp": {"users": [OLD, NEW]}}})
    assert [user.username for user in restricted.spec.listeners.nntp.users] == ["old"]


@pytest.mark.parametrize(
    ("passwords", "wanted"),
    [
        pytest.param({}, {"users": [NEW]}, id="first login"),
        pytest.param({"old": Secret("old")}, {"users": [NEW]}, id="all users replaced"),
        pytest.param(
            {}, {"tls": {"mode": "implicit", "certificateFrom": SOURCE, "keyFrom": SOURCE}}, id="first certificate"
        ),
    ],
)
def test_requirement_without_its_secret_cannot_be_enforced(passwords, wanted):
    assert restricted_access(ListenerAccess(passwords=passwords), NntpListener.model_validate(wanted), {}) is None
