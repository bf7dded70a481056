"""The status of a ConduitNode."""

from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING

from forebay.pb.conduit.v1 import conduit_pb2
from forebay_operator.body import Body
from forebay_operator.conditions.common import previous_fields, reachable_pods, rounded
from forebay_operator.conditions.service import service_status

if TYPE_CHECKING:
    from forebay_operator.pods import PodView


SUMMARY_FIELDS = ("peers", "resources", "undelivered")


def conduitnode_summary(node: Body, views: Sequence[PodView]) -> Body:
    """Return a ConduitNode's status fields: its numbers of peers, declared resources and undelivered samples.

    If no pod reports them, return the values from the existing status. A peer is counted once even if it is connected
    to several pods. The node's own pods do not count as peers. Every pod learns of all declared resources, so those
    counts are not added up.
    """
    reported = reported_nodes(views)
    if not reported:
        return previous_fields(node, SUMMARY_FIELDS)
    own = {pod.peer_id for pod in reported}
    peers = {peer.peer_id for pod in reported for peer in pod.peers}
    return {
        "peers": rounded(len(peers - own)),
        "resources": rounded(max(pod.resources for pod in reported)),
        "undelivered": rounded(sum(pod.undelivered for pod in reported)),
    }


def reported_nodes(views: Sequence[PodView]) -> list[conduit_pb2.GetNodeResponse]:
    """Return the `GetNode` responses of a ConduitNode's pods. Unreachable and unconfigured pods are skipped."""
    return [view.conduit for view in reachable_pods(views) if view.conduit]


conduitnode_status = partial(service_status, conduitnode_summary)
