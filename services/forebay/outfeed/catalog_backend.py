"""Gives the lifecycle manager access to the articles that an Outfeed stores for its peers.

The manager can keep the articles of a removed peer, give them to a configured peer again, or delete them.
"""

import json
from collections.abc import Mapping, Sequence
from dataclasses import replace

from forebay.api.v1alpha1 import Outfeed
from forebay.common.errors import FieldViolation
from forebay.lifecycle.catalog import CatalogEntry, ChildResource, Settings
from forebay.lifecycle.children import child_specs
from forebay.lifecycle.manager import DesiredState, LifecycleBackend
from forebay.outfeed.configuration import Selection
from forebay.outfeed.misconfigured import misconfigured_options
from forebay.outfeed.peer_manager import PeerManager
from forebay.outfeed.peering.peer_options import PeerOptions
from forebay.runtime.config.document import ConfigDocument

KIND = "Peerfeed"


def _client_key(_name: str, spec: Settings) -> str:
    """Return the key by which a renamed Peerfeed is matched to its stored articles.

    The key is the whole spec except `outfeedRef`. The host would not be enough, because several Peerfeeds may send to
    the same host.
    """
    return json.dumps(
        {field: value for field, value in spec.items() if field != "outfeedRef"}, sort_keys=True, default=str
    )


class PeerConfiguration:
    """The Peerfeeds of an Outfeed in one configuration document, both valid and invalid."""

    def __init__(self, document: ConfigDocument, outfeed: Outfeed, selection: Selection) -> None:
        found = list(child_specs(document, outfeed.identity, KIND))
        self._outfeed = outfeed
        self._valid = {option.name: option for option in selection.peers}
        self._specs = {reading.name: spec for reading, spec in found}
        self._problems = {
            result.name: ": ".join(result.violations[0])
            for result in selection.results
            if result.violations and result.identity[:2] == (KIND, outfeed.metadata.namespace)
        }
        children = [
            ChildResource(child.name, child.uid, spec if child.name in self._valid else None) for child, spec in found
        ]
        retention = outfeed.spec.storage.detached_retention.total_seconds()
        self.desired = DesiredState(outfeed.metadata.uid, children, retention, document.from_kubernetes, _client_key)

    def options(self, entry: CatalogEntry, running: PeerOptions | None) -> PeerOptions | None:
        """Return the options with which to run a configured peer, or None if it cannot run.

        `running` has the options with which the peer is running now, if any. If its Peerfeed is invalid, a peer that is
        running with valid options keeps them. Any other such peer gets options that mark it as misconfigured, if they
        can be built.
        """
        if entry.name in self._valid:
            return self._valid[entry.name]
        if entry.name not in self._problems or (running and not running.problem):
            return running
        return misconfigured_options(self._outfeed, entry, self._specs.get(entry.name, {}), self._problems[entry.name])


class PeerBackend(LifecycleBackend):
    """Gives the lifecycle manager access to the peers' data.

    Set `peers` and `configuration` before a configuration is applied.
    """

    kind = KIND
    peers: PeerManager
    configuration: PeerConfiguration

    async def stored(self) -> Mapping[str, Settings]:
        """Return the storage ID of each peer that is registered in the feed log, even if it has no articles.

        Each ID maps to empty settings, because the log does not record a peer's settings.
        """
        return {data_id: {} for data_id in self.peers.stored()}

    async def serve(self, entries: Sequence[CatalogEntry]) -> Mapping[str, FieldViolation]:
        """Run the peers listed in `entries` and stop all others, without deleting any stored articles.

        Return the configuration errors by peer name. See `LifecycleBackend`.
        """
        running = {peer.options.data_id: peer.options for peer in self.peers}
        wanted = [
            replace(options, name=entry.name, uid=entry.uid, adopted_id=entry.id)
            for entry in entries
            if (options := self.configuration.options(entry, running.get(entry.id)))
        ]
        return await self.peers.apply(wanted)

    async def count(self, data_id: str) -> int:
        """Return the number of articles that are kept for a peer, which is 0 for an unknown ID."""
        return self.peers.count(data_id)

    async def erase(self, data_id: str) -> None:
        """Delete the articles of a peer that is not running. See `LifecycleBackend`."""
        await self.peers.erase(data_id)

    async def replicate(self, catalog: bytes) -> None:
        """Do nothing: an Outfeed has no replicas."""
