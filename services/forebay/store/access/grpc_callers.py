"""Applies the permissions of StoreUsers to the gRPC callers that have their certificates or passwords."""

from typing import cast

from forebay.api.access.policy import EVERYBODY, Policy, applies_to
from forebay.common.errors import FieldError, PermissionDeniedError, UnavailableError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.grpc.handlers import Context
from forebay.runtime.grpc.interceptor import CallGuard
from forebay.runtime.grpc.socket_context import GrpcServerInfo
from forebay.runtime.security.access import USER_DOMAIN, USER_SERVICES, Caller, without_series
from forebay.runtime.security.peer_certificates import revoked_error
from forebay.store.access.authenticator import Authenticator
from forebay.store.access.principal import UNRESTRICTED, Principal
from forebay.store.access.user import User
from forebay.store.access.users import Users

SERVICE = pb.DESCRIPTOR.services_by_name["StoreService"].full_name
"""Full name of the only gRPC service that checks the permissions of users."""


class GrpcCallers:
    """Authorizes gRPC callers, either by a StoreUser's permissions or by the Store's `spec.access`.

    A caller may not be covered by both. Otherwise, deleting its StoreUser would lift that user's restrictions while
    `spec.access` still admitted the caller.
    """

    def __init__(self, authenticator: Authenticator, pods: str) -> None:
        """Create the object that maps gRPC callers to StoreUsers.

        `pods` is the name in the TLS certificate of the Store's own pods. It is empty if the Store has no mirrors.
        """
        self._pods = pods
        self._authenticator = authenticator
        self._guard: CallGuard | None = None
        self._has_tls = False

    def attach(self, server: GrpcServerInfo) -> None:
        """Register with a gRPC server's authorizer, so that it admits the certificates of StoreUsers."""
        self._guard = server.guard
        if server.settings.tls:
            self._has_tls = True
            server.guard.authorizer.proxy, server.guard.authorizer.admits = self._pods, self._admits

    def check_certificate(self, policy: Policy, name: str) -> None:
        """Check that a StoreUser's certificate `name` would have no access to the Store without that user.

        Raises `FieldError` if the Store's access rules admit the name too, or if it belongs to the operator or the
        Store's pods. Deleting the user would then leave the certificate unrestricted. Nothing is checked if the gRPC
        server does not use TLS.
        """
        if not self._has_tls or name.endswith(USER_DOMAIN):
            return
        caller = Caller((name,), secure=True, loopback=False)
        if self._is_system(caller):
            remedy = "it belongs to the operator or the Store's pods, so use another certificate"
        elif not policy.globs(caller.names):
            return
        elif policy.rules == EVERYBODY:
            remedy = "list the other gRPC clients, such as kubectl, in the Store's spec.access"
        elif rule := next((rule for rule in policy.rules if applies_to(rule, caller.names)), None):
            remedy = f"narrow or remove the rule for {rule.principal} in the Store's spec.access"
        else:
            remedy = "remove it from the Store's spec.clients"
        raise FieldError("spec.certificateName", f"{name} would be unrestricted if this user were removed: {remedy}")

    def principal(self, context: Context) -> Principal:
        """Return the identity whose permissions apply to the current gRPC call."""
        if self._guard is None:
            return UNRESTRICTED
        # The user may have been removed since the call was admitted.
        call = self._guard.current_call()
        self._guard.authorize(call)
        return cast("User | None", call.login) or self.user_of(call.caller) or UNRESTRICTED

    def end_changed(self, previous: Users) -> None:
        """End the gRPC streams that are affected by a change to the Store's users.

        Each stream's user is looked up by the caller's certificate. The stream ends if that user was added or removed,
        or has lost access. It also ends if one of that user's virtual hosts was removed. `previous` has the users from
        before the change.
        """
        users = self._authenticator.users
        removed = previous.hosts - users.hosts
        for call in self._guard.calls.streams if self._guard else ():
            named = users.named_by(call.caller.names)
            hosts = (granted.virtual_host for user in named if user for granted in user.spec.permissions)
            if previous.named_by(call.caller.names) != named or (removed and not removed.isdisjoint(hosts)):
                call.end(user_changed())

    def _admits(self, caller: Caller, method: str) -> bool:
        if user := self.user_of(caller):
            check_user_method(user.name, method)
        elif caller.names and (reissued := self._authenticator.users.reissued.get(without_series(caller.names[0]))):
            raise revoked_error(f"the StoreUser {reissued}")
        return user is not None

    def user_of(self, caller: Caller) -> User | None:
        """Return the StoreUser that a caller's certificate identifies, or None if the caller is not a user.

        The operator and the Store's own pods never count as users. Raises `UnauthenticatedError` if the user may not
        log in.
        """
        if not self._authenticator.users.named_by(caller.names) or self._is_system(caller):
            return None
        return self._authenticator.by_certificate(caller.names, caller.loopback)

    def _is_system(self, caller: Caller) -> bool:
        return self._pods in caller.names or bool(self._guard and self._guard.authorizer.is_operator(caller))


def check_user_method(user: str, method: str) -> None:
    """Raise `PermissionDeniedError` if StoreUsers may not call this gRPC method.

    They may call only gRPC reflection and the Store's own API, which enforces their permissions.
    """
    if method.partition("/")[0] not in USER_SERVICES:
        problem = f"the StoreUser {user} may not call {method}: use a certificate that spec.access allows"
        raise PermissionDeniedError(problem, reason="ACCESS_DENIED", facts={"method": method})


def user_changed() -> UnavailableError:
    """Return the error for a call whose StoreUser has changed since the call began."""
    return UnavailableError("the StoreUser has changed: try again", reason="USER_CHANGED", retry_after=0)
