"""The status of an Announcer."""

from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING

from forebay.pb.announcer.v1 import announcer_pb2
from forebay_operator.body import Body
from forebay_operator.conditions.common import previous_fields, reachable_pods, rounded
from forebay_operator.conditions.service import service_status

if TYPE_CHECKING:
    from forebay_operator.pods import PodView


SUMMARY_FIELDS = ("peers", "torrents", "forwarders", "queued", "fill")


def announcer_summary(announcer: Body, views: Sequence[PodView]) -> Body:
    """Return an Announcer's status fields about its peers, torrents, forwarders and job queue.

    If its pod reports no such data, return the values from the existing status.
    """
    reported = next(((view.queue, view.forwarders) for view in reachable_pods(views) if view.queue), None)
    if reported is None:
        return previous_fields(announcer, SUMMARY_FIELDS)
    queue, forwarders = reported
    return {
        "peers": rounded(queue.peers),
        "torrents": rounded(queue.swarms),
        "forwarders": forwarders_text(forwarders),
        "queued": rounded(queue.depth),
        "fill": min(100, int(queue.fill)),
    }


def forwarders_text(forwarders: Sequence[announcer_pb2.Forwarder]) -> str:
    """Return the numbers of working and of all forwarders (upstream trackers) as text, such as `2/3`."""
    enabled = (
        forwarder for forwarder in forwarders if forwarder.condition == announcer_pb2.FORWARDER_CONDITION_ENABLED
    )
    return f"{sum(not forwarder.failing for forwarder in enabled)}/{len(forwarders)}"


announcer_status = partial(service_status, announcer_summary)
