"""Converts Mosquitto's limits to those of a Store."""

import re
from collections.abc import Collection
from typing import Any

from forebay.api.v1alpha1 import BacklogOverflow, MqttSettings
from forebay.migration.mosquitto.configuration import Listener, Settings
from forebay.migration.mosquitto.files import Notes, Setting
from forebay.store.access.authenticator import FREE_GUESSES, GUESS_SECONDS
from forebay.store.mqtt.wire.fields import MAX_PROPERTIES_BYTES
from forebay.store.mqtt.wire.packets import MAX_CLIENT_ID_BYTES, MAX_CONTROL_BYTES
from forebay.store.mqtt.wire.topics import MAX_BYTES, MAX_LEVELS
from forebay.util.plurals import Count
from forebay.util.qualified_names import DEFAULT_HOST

HOURS = {"h": 1, "d": 24, "w": 7 * 24, "m": 30 * 24, "y": 365 * 24}
HEADER_BYTES = 1024
"""Room for the topic and the sender, which the Store's size limit includes."""
STORED_BYTES = 4096
"""Room for all but the payload of a queued message. A loaded one also names other recipients."""
MAX_SESSION_MESSAGES = 10_000_000
MAX_SESSION_BYTES = 1 << 40


def session_limits(settings: Settings, notes: Notes) -> dict[str, Any]:
    """Return fields of `spec.mqtt`. Raises `InputError`."""
    limits: dict[str, Any] = {"maxSessionExpiry": "365d"}  # By default, Mosquitto keeps sessions forever.
    limits["backlogOverflow"] = BacklogOverflow.TRIM_OFFLINE.value  # It never holds up a publisher for a session.
    if expiry := settings.get("persistent_client_expiration"):
        if not (match := re.fullmatch(r"([0-9]{1,9})([hdwmy])", expiry.word)):
            raise expiry.invalid("a number with h, d, w, m or y, such as 14d")
        hours = _within(expiry, int(match[1]) * HOURS[match[2]], (1, HOURS["y"]), "hours", notes)
        limits["maxSessionExpiry"] = f"{hours}h" if hours % 24 else f"{hours // 24}d"
    return limits | _backlog_limits(settings, notes)


def _backlog_limits(settings: Settings, notes: Notes) -> dict[str, int]:
    """Make room for a full session of Mosquitto, which holds more than its settings say.

    It has its messages in flight, and while its client is connected it may queue as many again beyond the limit. The
    limit in bytes counts only payloads, and admits one message that exceeds it.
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
    """Return the setting that limits the size of a message most."""
    sizes = (settings[name] for name in ("message_size_limit", "max_packet_size") if name in settings)
    return min(sizes, key=lambda each: (each.number() <= 0, each.number()))


def stricter_limits(place: str, settings: Settings) -> Notes:
    """Name the limits of a Store that Mosquitto does not have."""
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
    """Return fields of a Store's `spec`. Raises `InputError`."""
    size = _size_limit(settings)
    max_size = _within(size, size.number(), (1, (64 << 20) - HEADER_BYTES), "bytes", notes) + HEADER_BYTES
    limits: dict[str, Any] = {"messages": {"maxSize": max_size}}
    stated = (listener.settings.get("max_connections") for listener in listeners)
    counts = [each for each in stated if each and each.number() > 0]
    if len(counts) == len(listeners):
        total = _within(counts[0], sum(map(Setting.number, counts)), (1, 10_000_000), "connections", notes)
        limits["virtualHosts"] = [{"name": DEFAULT_HOST, "limits": {"maxConnections": total}}]
    else:
        notes += (each.note("dropped: all listeners share one limit, and another one has none") for each in counts)
    return limits


def _within(setting: Setting, value: int, bounds: tuple[int, int], unit: str, notes: Notes) -> int:
    """Return the nearest value that a Store accepts. Zero or less means no limit."""
    low, high = bounds
    nearest = min(max(value, low), high) if value > 0 else high
    if nearest != value:
        notes.append(setting.note(f"changed to {nearest:,} {unit}, the nearest limit that a Store accepts"))
    return nearest
