"""Computes status patches, and throttles those that change only counters or message text."""

from datetime import datetime, timedelta

from forebay_operator.body import Body

SUMMARY_INTERVAL = timedelta(minutes=1)
THROTTLED_FIELDS = frozenset(
    {
        "answers",
        "archive",
        "backlog",
        "connections",
        "consumers",
        "failed",
        "fill",
        "forwarders",
        "meanMilliseconds",
        "messages",
        "peers",
        "queued",
        "queues",
        "ready",
        "torrents",
        "unacknowledged",
    }
)


def status_patch(old: Body, new: Body, written: datetime | None, now: datetime) -> Body | None:
    """Return the merge patch from the old status to the new one, or None if no write is due.

    A change to `THROTTLED_FIELDS` or message text alone normally waits until a minute after `written`, the time of the
    last write (None if unknown). Every other change is written at once.
    """
    changed = _merge_patch(old, new)
    if not changed:
        return None
    # The clock may have been set back.
    is_fresh = written is not None and timedelta() <= now - written < SUMMARY_INTERVAL
    return None if is_fresh and _urgent_part(old) == _urgent_part(new) else changed


def _merge_patch(old: Body, new: Body) -> Body:
    """Return the JSON merge patch (RFC 7396) from `old` to `new`. At every depth, a key is removed only by a null."""
    patch: Body = {}
    for name in {**old, **new}:
        before, after = old.get(name), new.get(name)
        if isinstance(before, dict) and isinstance(after, dict):
            if nested := _merge_patch(before, after):
                patch[name] = nested
        elif before != after:
            patch[name] = after
    return patch


def _urgent_part(status: Body) -> Body:
    """Return a resource's status without the counters and message texts whose updates are rate-limited.

    Any change in the result must be written to Kubernetes at once.
    """
    conditions = [{**condition, "message": ""} for condition in status.get("conditions", [])]
    urgent = {name: value for name, value in status.items() if name not in THROTTLED_FIELDS}
    firsts = {"hasCommitted": "lastCommit" in status.get("archive", {}), "hasCounts": "ready" in status}
    # The message is urgent when it first names a pod: it then explains the wait, although the reason is unchanged.
    firsts["namesPod"] = any("Pod " in entry.get("message", "") for entry in status.get("conditions", []))
    return urgent | firsts | {"conditions": conditions}
