"""Whether a status is worth a write, and what is written."""

from datetime import datetime, timedelta

from forebay_operator.body import Body

SUMMARY_INTERVAL = timedelta(minutes=1)
THROTTLED_FIELDS = frozenset(
    {
        "answers",
        "backlog",
        "connections",
        "consumers",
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
    """The merge patch of `status` that makes the old status the new one; None when nothing is to be written.

    What matters is written at once. Figures and the wording of messages alone wait until a minute after `written`, when
    the status of this resource was last written (None: not known).
    """
    changed = _merge_patch(old, new)
    if not changed:
        return None
    # A clock that was set back may show a time before that.
    is_fresh = written is not None and timedelta() <= now - written < SUMMARY_INTERVAL
    return None if is_fresh and _urgent_part(old) == _urgent_part(new) else changed


def _merge_patch(old: Body, new: Body) -> Body:
    """The JSON merge patch (RFC 7396) from `old` to `new`. At every depth, a key is removed only by a null."""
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
    """What of a status matters at once."""
    conditions = [{**condition, "message": ""} for condition in status.get("conditions", [])]
    return {name: value for name, value in status.items() if name not in THROTTLED_FIELDS} | {"conditions": conditions}
