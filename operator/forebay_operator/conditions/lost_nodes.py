"""Reports the pods that are on unresponsive nodes, and tells the user how to recover."""

from collections.abc import Collection
from datetime import datetime

from forebay_operator.body import Body, name_of
from forebay_operator.compactions.lost_pods import silent_node, silent_since
from forebay_operator.conditions.common import ResourceIssue, join_names

OUT_OF_SERVICE = "node.kubernetes.io/out-of-service=nodeshutdown:NoExecute"


def lost_node_issue(pods: Collection[Body], now: datetime) -> ResourceIssue | None:
    """Report the pods whose node does not respond.

    The operator never deletes them by force: they may still be running, and writing to their volumes.
    """
    lost = {name_of(pod): node for pod in pods if (node := silent_node(pod, now))}
    if not lost:
        return None
    places = join_names([f"Pod {pod} is on node {node}" for pod, node in sorted(lost.items())])
    command = f"kubectl taint nodes {' '.join(sorted(set(lost.values())))} {OUT_OF_SERVICE}"
    # A pod also outlasts its deletion on a working node, e.g. if its volume hangs.
    is_certain = all(silent_since(pod) for pod in pods if name_of(pod) in lost)
    cause = "does not respond" if is_certain else "does not respond or cannot stop the pod"
    problem = f"{places}; the node {cause}, and Kubernetes does not replace the pod by itself"
    return ResourceIssue("NodeLost", f"{problem}; restore the node, or make sure that it is off and run `{command}`")
