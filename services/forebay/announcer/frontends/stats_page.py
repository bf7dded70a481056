"""The tracker's `/stats` page, as HTML or JSON.

The tracker's own port serves only totals, and the health port the full page. Neither shows passkeys in forwarder URLs.
"""

import json
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from http import HTTPStatus
from typing import TYPE_CHECKING, Any, NamedTuple
from urllib.parse import parse_qs, urlsplit

from forebay.announcer.forwarding.forwarder_spec import ForwarderSpec
from forebay.announcer.forwarding.forwarders import ForwarderCondition
from forebay.announcer.forwarding.status import ForwarderStatus, QueueStatus
from forebay.announcer.frontends.announce_handler import DEFAULT_MIN_INTERVAL, RequestCounters
from forebay.announcer.frontends.http_response import Page
from forebay.announcer.messages import tracker_origin
from forebay.announcer.swarms.swarm import Swarm
from forebay.common.clock import Clock
from forebay.runtime.monitoring.status_page import Badge, Health, Table, render_status_page

if TYPE_CHECKING:
    from forebay.api.v1alpha1 import AnnouncerSpec

PATH = b"/stats"
CACHE_SECONDS = 1.0
"""Lifetime of a rendered page, so that many viewers cost no more than one."""
MAX_FORWARDERS = 500
"""Maximum number of upstream trackers that the `/stats` page lists. Disabled and suspended ones come first."""
PAUSED = "PAUSED"
"""The condition shown for a forwarder with `spec.pause` set."""
Json = dict[str, Any]
_NO_DETAILS: Json = {"disabled_forwarders": [], "forwarders": [], "scheduled_announces": [], "hash_peer_stats": {}}
"""The fields that the public page leaves empty. An info hash is enough to fetch a torrent and its peers."""
_DISPLAY_ORDER = [ForwarderCondition.DISABLED, ForwarderCondition.SUSPENDED, ForwarderCondition.ENABLED]
_HEALTH = {"DISABLED": Health.FAILED, "SUSPENDED": Health.WARNING, "ENABLED": Health.OK, PAUSED: Health.IDLE}


class StatsPage:
    """Serves `/stats`, calling `get_status` at most once per second."""

    def __init__(self, get_status: Callable[[], TrackerStatus], clock: Clock, *, has_details: bool = False) -> None:
        """Create the page. Only with `has_details` does it name torrents and upstream trackers."""
        self._get_status = get_status
        self._has_details = has_details
        self._writers: dict[str, Callable[[Json], Page]] = {
            "html": partial(_html, has_details=has_details),
            "json": _json,
        }
        self._clock = clock
        self._stats: Json = {}
        self._pages: dict[str, Page] = {}
        self._expires = float("-inf")

    def __call__(self, query: bytes) -> Page:
        """Return the page for a query string, in which `format` may be `html` or `json`."""
        page_format = parse_qs(query.decode("latin-1")).get("format", ["html"])[-1]
        if page_format not in self._writers:
            return Page(b"format must be html or json\n", status=HTTPStatus.BAD_REQUEST)
        now = self._clock.monotonic()
        if now >= self._expires:
            stats = stats_json(self._get_status())
            self._stats = stats if self._has_details else stats | _NO_DETAILS
            self._pages, self._expires = {}, now + CACHE_SECONDS
        if page_format not in self._pages:
            self._pages[page_format] = self._writers[page_format](self._stats)
        return self._pages[page_format]


def _json(stats: Json) -> Page:
    return Page(json.dumps(stats, indent=1).encode() + b"\n", b"application/json")


def _html(stats: Json, *, has_details: bool) -> Page:
    full = (_queue, _forwarders, _scheduled, _swarms, _requests, _largest)
    tables = [table(stats) for table in (full if has_details else (_queue, _swarms, _requests))]
    alerts = [
        Badge(f"Forwarder {item['name']} is {item['condition'].lower()}: {_reason(item)}", _HEALTH[item["condition"]])
        for item in stats["forwarders"]
        if _HEALTH[item["condition"]] in (Health.FAILED, Health.WARNING)
    ]
    return Page(render_status_page("Tracker", tables, alerts=alerts).encode(), b"text/html; charset=utf-8")


