"""Checks that a resource may call a service, and issues its client certificate. The operator never grants access."""

from collections.abc import Iterable, Sequence

from forebay.api.access.policy import policy_of
from forebay.api.v1alpha1 import Resource, Service
from forebay.common.security.certificates import AUTHORITIES, CHAIN, KEY
from forebay_operator.certificates import certificates_in, renewed
from forebay_operator.errors import ReconcileError
from forebay_operator.queue import Depth
from forebay_operator.reconcile.context import ReconcileContext
from forebay_operator.reconcile.secret_store import secret_bytes
from forebay_operator.resources import ServiceNames
from forebay_operator.resources.secrets import secret


def check_granted(target: Service, principals: tuple[str, ...], methods: Iterable[str], subject: str) -> None:
    """Raise `ReconcileError` if the target's `spec.access` denies a method. `subject` is the caller, e.g. `the job`."""
    if rule := policy_of(target).missing_rule(principals[0], methods):
        raise ReconcileError(
            "AccessDenied", f"{target.kind} {target.metadata.name} denies {subject}; add {rule} to its spec.access"
        )


async def ensure_client_certificate(
    context: ReconcileContext,
    owner: Resource,
    role: str,
    name: str,
    principals: Sequence[str],
    targets: Iterable[Service],
) -> None:
    """Issue or renew a client certificate, and store it in the Secret `name`.

    The Secret also gets the CA certificates needed to verify the `targets`, which are the services that the client
    calls.
    """
    namespace = owner.metadata.namespace
    authority = await context.authorities.of(namespace, Depth.RECONCILE)
    # A target's own bundle includes the CA of a certificate that the user supplied.
    served = [await context.secrets.find(namespace, ServiceNames.of(target).tls) for target in targets]
    trusted = b"".join(dict.fromkeys(secret_bytes(tls).get(AUTHORITIES, b"") for tls in served if tls))
    found = await context.secrets.find(namespace, name)
    current = certificates_in(secret_bytes(found)) if found else None
    chain, key, authorities, _ = renewed(current, authority, principals, context.now(), trusted)
    data = {CHAIN: chain, KEY: key, AUTHORITIES: authorities}
    await context.secrets.put(secret(owner, role, name, "kubernetes.io/tls", data), found)
