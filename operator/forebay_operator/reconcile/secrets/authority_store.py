"""Persists each namespace's certificate authority in a Secret in the operator's namespace."""

import asyncio
from base64 import b64encode
from collections import defaultdict
from collections.abc import Callable
from datetime import datetime

import structlog

from forebay_operator.body import Body
from forebay_operator.certificates import Authority
from forebay_operator.errors import AuthorityError
from forebay_operator.queue import Depth
from forebay_operator.reconcile.secret_store import SecretStore, secret_bytes
from forebay_operator.resources.labels import MANAGED_LABELS

log = structlog.stdlib.get_logger(__name__)


class AuthorityStore:
    """Creates, rotates and caches the certificate authority (CA) of each namespace, and stores it in a Secret."""

    def __init__(self, secrets: SecretStore, namespace: str, now: Callable[[], datetime]) -> None:
        """Create the store. The CAs' Secrets are kept in `namespace`, the namespace that the operator runs in."""
        self._secrets = secrets
        self._namespace = namespace
        self._now = now
        self._known: dict[str, Authority] = {}
        self._locks: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)

    async def of(self, namespace: str, depth: Depth) -> Authority:
        """Return a namespace's CA, creating or rotating it if necessary.

        A new CA is always saved in its Secret before it is returned for signing.
        """
        async with self._locks[namespace]:
            known = self._known.get(namespace)
            if known is None or depth >= Depth.VERIFY or known.advance(self._now()) is not known:
                known = self._known[namespace] = await self._stored(namespace, known)
            return known

    async def _stored(self, namespace: str, known: Authority | None) -> Authority:
        """Load a namespace's CA from its Secret, rotate the CA if that is due, and write it back.

        If the Secret is missing, the cached CA `known` is stored again, because its certificates are still in use. If
        there is no cached CA either, a new one is created.
        """
        found = await self._secrets.find(self._namespace, secret_name(namespace))
        current = self._readable(namespace, found, known) or known or Authority.make(namespace, self._now())
        current.check(self._now())
        wanted = current.advance(self._now())
        await self._secrets.put(authority_secret(wanted, namespace, self._namespace), found)
        return wanted

    def _readable(self, namespace: str, found: Body | None, known: Authority | None) -> Authority | None:
        """Parse the Secret of a namespace's CA.

        Return None if the Secret is missing, or if it is damaged and can be restored from the cached CA `known`. Raises
        `AuthorityError` if it is damaged and no CA is cached.
        """
        if found is None:
            return None
        try:
            return Authority.from_secret(namespace, secret_bytes(found))
        except AuthorityError as error:
            if known is None:
                raise
            log.warning("restoring the damaged CA Secret from memory", problem=str(error))
            return None


def secret_name(namespace: str) -> str:
    """Return the name of the Secret that holds a namespace's CA."""
    return f"forebay-ca-{namespace}"


def authority_secret(authority: Authority, namespace: str, own_namespace: str) -> Body:
    """Build the Secret that stores a namespace's CA.

    It has no owner reference, because the CA must outlive the resources that use it.
    """
    data = {key: b64encode(value).decode() for key, value in authority.to_secret().items()}
    metadata = {"name": secret_name(namespace), "namespace": own_namespace, "labels": MANAGED_LABELS}
    return {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "type": "Opaque", "data": data}
