"""Computes the statuses of StoreExchange, StoreUser, StoreImport and StorePolicy resources."""

from collections.abc import Sequence
from datetime import datetime
from typing import TYPE_CHECKING

from forebay.common.qualified_names import DEFAULT_HOST
from forebay_operator.body import Body, name_of
from forebay_operator.conditions.common import ResourceIssue, build_status, reachable_pods, rounded
from forebay_operator.conditions.service import child_ready
from forebay_operator.team_names import is_foreign

if TYPE_CHECKING:
    from forebay_operator.pods import PodView


def definition_status(child: Body, views: Sequence[PodView], now: datetime, issue: ResourceIssue | None = None) -> Body:
    """Build the new status of a Store's child resource, such as a StoreExchange, from its Ready condition alone.

    `views` are the statuses that the Store's pods reported.
    """
    parent = f"Store {child['spec']['storeRef']['name']}"
    return build_status(child, {"Ready": child_ready(child, parent, views, is_held=False, issue=issue)}, now)


def policy_status(policy: Body, views: Sequence[PodView], now: datetime, issue: ResourceIssue | None = None) -> Body:
    """Return the complete new status of a StorePolicy, with the number of queues to which it applies."""
    status = definition_status(policy, views, now, issue)
    spec = policy["spec"]
    name = spec.get("policyName") or name_of(policy)
    if is_foreign(policy):
        name = f"{policy['metadata']['namespace']}.{name}"
    key = spec.get("virtualHost", DEFAULT_HOST), bool(spec.get("operator")), name
    if not issue and (pods := reachable_pods(views)):
        status["queues"] = rounded(sum(view.queues_by_policy[key] for view in pods))
    return status
