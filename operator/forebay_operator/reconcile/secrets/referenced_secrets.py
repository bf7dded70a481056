"""Reads the Secrets of a service's resources, so that no resource combines a change with an outdated copy.

Secrets are cached. A user that now names a new key, or a device that has moved to another password file, would lose
its access until the cache caught up.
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
    """The Secrets of one resource, as they were last used."""

    spec: Body
    names: frozenset[str]
    texts: Sequence[Texts | None] | None = None
    """None if the spec is new."""


class ReferencedSecrets:
    """Reads all Secrets of a resource again when its spec or one of them has changed."""

    def __init__(self, secrets: SecretCache) -> None:
        self._secrets = secrets
        self._readings: dict[Identity, dict[Identity, Reading]] = {}
        """By service, then by resource."""

    async def texts(self, service: Identity, bodies: Sequence[Body], depth: Depth) -> dict[str, Texts]:
        """Return the values of the Secrets that exist, by `namespace/name`."""
        referring = [each for each in bodies if each["kind"] not in WITHOUT_SECRETS]
        # In a thread: parsing thousands of resources would block the event loop.
        readings = await asyncio.to_thread(_readings, referring, self._readings.get(service, {}))
        names = frozenset[str]().union(*(each.names for each in readings.values()))
        self._secrets.expire(service, (name for each in readings.values() if each.texts is None for name in each.names))
        found = await self._secrets.texts(service, names, depth)
        changed = (each for each in readings.values() if each.texts not in (None, _texts(each, found)))
        if siblings := [name for each in changed if len(each.names) > 1 for name in each.names]:
            self._secrets.expire(service, siblings)
            found = await self._secrets.texts(service, names, Depth.RECONCILE)
        self._readings[service] = {
            identity: Reading(each.spec, each.names, _texts(each, found)) for identity, each in readings.items()
        }
        return found

    def forget(self, service: Identity) -> None:
        """Drop a deleted service."""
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
