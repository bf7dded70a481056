"""The status of a ConduitNode."""

from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING

from forebay.pb.conduit.v1 import conduit_pb2
from forebay_operator.body import Body
from forebay_operator.conditions.common import answering, as_before, rounded
from forebay_operator.conditions.service import service_status

if TYPE_CHECKING:
    from forebay_operator.pods import PodView


FIGURES = ("peers", "resources", "undelivered")


def conduitnode_figures(node: Body, views: Sequence["PodView"]) -> Body:
    """Whom its pods have sessions with, and what did not arrive.

    A peer may have a session with each pod, and so have the pods with each other; what is declared reaches them all.
    """
    told = conduitnodes_of(views)
    if not told:
        return as_before(node, FIGURES)
    own = {each.peer_id for each in told}
    peers = {peer.peer_id for each in told for peer in each.peers}
    return {
        "peers": rounded(len(peers - own)),
        "resources": rounded(max(each.resources for each in told)),
        "undelivered": rounded(sum(each.undelivered for each in told)),
    }


def conduitnodes_of(views: Sequence["PodView"]) -> list[conduit_pb2.GetNodeResponse]:
    """How each pod of a ConduitNode is that answered and is configured."""
    return [view.conduit for view in answering(views) if view.conduit]


conduitnode_status = partial(service_status, conduitnode_figures)
