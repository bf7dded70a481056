"""Serves `/status`: statistics for all peers, as HTML or JSON."""

import json
from collections.abc import Callable, Iterable, Sequence
from datetime import UTC, datetime

from aiohttp import web

from forebay.common.clock import Clock
from forebay.outfeed.incoming.feeders import FeederStats
from forebay.outfeed.pages.status_data import Json, feeder_stats, peer_stats
from forebay.outfeed.peering.peer import Peer
from forebay.outfeed.peering.peer_counters import BUCKETS
from forebay.runtime.monitoring.status_page import Badge, Health, Table, render_status_page

PATH = "/status"
_TITLES = {"put_offs": "deferrals", "put_off_bytes": "deferred"}
_HEALTH = {"connected": Health.OK, "paused": Health.WARNING}
CACHE_SECONDS = 1.0
"""Time for which statistics are cached, so that many viewers cost little more than one."""
TOP_REFUSALS = 10
"""Maximum number of different replies declining articles that the HTML page lists for each peer.

The JSON format lists all of them.
"""


class StatusPage:
    """The request handler for the status page."""

    def __init__(
        self,
        title: str,
        get_peers: Callable[[], Iterable[Peer]],
        clock: Clock,
        get_feeders: Callable[[], Iterable[FeederStats]] = tuple,
    ) -> None:
        self._get_feeders = get_feeders
        self._title = title
        self._get_peers = get_peers
        self._clock = clock
        self._stats: list[Json] = []
        self._until = float("-inf")

    async def answer(self, request: web.Request) -> web.Response:
        """Render the page. Query parameters: `format` (`html` or `json`) and `peer` (a peer name)."""
        wanted = request.query.get("format", "html")
        if wanted not in ("html", "json"):
            raise web.HTTPBadRequest(text="format must be html or json\n")
        peers = self._cached_stats()
        if (name := request.query.get("peer")) is not None:
            peers = [peer for peer in peers if peer["name"] == name]
            if not peers:
                raise web.HTTPNotFound(text=f"peer {name!r} not found: omit `peer` to show all\n")
        feeders = feeder_stats(self._get_feeders()) if name is None else []
        if wanted == "json":
            text = json.dumps(self._json(peers, feeders), indent=1) + "\n"
            return web.Response(text=text, content_type="application/json")
        return web.Response(text=status_html(self._title, peers, feeders), content_type="text/html")

    def _cached_stats(self) -> list[Json]:
        now = self._clock.monotonic()
        if now >= self._until:
            self._stats, self._until = peer_stats(self._get_peers(), self._clock.wall()), now + CACHE_SECONDS
        return self._stats

    def _json(self, peers: list[Json], feeders: list[Json]) -> Json:
        time = datetime.fromtimestamp(self._clock.wall(), UTC).isoformat(timespec="seconds")
        return {"outfeed": self._title, "time": time, "peers": peers, "feeders": feeders}


def status_html(title: str, peers: Sequence[Json], feeders: Sequence[Json]) -> str:
    """Render the page as HTML."""
    builders = (_peers, _articles, _dropped, _spooling, _waiting, _queues, _bytes, _refusals, _errors)
    tables = [table for build in builders if (table := build(peers))]
    if feeders:
        tables.append(_feeders(feeders))
    alerts = [
        Badge(f"Peer {peer['name']} is failing: {peer['last_error'] or peer['reason']}", Health.FAILED)
        for peer in peers
        if _state(peer).health is Health.FAILED
    ]
    return render_status_page(f"Outfeed {title}", tables, "Counters start at zero when the service starts.", alerts)


def _state(peer: Json) -> Badge:
    state = peer["state"]
    # A failing peer passes through `connecting` at every retry.
    is_failing = state == "backing_off" or (state == "connecting" and peer["error_reason"])
    health = Health.FAILED if is_failing else _HEALTH.get(state, Health.IDLE)
    return Badge(state.replace("_", " "), health)


def _peers(peers: Sequence[Json]) -> Table:
    headers = (
        *("peer", "state", ">accepted", ">accept %", ">articles/s", ">waiting", ">oldest, s", ">active", ">idle"),
        *(">sleeping", ">max", ">window", "streams", "skips CHECK", "TLS", "compressed"),
    )
    rows = [
        [
            peer["name"],
            _state(peer),
            peer["accepted"],
            _number(peer["accept_pct"]),
            _number(peer["articles_per_second"]),
            peer["queued"] + peer["deferred"] + peer["in_flight"],
            _number(peer["oldest_seconds"]),
            *peer["connections"].values(),
            peer["window"],
            _yes(peer["streaming"]),
            *(_yes(peer[name]) for name in ("no_check", "tls", "compressed")),
        ]
        for peer in peers
    ]
    return Table("Peers", headers, rows)


