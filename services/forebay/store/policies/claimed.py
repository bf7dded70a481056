"""Decides which limits apply to a claimed queue, from which no policy may remove a message. No I/O."""

from forebay.api.queue_settings import Settings

LENGTH_LIMITS = ("max_length", "max_bytes")


def claimed_settings(effective: Settings, own: Settings, operator_policy: Settings) -> Settings:
    """Return those of a queue's effective settings that differ while it is claimed.

    The queue's own limits stay, and so do those that refuse publishers. An operator policy is a cap that a tenant must
    not lift with a claim, so its length limits refuse publishers too.
    """
    settings: Settings = {"ttl_ms": own.get("ttl_ms")}
    if effective.get("overflow", "drop-head") == "drop-head":
        for name in LENGTH_LIMITS:
            limit, cap = own.get(name), operator_policy.get(name)
            if cap is not None and (limit is None or cap < limit):
                limit, settings["overflow"] = cap, "reject-publish"
            settings[name] = limit
    return {name: value for name, value in settings.items() if value != effective.get(name)}
