"""Authorizes gRPC calls by matching certificate names and method names against access rules."""

from collections.abc import Callable, Collection
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import TYPE_CHECKING

from forebay.api.access.methods import PARTS, granted
from forebay.common.errors import PermissionDeniedError, UnauthenticatedError

if TYPE_CHECKING:  # clients import this module, and building the models takes half a second
    from forebay.api.access.policy import Policy

HEALTH = "grpc.health.v1.Health"
REFLECTION = "grpc.reflection.v1alpha.ServerReflection"
CONFIG = "forebay.config.v1.ConfigService"
USER_SERVICES = ("forebay.store.v1.StoreService", REFLECTION)
"""The only gRPC services that a StoreUser may call."""
APPLY = f"{CONFIG}/Apply"
OPERATOR_ONLY = (APPLY, f"{CONFIG}/Plan")
"""The gRPC methods that no access rule can allow: Apply and Plan of the configuration service.

Only the operator and trusted local callers may call them. Plan changes nothing, but its answer would reveal whether a
guessed Secret value is the configured one.
"""
USER_DOMAIN = ".user.forebay"
"""Suffix of the names in the client certificates that the operator issues for StoreUser resources.

Access rules never admit a caller with such a name, whichever namespace its StoreUser is in.
"""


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


def without_series(principal: str) -> str:
    """Return `UID.NAMESPACE.user.forebay` for the name in a certificate that the operator has issued to a StoreUser.

    Each new Secret of the user puts another label before that, which revokes the earlier certificates.
    """
    return ".".join(principal.split(".")[-4:])


class Authorizer:
    """Decides whether a caller may call a gRPC method, based on the service's access rules.

    - Health checks are always allowed.
    - A caller with TLS is identified by its certificate, and may call what the service's `Policy` allows to it.
      Unknown users are refused.
    - A caller without TLS has no identity. If it is on this machine, it may call everything. Otherwise it may call what
      the rules allow to the principal `*`. `trusts_loopback` and `requires_login` can make such callers log in instead.
    - The configuration methods Apply and Plan are limited to the operator and to local callers without TLS.
    - Server reflection needs no rule of its own: it is enough that some rule matches the caller.
    """

    def __init__(self, policy: Callable[[], Policy], operator: str = "", watched: Collection[str] = ()) -> None:
        """Create an authorizer. `policy` returns the access rules, and is called whenever they are needed.

        Changes to the rules therefore apply immediately. `operator` is a glob that matches the operator's certificate
        name. The operator needs no rule to call ConfigService, or the status methods listed in `watched`.
        """
        self.proxy = ""
        """Certificate name of the pods that are trusted to forward a client's call and state who that client is."""
        self.admits: Callable[[Caller, str], bool] = lambda caller, method: False
        """A function through which a service authorizes its own users.

        It returns True to allow a call, raises to refuse it, or returns False to let the access rules decide.
        """
        self.requires_login = False
        """Whether callers on other machines must log in with a password if they connect without TLS.

        The access rules then admit no such caller.
        """
        self.trusts_loopback = True
        """Whether callers that connect over loopback without TLS are trusted without a login.

        If false, they must log in, and only callers on a Unix socket are trusted.
        """
        self._policy = policy
        self._operator = operator
        self._watched = watched

    def check(self, caller: Caller, method: str) -> None:
        """Raise `UnauthenticatedError` or `PermissionDeniedError` unless the caller may call the method."""
        service = method.rpartition("/")[0]
        if service == HEALTH or self._is_trusted(caller):
            return
        needs_login = not caller.secure and (self.requires_login or not self.trusts_loopback)
        if needs_login and service not in USER_SERVICES:
            problem = (
                f"neither anonymous callers nor StoreUsers may call {method}: run the command on the Store's machine, "
                "as the owner of its data directory, and name that in FOREBAY_DATA"
            )
            raise UnauthenticatedError(problem, reason="LOGIN_REQUIRED")
        if not (self.trusts_loopback or caller.secure):
            problem = (
                "all callers must log in: give a user name and password, or send them as `authorization: Basic`. "
                "A command on the Store's machine needs none if its user owns the data directory, and FOREBAY_DATA "
                "names that. To trust all local programs, start the Store with --no-require-login"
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
        if not ((service == CONFIG or method in self._watched) and self.is_operator(caller)):
            self._check_policy(caller, method, service)

    def _check_policy(self, caller: Caller, method: str, service: str) -> None:
        policy = self._policy()
        if client := policy.unlisted_client(caller.names):
            problem = f"{caller.names[0]} is not a client of this service: add {client} to its spec.clients"
        else:
            globs = () if method in OPERATOR_ONLY else policy.globs(caller.names)
            if globs and (service == REFLECTION or granted(globs, method)):
                return
            remedy = f"add a rule{policy.default_reminder} to the service's spec.access"
            if method in OPERATOR_ONLY:
                remedy = "only the operator may call it"
            problem = f"{', '.join(caller.names) or 'a caller without a certificate'} may not call {method}: {remedy}"
        raise PermissionDeniedError(problem, reason="ACCESS_DENIED", facts={"method": method})

    def denied_parts(self, caller: Caller, method: str) -> frozenset[str]:
        """Return the operations within a gRPC method that the access rules do not allow to this caller.

        Some methods offer several operations, which rules can allow separately. The method's handler must refuse the
        returned ones.
        """
        if self._is_trusted(caller):
            return frozenset()
        found = granted(self._policy().globs(caller.names), method)
        return frozenset(() if method in found else PARTS.get(method, ())).difference(found)

    def _is_trusted(self, caller: Caller) -> bool:
        return caller.loopback and not caller.secure and (self.trusts_loopback or caller.unix)

    def is_operator(self, caller: Caller) -> bool:
        """Return whether the caller is authenticated as the operator."""
        return bool(self._operator) and any(fnmatchcase(name, self._operator) for name in caller.names)
