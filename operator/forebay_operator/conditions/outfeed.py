"""The status of an Outfeed."""

from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING

from forebay.pb.outfeed.v1 import outfeed_pb2
from forebay_operator.body import Body
from forebay_operator.conditions.common import backlog, reachable_pods
from forebay_operator.conditions.service import service_status

if TYPE_CHECKING:
    from forebay_operator.pods import PodView


def peers_text(views: Sequence[PodView]) -> str:
    """Return the numbers of active and of all peers of an Outfeed as text, such as `2/3`.

    An idle peer counts as active, because the Outfeed connects to it on demand.
    """
    peers = [peer for view in reachable_pods(views) for peer in view.peers]
    fed = sum(peer.state in (outfeed_pb2.PEER_STATE_CONNECTED, outfeed_pb2.PEER_STATE_IDLE) for peer in peers)
    return f"{fed}/{len(peers)}"


def outfeed_summary(_: Body, views: Sequence[PodView]) -> Body:
    """Return the `peers` and `backlog` fields of an Outfeed's status.

    They count its active peers and its articles (messages) queued in Redis.
    """
    return {
        "peers": peers_text(views),
        "backlog": backlog([peer for view in reachable_pods(views) for peer in view.peers]),
    }


outfeed_status = partial(service_status, outfeed_summary)
