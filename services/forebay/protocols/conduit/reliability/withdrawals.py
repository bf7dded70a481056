"""Remembers what a node has stopped subscribing to, because samples for those subscriptions may still arrive."""

from forebay.protocols.conduit.uri.index import UriIndex
from forebay.protocols.conduit.uri.syntax import uri_error

MAX_WITHDRAWALS = 1024
"""Maximum number of resource IDs and URIs of ended subscriptions to remember, to recognize late samples.

Once the limit is reached, any sample is assumed to be meant for an ended subscription.
"""


class Withdrawals:
    """Remembers the resource IDs and URIs of the subscriptions that this node has ended.

    A sample without a local subscriber may have been meant for one of them, and is then reported as discarded.
    Otherwise it may just be multicast traffic for other nodes, which needs no report.
    """

    def __init__(self) -> None:
        self._rids: set[int] = set()
        self._uris: UriIndex[None] = UriIndex()

    def add(self, rid: int, uri: str) -> None:
        """Record the end of a subscription. `uri` is empty if it is unknown."""
        if rid < 0 and not uri:  # The selection was withdrawn first, and may have matched anything.
            uri = "**"
        if len(self._rids) + len(self._uris) < MAX_WITHDRAWALS:
            self._rids.add(rid)
            if uri and not self._uris.exactly(uri):
                self._uris.add(uri, None)

    def may_include(self, rid: int, uri: str) -> bool:
        """Return whether a sample with this resource ID or URI may have been meant for an ended subscription."""
        if rid in self._rids or len(self._rids) + len(self._uris) >= MAX_WITHDRAWALS:
            return True
        if not self._uris:
            return False
        # The definition of a resource can be withdrawn before its samples arrive.
        return not uri or bool(not uri_error(uri) and self._uris.matching(uri))
