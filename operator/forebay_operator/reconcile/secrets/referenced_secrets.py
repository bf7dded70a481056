"""Reads the Secrets that a service's resources refer to.

Secrets are cached, but all Secrets of a resource are read again when its spec or any one of them changes. Otherwise,
the operator could combine new and stale values. A user that refers to a new key, or a device that has moved to another
password file, would then lose access until the cache was refreshed.
"""

import asyncio
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from forebay_operator.body import Body, Identity, identity_of
from forebay_operator.configuration import referenced_secrets
from forebay_operator.configuration.secrets import WITHOUT_SECRETS
from forebay_operator.queue import Depth
from forebay_operator.reconcile.secrets.secret_cache import SecretCache, Texts


class Reading(NamedTuple):
    """A snapshot of one resource's spec and of the Secrets that the spec refers to.

    The next reconcile compares against it to detect changes.
    """

    spec: Body
    names: frozenset[str]
    texts: Sequence[Texts | None] | None = None
    """The content of each Secret that the spec refers to, with None for a missing Secret.

    The whole field is None until the Secrets have been read for this spec.
    """


class ReferencedSecrets:
    """Reads the Secrets that resources refer to, through a cache.

    If a resource's spec or any of its Secrets changes, all Secrets of that resource are read again.
    """

    def __init__(self, secrets: SecretCache) -> None:
        self._secrets = secrets
        self._readings: dict[Identity, dict[Identity, Reading]] = {}
        """The last `Reading` of each resource, by service and then by resource."""

    async def texts(self, service: Identity, bodies: Sequence[Body], depth: Depth) -> dict[str, Texts]:
        """Return the contents of the Secrets that the resources in `bodies` refer to, by `namespace/name`.

        Missing Secrets are left out.
        """
        referring = [body for body in bodies if body["kind"] not in WITHOUT_SECRETS]
        # In a thread: parsing thousands of resources would block the event loop.
        readings = await asyncio.to_thread(_readings, referring, self._readings.get(service, {}))
        names = frozenset[str]().union(*(reading.names for reading in readings.values()))
        self._secrets.expire(service, (name for item in readings.values() if item.texts is None for name in item.names))
        found = await self._secrets.texts(service, names, depth)
        changed = (item for item in readings.values() if item.texts not in (None, _texts(item, found)))
        if siblings := [name for item in changed if len(item.names) > 1 for name in item.names]:
            self._secrets.expire(service, siblings)
            found = await self._secrets.texts(service, names, Depth.RECONCILE)
        self._readings[service] = {
            identity: Reading(item.spec, item.names, _texts(item, found)) for identity, item in readings.items()
        }
        return found

    def forget(self, service: Identity) -> None:
        """Discard the recorded specs and Secret contents of a deleted service's resources."""
        self._readings.pop(service, None)


def _readings(bodies: Sequence[Body], known: Mapping[Identity, Reading]) -> dict[Identity, Reading]:
    readings = {}
    for body in bodies:
        spec = body.get("spec", {})
        reading = known.get(identity_of(body))
        is_known = reading and (reading.spec is spec or reading.spec == spec)
        readings[identity_of(body)] = reading if reading and is_known else Reading(spec, referenced_secrets([body]))
    return readings


def _texts(reading: Reading, found: Mapping[str, Texts]) -> list[Texts | None]:
    return [found.get(name) for name in reading.names]
