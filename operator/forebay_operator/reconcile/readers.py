"""Reports queues and durable subscriptions that are still reserved for a Compaction or Shovel that is gone.

In this module, a "reader" is a Compaction or Shovel, and a "source" is a queue or subscription that it reads. The
operator only warns, and never releases or deletes a source. The reader may come back, and a released queue would start
to drop messages according to its policies.

Each service's status records which reader uses which source. Sources that other programs read have no such record, so
they are not reported as abandoned.
"""

from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from datetime import datetime, timedelta

from forebay.api.v1alpha1.status import MAX_LISTED_READERS
from forebay_operator.body import Body, identity_of
from forebay_operator.conditions.backlogs import BACKLOG_KINDS, BacklogKind, has_ended
from forebay_operator.errors import KubeError
from forebay_operator.kube import KubeClient
from forebay_operator.kube.kinds import COMPACTION, SHOVEL
from forebay_operator.pods import PodView
from forebay_operator.queue import Key

FIELD = "readers"
KINDS = {kind.kind: kind for kind in (COMPACTION, SHOVEL)}
LINGER = timedelta(minutes=1)
"""How long the operator remembers that a Compaction or Shovel has read a queue or subscription.

If a pod reports the queue or subscription only after the reader has stopped, it can then still be attributed to that
reader.
"""


class Readers:
    """Tracks which queues and subscriptions each Compaction and Shovel consumes.

    This is used to detect queues and subscriptions that have lost their consumer.
    """

    def __init__(self, kube: KubeClient, now: Callable[[], datetime]) -> None:
        self._kube = kube
        self._now = now
        self._lingering: dict[tuple[Key, str], tuple[Key, datetime]] = {}
        """The Compaction or Shovel that recently stopped reading a queue or subscription, and when it stopped.

        The key is the service and the name of the queue or subscription.
        """
        self._sources: dict[Key, Mapping[Key, Collection[str]]] = {}
        self._missing: dict[Key, set[Key]] = {}
        """The Compactions and Shovels that once read from a service and no longer exist, by service."""

    def declare(self, reader: Key, sources: Mapping[Key, Collection[str]]) -> None:
        """Record the queues or subscriptions that the Compaction or Shovel `reader` now consumes.

        `sources` lists their names by service, and replaces the earlier record.
        """
        self._give_up(reader, sources)
        self._sources[reader] = sources

    def forget(self, key: Key) -> None:
        """Drop the records of a deleted Compaction, Shovel or service."""
        self._give_up(key, {})
        self._sources.pop(key, None)
        self._missing.pop(key, None)

    async def review(self, service: Body, views: Sequence[PodView]) -> tuple[Sequence[PodView], Body]:
        """Find a service's queues and subscriptions that their former Compaction or Shovel no longer consumes.

        Returns two values. The first is the pod statuses `views`, with a problem added for each abandoned queue or
        subscription. The second is the field of the service's status that lists the consuming Compactions and Shovels.
        """
        kind = BACKLOG_KINDS.get(service["kind"])
        if kind is None:
            return views, {}
        key = Key(*identity_of(service))
        declared = {source: reader for reader, sources in self._sources.items() for source in sources.get(key, ())}
        readers = current_readers(kind, views, recorded_readers(kind, service), self._recent(key) | declared)
        for source in readers:  # From now on, the status records it.
            self._lingering.pop((key, source), None)
        unread = {source: reader for source, reader in readers.items() if source not in declared}
        former = await self._former(key, set(unread.values()))
        abandoned = {source: reader for source, reader in unread.items() if reader in former}
        if abandoned:
            views = [with_abandoned(kind, service, view, abandoned) for view in views]
        entries = [{"source": source, "namespace": key.namespace, "name": key.name} for source, key in readers.items()]
        return views, {FIELD: entries[:MAX_LISTED_READERS]} if entries else {}

    def _give_up(self, reader: Key, kept: Mapping[Key, Collection[str]]) -> None:
        for service, sources in self._sources.get(reader, {}).items():
            for source in set(sources).difference(kept.get(service, ())):
                self._lingering[service, source] = reader, self._now()

    def _recent(self, service: Key) -> dict[str, Key]:
        """Return the Compactions and Shovels that stopped reading within `LINGER`, by queue or subscription name."""
        oldest = self._now() - LINGER
        self._lingering = {key: (reader, time) for key, (reader, time) in self._lingering.items() if time > oldest}
        return {source: reader for (owner, source), (reader, _) in self._lingering.items() if owner == service}

    async def _former(self, service: Key, readers: set[Key]) -> set[Key]:
        """Return the Compactions and Shovels in `readers` that were deleted, or that now read something else.

        Readers that are merely paused, invalid or not reconciled yet are not returned.
        """
        changed = {reader for reader in readers if reader in self._sources}
        missing = self._missing.get(service, set()) & (readers - changed)
        for reader in readers - changed - missing:
            with suppress(KubeError):  # asked again at the next poll
                if await self._kube.find(KINDS[reader.kind], reader.namespace, reader.name) is None:
                    missing.add(reader)
        self._missing[service] = missing
        return changed | missing


def recorded_readers(kind: BacklogKind, service: Body) -> dict[str, Key]:
    """Return the Compaction or Shovel that a service's status records for each queue or subscription."""
    entries = service.get("status", {}).get(FIELD, ())
    return {entry["source"]: Key(kind.reader, entry["namespace"], entry["name"]) for entry in entries}


def current_readers(
    kind: BacklogKind, views: Sequence[PodView], recorded: Mapping[str, Key], declared: Mapping[str, Key]
) -> dict[str, Key]:
    """Map each queue or subscription that is kept for a Compaction or Shovel to that resource.

    `recorded` is the previous mapping from the service's status, and `declared` is what the resources' specs say. An
    entry stays until the queue is released or the subscription is deleted, even if its reader is gone.
    """
    if not (recorded or declared):
        return {}
    held = {source: is_held for view in views for source, is_held in kind.held(view).items()}
    readers = {source: reader for source, reader in recorded.items() if not has_ended(kind, views, held, source)}
    readers |= {source: reader for source, reader in declared.items() if held.get(source)}
    return dict(sorted(readers.items()))


def with_abandoned(kind: BacklogKind, service: Body, view: PodView, abandoned: Mapping[str, Key]) -> PodView:
    """Return a pod's status with a warning added for each queue or subscription whose reader is gone.

    `abandoned` maps their names to the former readers. Only those that this pod still keeps get a warning.
    """
    held = kind.held(view)
    found = (
        kind.abandoned(service, view, source, f"{reader.namespace}/{reader.name}")
        for source, reader in abandoned.items()
        if held.get(source)
    )
    return replace(view, degradations=(*view.degradations, *filter(None, found)))
