"""Service-wide Prometheus metrics of an outfeed. Per-peer metrics are in `peering.peer_metrics`."""

from collections.abc import Iterable
from itertools import chain

from prometheus_client.metrics_core import CounterMetricFamily, GaugeMetricFamily, Metric

from forebay.outfeed.article_storage import ArticleStorage
from forebay.outfeed.components import OutfeedComponents
from forebay.outfeed.incoming.feeders import FeederStats
from forebay.outfeed.incoming.listener import Listener
from forebay.outfeed.masterfeed import IntakeCounts
from forebay.outfeed.peering.peer_metrics import peer_metrics


def service_metrics(components: OutfeedComponents, listener: Listener | None, now: float) -> Iterable[Metric]:
    """Return a snapshot of all metrics. `now` is the wall clock time in seconds."""
    return chain(
        peer_metrics(components.peers, now),
        _intake(components.masterfeed.counts),
        _storage(components.storage),
        _listener(listener) if listener else (),
    )


def _intake(counts: IntakeCounts) -> Iterable[Metric]:
    verdicts = CounterMetricFamily(
        "forebay_outfeed_articles", "Articles offered to this outfeed, by verdict.", labels=["verdict"]
    )
    for verdict in ("accepted", "duplicate", "no_peer", "rejected"):
        verdicts.add_metric([verdict], getattr(counts, verdict))
    yield verdicts
    refused = CounterMetricFamily(
        "forebay_outfeed_intake_refused", "Articles refused for lack of space, by reason.", labels=["reason"]
    )
    for reason in ("disk-full", "log-full"):
        refused.add_metric([reason], counts.refused[reason])
    yield refused
    yield _counter("forebay_outfeed_taken_bytes", "Bytes of articles accepted by this outfeed.", counts.accepted_bytes)
    yield _counter(
        "forebay_outfeed_unknown_peer_articles",
        "Articles addressed to a peer that does not exist.",
        counts.unknown_peer,
    )


def _storage(storage: ArticleStorage) -> Iterable[Metric]:
    stats = storage.store.stats
    prefix = "forebay_outfeed_store"
    yield _gauge(f"{prefix}_messages", "Article bodies in the message store.", stats.messages)
    yield _gauge(f"{prefix}_live_bytes", "Bytes of bodies that are still needed.", stats.live_bytes)
    yield _gauge(f"{prefix}_garbage_bytes", "Bytes of bodies awaiting garbage collection.", stats.garbage_bytes)
    yield _gauge(f"{prefix}_files", "Files in the message store.", stats.files)
    yield _counter(f"{prefix}_syncs", "Syncs of message store files.", stats.syncs)
    yield _counter(f"{prefix}_sync_seconds", "Time spent syncing message store files.", stats.sync_seconds)
    yield _counter(f"{prefix}_damaged", "Corrupt message store records that were skipped.", stats.damaged)
    yield _gauge("forebay_outfeed_log_bytes", "Size of the feed log.", storage.feedlog.size_bytes)
    yield _gauge(
        "forebay_outfeed_log_backlog_bytes",
        "Feed log bytes not yet delivered or moved to Redis.",
        storage.feedlog.capacity.backlog,
    )
    yield _gauge("forebay_outfeed_log_limit_bytes", "Limit on the feed log backlog.", storage.feedlog.capacity.limit)
    yield _gauge("forebay_outfeed_disk_free_bytes", "Free space on the data volume.", storage.disk_free)
    yield _gauge("forebay_outfeed_history", "Message IDs in the duplicate history.", len(storage.history))
    outcomes = storage.outcomes
    lost = outcomes.lost + outcomes.unwritten
    yield _counter("forebay_outfeed_outcomes_lost", "Outcomes that could not be written to the outcome log.", lost)
    deleted = outcomes.deleted_files
    yield _counter("forebay_outfeed_outcome_files_deleted", "Outcome log files deleted at the size limit.", deleted)


def _listener(listener: Listener) -> Iterable[Metric]:
    yield _gauge("forebay_outfeed_feeders", "Open incoming NNTP connections.", listener.connected)
    answers = CounterMetricFamily(
        "forebay_outfeed_nntp_answers", "NNTP replies sent to feeders, by code.", labels=["code"]
    )
    for code, count in listener.counts.answers.items():
        answers.add_metric([code.decode()], count)
    yield answers
    yield _counter(
        "forebay_outfeed_nntp_refused_connections",
        "Incoming NNTP connections refused by an address rule or a limit.",
        listener.counts.refused_connections,
    )
    yield from _feeders(listener.counts.feeders)


def _feeders(feeders: Iterable[FeederStats]) -> Iterable[Metric]:
    prefix, labels = "forebay_outfeed_feeder", ["feeder"]
    connections = GaugeMetricFamily(f"{prefix}_connections", "Open connections of a feeder.", labels=labels)
    refused = CounterMetricFamily(
        f"{prefix}_refused_connections", "Connections beyond a feeder's limit.", labels=labels
    )
    received = CounterMetricFamily(f"{prefix}_received_bytes", "Bytes received from a feeder.", labels=labels)
    articles = CounterMetricFamily(
        f"{prefix}_articles", "Articles offered by a feeder, by outcome.", labels=[*labels, "outcome"]
    )
    for feeder in feeders:
        connections.add_metric([feeder.name], feeder.connections)
        refused.add_metric([feeder.name], feeder.refused_connections)
        received.add_metric([feeder.name], feeder.received_bytes)
        for outcome, count in feeder.outcomes.items():
            articles.add_metric([feeder.name, outcome], count)
    return connections, refused, received, articles


def _gauge(name: str, documentation: str, value: float) -> Metric:
    return GaugeMetricFamily(name, documentation, value=value)


def _counter(name: str, documentation: str, value: float) -> Metric:
    return CounterMetricFamily(name, documentation, value=value)
