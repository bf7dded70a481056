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
    """Whom its pods have sessions with, and what did not arrive.

    A peer may have a session with each pod, and so have the pods with each other; what is declared reaches them all.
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
    """How each pod of a ConduitNode is that answered and is configured."""
    return [view.conduit for view in reachable_pods(views) if view.conduit]


conduitnode_status = partial(service_status, conduitnode_summary)
