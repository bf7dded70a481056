"""Converts Mosquitto's limits to those of a Store."""

import re
from collections.abc import Collection
from typing import Any

from forebay.api.v1alpha1 import BacklogOverflow
from forebay.cli.manifests.mosquitto.configuration import Listener, Settings
from forebay.cli.manifests.mosquitto.files import Notes, Setting
from forebay.util.qualified_names import DEFAULT_HOST

HOURS = {"h": 1, "d": 24, "w": 7 * 24, "m": 30 * 24, "y": 365 * 24}
DEFAULT_INFLIGHT = 20
"""Mosquitto's default for `max_inflight_messages`."""
HEADER_BYTES = 1024
"""Room for the topic and the sender, which the Store's size limit includes."""


def session_limits(settings: Settings, notes: Notes) -> dict[str, Any]:
    """Return fields of `spec.mqtt`. Raises `InputError`."""
    limits: dict[str, Any] = {"maxSessionExpiry": "365d"}  # By default, Mosquitto keeps sessions forever.
    limits["backlogOverflow"] = BacklogOverflow.TRIM_OFFLINE.value  # It never holds up a publisher for a session.
    if expiry := settings.get("persistent_client_expiration"):
        if not (match := re.fullmatch(r"([0-9]{1,9})([hdwmy])", expiry.word)):
            raise expiry.invalid("a number with h, d, w, m or y, such as 14d")
        hours = _within(expiry, int(match[1]) * HOURS[match[2]], (1, HOURS["y"]), "hours", notes)
        limits["maxSessionExpiry"] = f"{hours}h" if hours % 24 else f"{hours // 24}d"
    if count := settings.get("max_queued_messages"):
        limits["maxSessionMessages"] = _within(count, count.number(), (1, 10_000_000), "messages", notes)
        notes.append(count.note("a full session drops its oldest messages, where Mosquitto drops the newest"))
    if size := settings.get("max_queued_bytes"):
        limits["maxSessionBytes"] = _within(size, size.number(), (1 << 10, 1 << 40), "bytes", notes)
    limits["maxInflightMessages"] = DEFAULT_INFLIGHT
    if window := settings.get("max_inflight_messages"):
        limits["maxInflightMessages"] = _within(window, window.number(), (1, 1000), "messages", notes)
    return limits


def store_limits(settings: Settings, listeners: Collection[Listener], notes: Notes) -> dict[str, Any]:
    """Return fields of a Store's `spec`. Raises `InputError`."""
    limits: dict[str, Any] = {}
    sizes = [
        _within(each, each.number(), (1, (64 << 20) - HEADER_BYTES), "bytes", notes)
        for name in ("message_size_limit", "max_packet_size")
        if (each := settings.get(name))
    ]
    if sizes:
        limits["messages"] = {"maxSize": min(sizes) + HEADER_BYTES}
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