def _queue(stats: Json) -> Table:
    rows = [
        ["queued jobs", stats["queue_depth"]],
        ["capacity", stats["queue_capacity"]],
        ["fill", f"{stats['queue_fill_pct']:g} %"],
        ["workers", stats["active_workers"]],
        ["maximum workers", stats["max_workers"]],
        ["jobs queued, scheduled or in flight", stats["pending_jobs"]],
        ["scheduled jobs", stats["scheduled_jobs"]],
        ["overflow jobs in Redis", stats["spilled_jobs"]],
        ["throttling", "yes" if stats["throttling"] else "no"],
        ["jobs dropped, queue full", stats["dropped_full"]],
        ["first announces refused, queue full", stats["refused_full"]],
        ["first announces refused by the rate limit", stats["rate_limited"]],
        ["forwarders skipped by throttling", stats["throttled_forwarders"]],
        ["scheduled jobs deferred, queue full", stats["parked"]],
        ["retries dropped as duplicates", stats["duplicates"]],
        ["jobs cancelled, client stopped", stats["cancelled"]],
    ]
    return Table("Queue", ("", ">"), rows)


def _forwarders(stats: Json) -> Table:
    heads = (
        "forwarder",
        "tracker",
        "condition",
        "reason",
        ">failures",
        ">responses",
        ">mean ms",
        ">last success, s ago",
        "last error",
        ">last error, s ago",
        "warning",
        ">held jobs",
    )
    rows = [
        [
            item["name"],
            item["tracker"],
            Badge(item["condition"].lower(), _HEALTH[item["condition"]]),
            _reason(item),
            item["failures"],
            item["sample_count"],
            _or_blank(item["avg_response_time_ms"]),
            _or_blank(item["seconds_since_last_announce"]),
            item["last_error"],
            _or_blank(item["seconds_since_last_error"]),
            item["warning"],
            item["held_jobs"],
        ]
        for item in stats["forwarders"]
    ]
    return Table("Forwarders", heads, rows)


def _reason(forwarder: Json) -> str:
    seconds = forwarder["suspended_seconds"]
    return f"{forwarder['reason']}, {seconds:.0f} s remaining" if seconds else forwarder["reason"]


def _scheduled(stats: Json) -> Table:
    rows = [[job["info_hash"], job["forwarder"], f"{job['time_to_exec']:.0f}"] for job in stats["scheduled_announces"]]
    return Table("Scheduled next", ("#info hash", "forwarder", ">in seconds"), rows)


def _swarms(stats: Json) -> Table:
    rows = [["torrents", stats["tracked_hashes"]], ["peers", stats["peers"]]]
    return Table("Swarms", ("", ">"), rows)


def _requests(stats: Json) -> Table:
    names = ("announces", "scrapes", "failures", "ignored")
    rows = [[protocol, *(counters[name] for name in names)] for protocol, counters in stats["fronts"].items()]
    footer = f"Open HTTP connections: {stats['http_connections']:,}"
    return Table("Requests", ("protocol", *(f">{name}" for name in names)), rows, footer)


def _largest(stats: Json) -> Table:
    heads = ("#info hash", ">local peers", ">upstream peers", ">seeders", ">leechers", ">completed")
    names = ("local_unique", "forwarder_unique", "complete", "incomplete", "downloaded")
    rows = [[info_hash, *(swarm[name] for name in names)] for info_hash, swarm in stats["hash_peer_stats"].items()]
    return Table("Largest swarms", heads, rows)


def _or_blank(value: float | None) -> str:
    return "" if value is None else f"{value:,.0f}"


class TrackerStatus(NamedTuple):
    """A snapshot of everything that `/stats` shows."""

    spec: AnnouncerSpec
    queue: QueueStatus
    spilled: int
    """Number of forwarding jobs that wait in Redis because they did not fit in the in-memory queue."""
    forwarders: Sequence[ForwarderStatus]
    paused: Sequence[ForwarderSpec]
    peers: int
    """Peers in all swarms."""
    swarms: int
    largest: Sequence[tuple[bytes, Swarm]]
    """The largest swarms with their info hashes, largest first."""
    request_counters: Mapping[str, RequestCounters]
    """The request counters of each protocol."""
    connections: int
    """Open HTTP connections."""
    min_interval: float = DEFAULT_MIN_INTERVAL
    """The applied minimum announce interval, in seconds."""


