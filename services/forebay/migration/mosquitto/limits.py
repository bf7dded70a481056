"""Converts Mosquitto's limits to those of a Store."""

import re
from collections.abc import Collection
from typing import Any

from forebay.api.v1alpha1 import BacklogOverflow, MqttSettings
from forebay.common.plurals import Count
from forebay.common.qualified_names import DEFAULT_HOST
from forebay.migration.mosquitto.configuration import Listener, Settings
from forebay.migration.mosquitto.files import Notes, Setting
from forebay.store.access.authenticator import FREE_GUESSES, GUESS_SECONDS
from forebay.store.mqtt.wire.fields import MAX_PROPERTIES_BYTES
from forebay.store.mqtt.wire.packets import MAX_CLIENT_ID_BYTES, MAX_CONTROL_BYTES
from forebay.store.mqtt.wire.topics import MAX_BYTES, MAX_LEVELS

HOURS = {"h": 1, "d": 24, "w": 7 * 24, "m": 30 * 24, "y": 365 * 24}
HEADER_BYTES = 1024
"""Bytes to add to Mosquitto's message size limit when converting it to a Store's limit.

The Store counts the topic and the sender as part of a message's size, so it needs this extra room.
"""
STORED_BYTES = 4096
"""Bytes to allow for the metadata of each queued message, when converting Mosquitto's limit on queued bytes.

Mosquitto counts only payloads, but a Store counts the whole stored message. For a migrated message, that includes the
list of its recipients.
"""
MAX_SESSION_MESSAGES = 10_000_000
MAX_SESSION_BYTES = 1 << 40


def session_limits(settings: Settings, notes: Notes) -> dict[str, Any]:
    """Convert Mosquitto's session limits to fields of a Store's `spec.mqtt`. Raises `InputError`."""
    limits: dict[str, Any] = {"maxSessionExpiry": "365d"}  # By default, Mosquitto keeps sessions forever.
    limits["backlogOverflow"] = BacklogOverflow.TRIM_OFFLINE.value  # It never holds up a publisher for a session.
    if expiry := settings.get("persistent_client_expiration"):
        if not (match := re.fullmatch(r"([0-9]{1,9})([hdwmy])", expiry.word)):
            raise expiry.invalid("a number with h, d, w, m or y, such as 14d")
        hours = _within(expiry, int(match[1]) * HOURS[match[2]], (1, HOURS["y"]), "hours", notes)
        limits["maxSessionExpiry"] = f"{hours}h" if hours % 24 else f"{hours // 24}d"
    return limits | _backlog_limits(settings, notes)


def _backlog_limits(settings: Settings, notes: Notes) -> dict[str, int]:
    """Convert Mosquitto's limits on a session's queued and in-flight messages to the Store's limits.

    The Store's backlog limits are set higher than Mosquitto's, up to the Store's maximums, so that a full Mosquitto
    session fits. Such a session can exceed Mosquitto's own settings:

    - Messages in flight do not count toward `max_queued_messages`.
    - While the client is connected, the queue may also exceed its limit by `max_inflight_messages`.
    - `max_queued_bytes` counts only payloads, and the last message admitted may exceed it.
    """
    window, messages, size = (
        settings[f"max_{name}"] for name in ("inflight_messages", "queued_messages", "queued_bytes")
    )
    inflight = _within(window, window.number(), (1, 1000), "messages", notes)
    count = _within(messages, messages.number(), (1, MAX_SESSION_MESSAGES), "messages", notes)
    count = min(count + 2 * inflight, MAX_SESSION_MESSAGES)
    order = "a full session drops its oldest messages, where Mosquitto drops the newest"
    notes.append(messages.note(f"{Count(count, 'message'):,}, with those that Mosquitto allows in flight; {order}"))
    total = _within(size, size.number(), (1, MAX_SESSION_BYTES), "bytes", notes)
    if total < MAX_SESSION_BYTES:
        largest = min(total, limit) if (limit := _size_limit(settings).number()) > 0 else total
        total = min(total + (inflight + 1) * largest + min(count, total) * STORED_BYTES, MAX_SESSION_BYTES)
        notes.append(size.note(f"changed to {total:,} bytes, since a Store counts more than the payloads"))
    return {"maxSessionMessages": count, "maxSessionBytes": total, "maxInflightMessages": inflight}


def _size_limit(settings: Settings) -> Setting:
    """Return the stricter of Mosquitto's settings `message_size_limit` and `max_packet_size`."""
    sizes = (settings[name] for name in ("message_size_limit", "max_packet_size") if name in settings)
    return min(sizes, key=lambda size: (size.number() <= 0, size.number()))


def stricter_limits(place: str, settings: Settings) -> Notes:
    """Return notes that tell the user where a Store has stricter limits than Mosquitto."""
    defaults = MqttSettings()
    limits = {
        "topics and filters": f"at most {MAX_BYTES} bytes in {MAX_LEVELS} levels",
        "client IDs": f"at most {MAX_CLIENT_ID_BYTES} bytes",
        "control packets": f"at most {MAX_CONTROL_BYTES >> 10} KiB",
        "properties": f"at most {MAX_PROPERTIES_BYTES:,} bytes per packet",
        "subscriptions": f"at most {defaults.max_subscriptions:,} per session: see spec.mqtt.maxSubscriptions",
        "retained messages": f"at most {defaults.max_retained_bytes >> 20:,} MiB: see spec.mqtt.maxRetainedBytes",
        "queued messages": f"at most {defaults.max_backlog_bytes >> 20:,} MiB in all: see spec.mqtt.maxBacklogBytes",
        "connections and sessions": "limited by spec.memory.limit, like subscriptions and retained messages",
        "wrong passwords": f"{FREE_GUESSES} per user and address, then one per {GUESS_SECONDS:.0f} s",
    }
    if "persistent_client_expiration" not in settings:
        limits["offline sessions"] = "they end after 365 days"
    return [(place, subject, f"stricter than Mosquitto: {limit}") for subject, limit in limits.items()]


def store_limits(settings: Settings, listeners: Collection[Listener], notes: Notes) -> dict[str, Any]:
    """Convert Mosquitto's limits on message size and connections to fields of a Store's `spec`. Raises `InputError`."""
    size = _size_limit(settings)
    max_size = _within(size, size.number(), (1, (64 << 20) - HEADER_BYTES), "bytes", notes) + HEADER_BYTES
    limits: dict[str, Any] = {"messages": {"maxSize": max_size}}
    stated = (listener.settings.get("max_connections") for listener in listeners)
    counts = [limit for limit in stated if limit and limit.number() > 0]
    if len(counts) == len(listeners):
        total = _within(counts[0], sum(map(Setting.number, counts)), (1, 10_000_000), "connections", notes)
        limits["virtualHosts"] = [{"name": DEFAULT_HOST, "limits": {"maxConnections": total}}]
    else:
        notes += (limit.note("dropped: all listeners share one limit, and another one has none") for limit in counts)
    return limits


def _within(setting: Setting, value: int, bounds: tuple[int, int], unit: str, notes: Notes) -> int:
    """Clamp a Mosquitto limit to the bounds that a Store accepts, and add a note if that changes it.

    Zero or less means no limit, and becomes the upper bound.
    """
    low, high = bounds
    nearest = min(max(value, low), high) if value > 0 else high
    if nearest != value:
        notes.append(setting.note(f"changed to {nearest:,} {unit}, the nearest limit that a Store accepts"))
    return nearest
