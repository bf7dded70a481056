"""Authorizes gRPC calls by matching certificate names and method names against access rules."""

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import TYPE_CHECKING

from forebay.api.access.methods import PARTS, granted
from forebay.api.access.principals import CLIENT_DOMAIN, KUBECTL
from forebay.runtime.errors import PermissionDeniedError, UnauthenticatedError

if TYPE_CHECKING:  # clients import this module, and building the models takes half a second
    from forebay.api.v1alpha1 import AccessRule

HEALTH = "grpc.health.v1.Health"
REFLECTION = "grpc.reflection.v1alpha.ServerReflection"
CONFIG = "forebay.config.v1.ConfigService"
APPLY = f"{CONFIG}/Apply"
OPERATOR_ONLY = (APPLY, f"{CONFIG}/Plan")
"""Plan is restricted too: it reveals whether a guessed Secret value is the configured one."""
USER_DOMAIN = ".user.forebay"
"""Ends the names that the operator issues to StoreUsers, also of other namespaces. No rule admits them."""


@dataclass(frozen=True)
class Caller:
    """The identity of a gRPC client."""

    names: tuple[str, ...]
    """DNS and URI subject alternative names of its certificate, or the common name if there are none."""
    secure: bool
    """Whether the connection uses TLS, which authenticates the names."""
    loopback: bool
    """Whether the call comes from this machine."""
    unix: bool = False
    """Whether the call comes through a Unix socket."""


def is_unlisted_client(principal: str, namespace: str, clients: Collection[str]) -> bool:
    """Return whether a name is one that the operator issues for `spec.clients`, but not for these clients.

    Those of Shovels and jobs have a further label.
    """
    client, _, domain = principal.partition(".")
    return domain == namespace + CLIENT_DOMAIN and client != KUBECTL and client not in clients


def allows(rule: "AccessRule", caller: Caller, method: str) -> bool:
    """Return whether an expanded rule allows the caller to call `method`, given as `package.Service/Method`."""
    return applies_to(rule, caller) and bool(granted(rule.methods, method))


def applies_to(rule: "AccessRule", caller: Caller) -> bool:
    """Return whether a rule's principal matches the caller."""
    return any(fnmatchcase(name, rule.principal) for name in caller.names or ("",))


class Authorizer:
    """Allows or denies each call.

    Health checks are always allowed. Without TLS there are no principals: a local caller may call everything, and a
    remote one what the rules allow to `*`. With TLS the rules decide, and an empty list allows every certificate from
    our CA. Apply and Plan are limited to `operator` and to local callers without TLS. A caller that has any rule may
    use reflection.
    """

    def __init__(
        self, rules: Callable[[], Sequence["AccessRule"]], operator: str = "", watched: Collection[str] = ()
    ) -> None:
        """`rules` is evaluated on every call, so changes apply immediately.

        `operator` is a glob of certificate names. The operator may always call ConfigService and the `watched` methods.
        """
        self.proxy = ""
        """Certificate name of the pods that may forward calls in the name of their callers."""
        self.admits: Callable[[Caller, str], bool] = lambda caller, method: False
        """Lets a service admit or refuse (by raising) its own users. False leaves the decision to the rules."""
        self.is_unlisted: Callable[[str], bool] = lambda name: False
        """Whether a certificate name belongs to a client that the service does not list. No rule admits it."""
        self.requires_login = False
        """Whether the rules admit no remote caller without TLS."""
        self.trusts_loopback = True
        """If false, callers without TLS must log in on loopback too. Only those on a Unix socket need not."""
        self._rules = rules
        self._operator = operator
        self._watched = watched

    def check(self, caller: Caller, method: str) -> None:
        """Raise `UnauthenticatedError` or `PermissionDeniedError` unless the caller may call the method."""
        service = method.rpartition("/")[0]
        if service == HEALTH or self._is_trusted(caller):
            return
        if not (self.trusts_loopback or caller.secure):
            problem = (
                "all callers must log in: give a user name and password, or send them as `authorization: Basic`. "
                "For a command that has no login, use the Unix socket that the broker names at its start"
            )
            raise UnauthenticatedError(problem, reason="LOGIN_REQUIRED")
        if caller.secure and not caller.names:
            raise UnauthenticatedError(
                "the caller has no identity: log in, or use a certificate with a DNS name, a URI or a common name",
                reason="NO_PRINCIPAL",
            )
        if self.requires_login and not caller.secure:
            problem = "callers on other machines must log in: send a user name and password as `authorization: Basic`"
            raise UnauthenticatedError(problem, reason="LOGIN_REQUIRED")
        if self.admits(caller, method):
            return
        if any(name.endswith(USER_DOMAIN) for name in caller.names):
            raise PermissionDeniedError(
                f"{caller.names[0]} is not a user of this service: see the conditions of its StoreUser",
                reason="ACCESS_DENIED",
                facts={"method": method},
            )
        if unlisted := next(filter(self.is_unlisted, caller.names), None):
            raise PermissionDeniedError(
                f"{unlisted} is not a client of this service: add {unlisted.partition('.')[0]} to its spec.clients",
                reason="ACCESS_DENIED",
                facts={"method": method},
            )
        if not self.allowed(caller, method, service):
            remedy = (
                "only the operator may call it"
                if method in OPERATOR_ONLY
                else "add a rule to the service's spec.access"
            )
            raise PermissionDeniedError(
                f"{', '.join(caller.names) or 'a caller without a certificate'} may not call {method}: {remedy}",
                reason="ACCESS_DENIED",
                facts={"method": method},
            )

    def allowed(self, caller: Caller, method: str, service: str) -> bool:
        """Return whether the rules allow a call. An empty list allows all but the operator-only methods."""
        if (service == CONFIG or method in self._watched) and self.is_operator(caller):
            return True
        if method in OPERATOR_ONLY:
            return False
        rules = self._rules()
        if service == REFLECTION and any(applies_to(rule, caller) for rule in rules):
            return True
        return not rules or any(allows(rule, caller, method) for rule in rules)

    def denied_parts(self, caller: Caller, method: str) -> frozenset[str]:
        """Return the parts of a method that the caller may not use. The method's handler has to refuse them."""
        rules = self._rules()
        if not rules or self._is_trusted(caller):
            return frozenset()
        found = granted([glob for rule in rules if applies_to(rule, caller) for glob in rule.methods], method)
        return frozenset(() if method in found else PARTS.get(method, ())).difference(found)

    def _is_trusted(self, caller: Caller) -> bool:
        return caller.loopback and not caller.secure and (self.trusts_loopback or caller.unix)

    def is_operator(self, caller: Caller) -> bool:
        """Return whether the caller is authenticated as the operator."""
        return bool(self._operator) and any(fnmatchcase(name, self._operator) for name in caller.names)
