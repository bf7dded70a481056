"""Who a gRPC caller is: a StoreUser, an unrestricted client of `spec.access`, or nobody."""

from types import SimpleNamespace

import pytest

from forebay.api.access.policy import OPEN, Policy, make_policy
from forebay.api.v1alpha1 import AccessRule
from forebay.common.errors import FieldError, PermissionDeniedError, UnauthenticatedError
from forebay.runtime.grpc.open_calls import OpenCall
from forebay.runtime.security.access import Authorizer, Caller
from forebay.store.access.authenticator import Authenticator
from forebay.store.access.grpc_callers import SERVICE, GrpcCallers
from forebay.store.access.principal import UNRESTRICTED
from support.common.fake_clock import FakeClock
from support.store.users import PASSWORD, read

RULES = Policy((AccessRule(principal="kubectl"), AccessRule(principal="pods")))
DEFAULT = make_policy((), "Store", "shop", ["till"], in_cluster=True)
GET = f"{SERVICE}/Get"


class Server:
    """The authorization of a server with TLS, whose users are given by name."""

    def __init__(self, rules=RULES, **users):
        self.authenticator = Authenticator(FakeClock())
        self.authenticator.replace(read(**users))
        self.authorizer = Authorizer(lambda: rules, "operator")
        self.calls = SimpleNamespace(streams=[])
        self.callers = GrpcCallers(self.authenticator, "pods")
        self.callers.attach(SimpleNamespace(settings=SimpleNamespace(tls="tls"), guard=self))

    def authorize(self, call):
        self.authorizer.check(call.caller, call.method)

    def identify(self, *names, method=GET):
        self.current_call = lambda: OpenCall(method, Caller(names, secure=True, loopback=False), "peer")
        try:
            principal = self.callers.principal(None)
        except PermissionDeniedError, UnauthenticatedError:
            return "refused"
        return "unrestricted" if principal is UNRESTRICTED else principal.name


def certified(*names, **spec):
    return {name: {"certificateName": name, **spec} for name in names}


@pytest.mark.parametrize(
    ("names", "method", "expected"),
    [
        (["app"], GET, "app"),
        (["app", "kubectl"], GET, "app"),
        (["kubectl"], GET, "unrestricted"),
        (["pods", "app"], GET, "unrestricted"),
        (["operator", "app"], "forebay.config.v1.ConfigService/Apply", "unrestricted"),
        (["app"], "forebay.config.v1.ConfigService/Apply", "refused"),
        (["app", "kubectl"], "forebay.backup.v1.BackupService/Backup", "refused"),
        (["stranger"], GET, "refused"),
        (["app", "other"], GET, "refused"),
        (["local"], GET, "refused"),
        (["invalid", "kubectl"], GET, "refused"),
    ],
)
def test_caller_is_a_user_or_follows_the_access_rules_but_never_both(names, method, expected):
    users = certified("app", "other") | certified("local", loopbackOnly=True) | certified("invalid", tags=["unknown"])
    assert Server(**users).identify(*names, method=method) == expected


def test_certificate_of_a_removed_user_is_refused_even_without_access_rules():
    assert [Server(rules=OPEN).identify(name) for name in ("app.user.forebay", "app")] == ["refused", "unrestricted"]


@pytest.mark.parametrize(
    ("name", "rules"),
    [("pods", DEFAULT), ("operator", RULES), ("kubectl", RULES), ("app", OPEN), ("till.shop.client.forebay", DEFAULT)],
)
def test_user_cannot_have_a_certificate_that_its_removal_would_leave_unrestricted(name, rules):
    callers = Server().callers
    callers.check_certificate(RULES, "app")
    callers.check_certificate(DEFAULT, "app")
    callers.check_certificate(rules, "app.user.forebay")
    with pytest.raises(FieldError, match="would be unrestricted"):
        callers.check_certificate(rules, name)


@pytest.mark.parametrize("change", ["added", "removed", "replaced", "virtual host removed"])
def test_change_of_a_user_ends_only_its_own_streams(change):
    server = Server(other=PASSWORD | {"certificateName": "other", "permissions": [{}]})
    versions = [read(**certified("app", permissions=[{"virtualHost": "shop"}])).by_name["app"] for _ in range(2)]
    previous, current = read(), server.authenticator.users
    previous.by_certificate |= current.by_certificate
    if change != "added":
        previous.by_certificate["app"] = versions[0]
    if change != "removed":
        current.by_certificate["app"] = versions[change == "replaced"]
    if change == "virtual host removed":
        previous.hosts.add("shop")
    ended = []
    for name in ("app", "other", "kubectl"):
        caller = Caller((name,), secure=True, loopback=False)
        server.calls.streams.append(SimpleNamespace(caller=caller, end=lambda _, name=name: ended.append(name)))
    server.callers.end_changed(previous)
    assert ended == ["app"]
