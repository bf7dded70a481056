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


def conduitnode_summary(node: Body, views: Sequence["PodView"]) -> Body:
    """Return the peer, resource and undelivered counts; the previous ones while no pod is configured.

    A peer is counted once even if it has a session with every pod, and the node's own pods are not counted.
    Declarations reach all pods.
    """
    reported = reported_nodes(views)
    if not reported:
        return previous_fields(node, SUMMARY_FIELDS)
    own = {each.peer_id for each in reported}
    peers = {peer.peer_id for each in reported for peer in each.peers}
    return {
        "peers": rounded(len(peers - own)),
        "resources": rounded(max(each.resources for each in reported)),
        "undelivered": rounded(sum(each.undelivered for each in reported)),
    }


def reported_nodes(views: Sequence["PodView"]) -> list[conduit_pb2.GetNodeResponse]:
    """Return the state of each responding, configured ConduitNode pod."""
    return [view.conduit for view in reachable_pods(views) if view.conduit]


conduitnode_status = partial(service_status, conduitnode_summary)
