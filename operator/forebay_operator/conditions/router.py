"""The status of a Router."""

from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING

from forebay.pb.router.v1 import router_pb2
from forebay_operator.body import Body
from forebay_operator.conditions.common import previous_fields, reachable_pods, rounded
from forebay_operator.conditions.service import service_status

if TYPE_CHECKING:
    from forebay_operator.pods import PodView


SUMMARY_FIELDS = ("threads", "processes", "links", "alarms")


def router_summary(router: Body, views: Sequence[PodView]) -> Body:
    """Return a Router's status fields that count its threads (named endpoints), processes, links and alarms.

    The previous values are kept while no pod is configured. Each pod knows all threads and alarms of the connected
    routers, so the highest count is used. Each pod knows only its own client processes, so those counts are added up.
    """
    reported = reported_routers(views)
    if not reported:
        return previous_fields(router, SUMMARY_FIELDS)
    return {
        "threads": rounded(max(pod.threads for pod in reported)),
        "processes": rounded(sum(len(pod.processes) for pod in reported)),
        "links": links_text(views),
        "alarms": rounded(max(pod.alarms for pod in reported)),
    }


def links_text(views: Sequence[PodView]) -> str:
    """Return the numbers of connected and of all RouterLinks of a Router as text, such as `2/3`.

    A link counts as connected if it is up in at least one pod.
    """
    reported = reachable_pods(views)
    configured = {result.name for view in reported for result in view.results if result.kind == "RouterLink"}
    up = {link.name for view in reported if view.router for link in view.router.links if link.up}
    return f"{len(up & configured)}/{len(configured)}"


def reported_routers(views: Sequence[PodView]) -> list[router_pb2.GetRouterResponse]:
    """Return the state of each responding, configured Router pod."""
    return [view.router for view in reachable_pods(views) if view.router]


router_status = partial(service_status, router_summary)