def _articles(peers: Sequence[Json]) -> Table:
    names = ("offered", "accepted", "refused", "rejected", "deferred", "missing", "expired", "dropped")
    more = ("dead_lettered", "queued", "in_flight", "requeued", "put_offs")
    return _columns("Articles", peers, (*names, *more))


def _spooling(peers: Sequence[Json]) -> Table:
    names = ("spooled_overflow", "spooled_on_close", "spooled_sleeping", "unspooled")
    headers = (
        *("peer", ">overflow", ">on close", ">sleeping", ">unspooled", ">entries now", ">bytes now", ">segments"),
        *(">max bytes", ">max age, s", ">article bytes", ">max article bytes", ">dead letter bytes"),
    )
    rows = [[peer["name"], *(peer[name] for name in names), *_backlog(peer["backlog"])] for peer in peers]
    return Table("Spooled to the backlog", headers, rows)


def _backlog(peers: Json) -> list[object]:
    return [value if isinstance(value, int) else _number(value) for value in peers.values()]


def _dropped(peers: Sequence[Json]) -> Table | None:
    rows = [[peer["name"], count, reason] for peer in peers for reason, count in peer["dropped_by_reason"].items()]
    return Table("Dropped", ("peer", ">articles", "reason"), rows) if rows else None


def _waiting(peers: Sequence[Json]) -> Table:
    locations = ("log", "queue", "backlog", "deferred", "resend")
    rows = [
        [peer["name"], *(_number(peer["oldest_seconds_by_place"].get(location)) for location in locations)]
        for peer in peers
    ]
    return Table("Age of the oldest article, in seconds", ("peer", *(f">{location}" for location in locations)), rows)


def _queues(peers: Sequence[Json]) -> Table:
    headers = ("peer", ">now", ">mean", ">max", ">size", *(f">{name}" for name in BUCKETS))
    rows = [
        [
            peer["name"],
            *(peer["queue"]["length"], _number(peer["queue"]["mean"]), peer["queue"]["longest"], peer["queue"]["size"]),
            *_shares(list(peer["queue"]["looks"].values())),
        ]
        for peer in peers
    ]
    return Table("Memory queue occupancy", headers, rows)


def _bytes(peers: Sequence[Json]) -> Table:
    return _columns(
        "Bytes", peers, [f"{name}_bytes" for name in ("offered", "accepted", "refused", "rejected", "put_off")]
    )


def _refusals(peers: Sequence[Json]) -> Table:
    rows = [
        [peer["name"], refusal["articles"], refusal["outcome"].replace("_", " "), refusal["text"]]
        for peer in peers
        for refusal in peer["refusals"][:TOP_REFUSALS]
    ]
    return Table("Refusals", ("peer", ">articles", "outcome", "text"), rows)


def _errors(peers: Sequence[Json]) -> Table | None:
    rows = [
        [peer["name"], peer["reason"], peer["last_error"]] for peer in peers if peer["reason"] or peer["last_error"]
    ]
    return Table("Errors", ("peer", "state reason", "last error"), rows) if rows else None


def _feeders(feeders: Sequence[Json]) -> Table:
    _, *names = feeders[0]
    headers = ("feeder", *(f">{name.replace('_', ' ')}" for name in names))
    return Table("Feeders", headers, [list(feeder.values()) for feeder in feeders])


def _columns(caption: str, peers: Sequence[Json], names: Sequence[str]) -> Table:
    headers = ("peer", *(f">{_TITLES.get(name) or name.removesuffix('_bytes').replace('_', ' ')}" for name in names))
    return Table(caption, headers, [[peer["name"], *(peer[name] for name in names)] for peer in peers])


def _shares(counts: Sequence[int]) -> list[str]:
    total = sum(counts)
    return [f"{100 * count / total:.0f} %" if total else "" for count in counts]


def _number(value: float | None) -> str:
    return "" if value is None else f"{value:,.1f}"


def _yes(value: bool | None) -> str:
    return "" if value is None else "yes" if value else "no"
