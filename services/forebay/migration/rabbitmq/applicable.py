"""Finds the policies that RabbitMQ applies to a queue, and merges their settings. No I/O."""

import re
from collections.abc import Iterable
from typing import Any

from forebay.migration.rabbitmq.definitions import Policy
from forebay.migration.rabbitmq.versions import Version

LIMITS = ("message-ttl", "expires", "max-length", "max-length-bytes")
"""The settings for which the lowest value applies, if a queue and its policies have several."""


def covers(policy: Policy, queue_type: str, version: Version) -> bool:
    """Return whether a policy can apply to `classic` or `quorum` queues.

    If a queue type does not support one of the policy's keys, RabbitMQ ignores the whole policy for that type.
    """
    is_meant = policy.apply_to in ("all", "queues", f"{queue_type}_queues")
    return is_meant and version.unsupported_keys(queue_type).isdisjoint(policy.definition)


def candidates(policies: Iterable[Policy], host: str, name: str, queue_type: str, version: Version) -> list[Policy]:
    """Return the policies of which RabbitMQ applies one to a queue.

    There are several if they have the same priority, because RabbitMQ's choice is then undefined, or if Python cannot
    evaluate a pattern.
    """
    possible = (policy for policy in policies if policy.vhost == host and covers(policy, queue_type, version))
    matches = [(policy, _matches(policy.pattern, name)) for policy in possible]
    top = max((policy.priority for policy, is_match in matches if is_match), default=float("-inf"))
    return [policy for policy, is_match in matches if is_match is not False and policy.priority >= top]


def strictest(policies: Iterable[Policy]) -> dict[str, Any]:
    """Merge the definitions of policies. A limit gets its lowest value, and any other key its last."""
    merged: dict[str, Any] = {}
    for policy in policies:
        for key, value in policy.definition.items():
            merged[key] = lowest(merged.get(key), value) if key in LIMITS else value
    return merged


def lowest(*values: object) -> int | None:
    """Return the lowest of the values that are integers, or None if none is."""
    return min((value for value in values if type(value) is int), default=None)


def _matches(pattern: str, name: str) -> bool | None:
    try:
        return bool(re.search(pattern, name))
    except re.error:
        return None