def stats_json(status: TrackerStatus) -> Json:
    """Return the JSON form of the page. Times are in seconds unless a key says otherwise."""
    queue, counters = status.queue, status.queue.counters
    ordered = sorted(
        status.forwarders, key=lambda forwarder: (_DISPLAY_ORDER.index(forwarder.condition), forwarder.name)
    )
    return {
        "config": _config(status.spec, status.min_interval),
        "pending_jobs": queue.pending,
        "scheduled_jobs": queue.scheduled,
        "spilled_jobs": status.spilled,
        "tracked_hashes": status.swarms,
        "peers": status.peers,
        "http_connections": status.connections,
        "fronts": {protocol: _counters(counters) for protocol, counters in status.request_counters.items()},
        "active_forwarders": _count(ordered, ForwarderCondition.ENABLED),
        "suspended_forwarders": _count(ordered, ForwarderCondition.SUSPENDED),
        "paused_forwarders": len(status.paused),
        "disabled_forwarders": [
            {"name": item.name, "cause": item.cause or "", "reason": item.reason}
            for item in ordered[:MAX_FORWARDERS]
            if item.condition is ForwarderCondition.DISABLED
        ],
        "forwarders": [
            *(_forwarder(item) for item in ordered[:MAX_FORWARDERS]),
            *(_paused(spec) for spec in status.paused[: max(0, MAX_FORWARDERS - len(ordered))]),
        ],
        "scheduled_announces": [
            {
                "info_hash": job.info_hash.hex(),
                "forwarder": job.forwarder,
                "time_to_exec": round(job.time_to_execution, 1),
            }
            for job in queue.next_scheduled
        ],
        "hash_peer_stats": {info_hash.hex(): _swarm(swarm) for info_hash, swarm in status.largest},
        "queue_depth": queue.depth,
        "queue_capacity": queue.capacity,
        "queue_fill_pct": round(queue.fill, 2),
        "active_workers": queue.workers,
        "max_workers": queue.max_workers,
        "throttling": queue.throttling,
        "dropped_full": counters.dropped_full,
        "refused_full": counters.refused_full,
        "rate_limited": counters.rate_limited,
        "throttled_forwarders": counters.throttled,
        "parked": counters.parked,
        "duplicates": counters.duplicates,
        "cancelled": counters.cancelled,
    }


def _config(spec: AnnouncerSpec, min_interval: float) -> Json:
    return {
        "age": spec.swarms.peer_age.total_seconds(),
        "announce_interval": spec.announces.interval.total_seconds(),
        "min_interval": min_interval,
        "retry_period": spec.forwarding.retry_period.total_seconds(),
        "torrents": spec.torrents.mode,
        "overflow": spec.forwarding.overflow,
    }


def _count(forwarders: Sequence[ForwarderStatus], condition: ForwarderCondition) -> int:
    return sum(status.condition is condition for status in forwarders)


def _counters(counters: RequestCounters) -> Json:
    return {
        "announces": counters.announces,
        "scrapes": counters.scrapes,
        "failures": counters.failures,
        "ignored": counters.ignored,
    }


def _forwarder(status: ForwarderStatus) -> Json:
    return {
        "name": status.name,
        "tracker": tracker_origin(status.url),
        "protocol": urlsplit(status.url).scheme,
        "condition": status.condition.value,
        "cause": status.cause or "",
        "reason": status.reason,
        "suspended_seconds": round(status.suspended_for, 1),
        "failures": status.failures,
        "avg_response_time_ms": None if status.mean_response is None else round(status.mean_response * 1000, 1),
        "last_interval_seconds": status.last_interval,
        "sample_count": status.samples,
        "seconds_since_last_announce": None if status.since_last_answer is None else round(status.since_last_answer, 1),
        "has_stats": status.samples > 0,
        "warning": status.warning,
        "last_error": status.last_error,
        "last_error_cause": status.last_error_cause or "",
        "seconds_since_last_error": None if status.since_last_error is None else round(status.since_last_error, 1),
        "errors": status.errors,
        "isolated": status.is_isolated,
        "held_jobs": status.held,
    }


def _paused(spec: ForwarderSpec) -> Json:
    placeholder = ForwarderStatus(
        name=spec.name,
        url=spec.url,
        condition=ForwarderCondition.DISABLED,
        cause=None,
        reason="spec.pause is true",
        suspended_for=0.0,
        failures=0,
        mean_response=None,
        samples=0,
        last_interval=None,
        since_last_answer=None,
    )
    return _forwarder(placeholder) | {"condition": PAUSED}


def _swarm(swarm: Swarm) -> Json:
    found = swarm.stats()
    return {
        "local_unique": swarm.clients,
        "forwarder_unique": swarm.upstream_peers,
        "complete": found.complete,
        "incomplete": found.incomplete,
        "downloaded": found.downloaded,
    }
