"""Reports the claims and subscriptions that Compactions and Shovels have left behind.

They are never released or deleted here: a resource may return, and a released queue would drop its messages by policy.
A service's status records their readers, so that those of other programs are not mistaken for abandoned ones.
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
"""A backlog that shows only this long after its reader has gone still counts as that reader's."""


class Readers:
    """What each Compaction and Shovel reads, as of its last reconcile."""

    def __init__(self, kube: KubeClient, now: Callable[[], datetime]) -> None:
        self._kube = kube
        self._now = now
        self._lingering: dict[tuple[Key, str], tuple[Key, datetime]] = {}
        """By service and source, the reader that has given it up, and when."""
        self._sources: dict[Key, Mapping[Key, Collection[str]]] = {}
        self._missing: dict[Key, set[Key]] = {}
        """By service, the former readers that were found not to exist."""

    def declare(self, reader: Key, sources: Mapping[Key, Collection[str]]) -> None:
        """Replace the queues or subscriptions that a resource reads, by service."""
        self._give_up(reader, sources)
        self._sources[reader] = sources

    def forget(self, key: Key) -> None:
        """Remove a deleted reader or service."""
        self._give_up(key, {})
        self._sources.pop(key, None)
        self._missing.pop(key, None)

    async def review(self, service: Body, views: Sequence[PodView]) -> tuple[Sequence[PodView], Body]:
        """Return the views with a degradation for each abandoned backlog, and the service's status field."""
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
        entries = [
            {"source": source, "namespace": each.namespace, "name": each.name} for source, each in readers.items()
        ]
        return views, {FIELD: entries[:MAX_LISTED_READERS]} if entries else {}

    def _give_up(self, reader: Key, kept: Mapping[Key, Collection[str]]) -> None:
        for service, sources in self._sources.get(reader, {}).items():
            for source in set(sources).difference(kept.get(service, ())):
                self._lingering[service, source] = reader, self._now()

    def _recent(self, service: Key) -> dict[str, Key]:
        """Return the readers that have just given up a source of this service, by source."""
        oldest = self._now() - LINGER
        self._lingering = {key: (reader, time) for key, (reader, time) in self._lingering.items() if time > oldest}
        return {source: reader for (each, source), (reader, _) in self._lingering.items() if each == service}

    async def _former(self, service: Key, readers: set[Key]) -> set[Key]:
        """Return those that are deleted or read something else. The others are paused, invalid or not seen yet."""
        changed = {reader for reader in readers if reader in self._sources}
        missing = self._missing.get(service, set()) & (readers - changed)
        for reader in readers - changed - missing:
            with suppress(KubeError):  # asked again at the next poll
                if await self._kube.find(KINDS[reader.kind], reader.namespace, reader.name) is None:
                    missing.add(reader)
        self._missing[service] = missing
        return changed | missing


def recorded_readers(kind: BacklogKind, service: Body) -> dict[str, Key]:
    """Return the readers in a service's status, by source."""
    entries = service.get("status", {}).get(FIELD, ())
    return {each["source"]: Key(kind.reader, each["namespace"], each["name"]) for each in entries}


def current_readers(
    kind: BacklogKind, views: Sequence[PodView], recorded: Mapping[str, Key], declared: Mapping[str, Key]
) -> dict[str, Key]:
    """Return the present or last reader of each backlog that is still held, sorted by source."""
    if not (recorded or declared):
        return {}
    held = {source: is_held for view in views for source, is_held in kind.held(view).items()}
    readers = {source: reader for source, reader in recorded.items() if not has_ended(kind, views, held, source)}
    readers |= {source: reader for source, reader in declared.items() if held.get(source)}
    return dict(sorted(readers.items()))


def with_abandoned(kind: BacklogKind, service: Body, view: PodView, abandoned: Mapping[str, Key]) -> PodView:
    """Return a view with a degradation for each of these backlogs that the pod holds."""
    held = kind.held(view)
    found = (
        kind.abandoned(service, view, source, f"{reader.namespace}/{reader.name}")
        for source, reader in abandoned.items()
        if held.get(source)
    )
    return replace(view, degradations=(*view.degradations, *filter(None, found)))
