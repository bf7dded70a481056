"""Decides which limits apply to a queue that a reader, such as a Spark job, has reserved (claimed).

That reader addresses messages by position, and no policy may remove a message from the queue. No I/O.
"""

from forebay.api.queue_settings import Settings

LENGTH_LIMITS = ("max_length", "max_bytes")


def claimed_settings(effective: Settings, own: Settings, operator_policy: Settings) -> Settings:
    """Return the changes to a queue's settings that apply while a reader, such as Spark, has claimed the queue.

    The claim lets that reader alone consume the queue, by offset, and no policy may remove messages meanwhile. The
    queue's own TTL and length limits still apply, and so do limits that refuse publishers instead of dropping messages.

    A tenant must not escape an operator policy by claiming the queue. The length limits of such a policy therefore
    stay, but refuse publishers.
    """
    settings: Settings = {"ttl_ms": own.get("ttl_ms")}
    if effective.get("overflow", "drop-head") == "drop-head":
        for name in LENGTH_LIMITS:
            limit, cap = own.get(name), operator_policy.get(name)
            if cap is not None and (limit is None or cap < limit):
                limit, settings["overflow"] = cap, "reject-publish"
            settings[name] = limit
    return {name: value for name, value in settings.items() if value != effective.get(name)}
