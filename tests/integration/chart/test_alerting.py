"""Checks with promtool when each alert fires."""

import shutil
import subprocess
from dataclasses import dataclass
from typing import Any

import pytest
import yaml

from integration.chart.samples import rendered
from support.common.environment import CHECKOUT
from support.common.prerequisites import missing
from support.kube.helm_chart import CHART, only

pytestmark = pytest.mark.slow

ALERTS = CHART / "files" / "alerts.yaml"
RULES = {rule["alert"]: rule for group in yaml.safe_load(ALERTS.read_text())["groups"] for rule in group["rules"]}
BASE_LABELS = {"namespace": "news", "pod": "hub-0", "peer": "b"}
HOUR = 60


@dataclass(frozen=True)
class Case:
    """Per-minute samples and whether they should fire an alert."""

    alert: str
    series: dict[str, str]
    """Samples in promtool's notation, keyed by metric name and any labels beyond `BASE_LABELS`."""
    at: int
    """The evaluation time, in minutes after the first sample."""
    summary: str = ""
    """The expected summary; empty if the alert should not fire."""
    labels: tuple[tuple[str, str], ...] = ()
    """The expected labels beyond `BASE_LABELS` and the severity."""

    def document(self) -> dict[str, Any]:
        """Return the case as a promtool test file."""
        return {
            "rule_files": ["rules.yaml"],
            "evaluation_interval": "1m",
            "tests": [
                {
                    "interval": "1m",
                    "input_series": [{"series": series(name), "values": text} for name, text in self.series.items()],
                    "alert_rule_test": [
                        {"eval_time": f"{self.at}m", "alertname": self.alert, "exp_alerts": self.expected()}
                    ],
                }
            ],
        }

    def expected(self) -> list[dict[str, Any]]:
        if not self.summary:
            return []
        rule = RULES[self.alert]
        labels = {name: value for name, value in (BASE_LABELS | dict(self.labels) | rule["labels"]).items() if value}
        annotations = {"summary": self.summary, "runbook": rule["annotations"]["runbook"]}
        return [{"exp_labels": labels, "exp_annotations": annotations}]


def series(name: str) -> str:
    """The full name of a series; `name` may bring labels of its own."""
    bare, _, own = name.removesuffix("}").partition("{")
    labels = [f'{label}="{value}"' for label, value in BASE_LABELS.items()]
    return f"{bare}{{{','.join([*labels, *filter(None, [own])])}}}"


def answers(rejected: str, accepted: str) -> dict[str, str]:
    return {"forebay_outfeed_rejected_total": rejected, "forebay_outfeed_accepted_total": accepted}


JUMP = "b is rejecting 10 articles per second from news/hub-0."
EVERY_MINUTE = f"0+600x{3 * HOUR}"
"""10 per second."""

REDIS_LOST = 'forebay_degraded{reason="SpillUnavailable"}'
NO_REDIS = "news/hub-0 has been unable to use Redis for 5 minutes."

BLOCKED = 'forebay_conduit_subscription_blocked{subscription="archive"}'
DROPPED = 'forebay_conduit_subscription_dropped_total{subscription="archive"}'
ARCHIVE = (("peer", ""), ("subscription", "archive"))

LAG, MAX_LAG = "forebay_shovel_lag_seconds", "forebay_shovel_max_lag_seconds"
DEAD_LETTERS = {"forebay_shovel_dead_lettered_total": f"0x3 2x{2 * HOUR}"}

READINGS = '{compaction="news/a",store="plant",queue="readings"}'
ARCHIVE_LAG = {f"forebay_operator_archive_lag_messages{READINGS}": "5x60"}
LAST_COMMIT = f"forebay_operator_archive_last_commit_timestamp_seconds{READINGS}"
STALLED = (
    "Compaction news/a commits nothing of plant/readings, where 5 messages wait.",
    (("compaction", "news/a"), ("store", "plant"), ("queue", "readings")),
)
MISFITS = 'forebay_operator_archive_misfit_ratio{compaction="news/a",store="plant",queue="readings"}'
BODY_ERRORS = 'forebay_operator_archive_body_errors_total{compaction="news/a"}'

READY = 'forebay_operator_resource_ready{kind="Store",resource="shop/main"}'

BACKUP_OVERDUE = 'forebay_operator_backup_overdue{backup="shop/main"}'

BLOCKED_KEY = 'forebay_store_blocked_key_seconds{queue="jobs"}'

CASES = {
    "a key is stuck": Case(
        "ForebayStoreKeyStuck",
        {BLOCKED_KEY: "0+60x20"},
        16,
        "An ordering key in queue jobs of news/hub-0 has not moved for 15 minutes.",
        (("queue", "jobs"),),
    ),
    "failed jobs fill a small virtual host": Case(
        "ForebayStoreFailedJobsFillDisk",
        {
            'forebay_store_failed_bytes{queue="jobs"}': "101x10",
            'forebay_store_failed_bytes{queue="shop::jobs"}': "101x10",
            'forebay_store_quota_limit{virtual_host="/",resource="stored bytes"}': "2000x10",
            'forebay_store_quota_limit{virtual_host="shop",resource="stored bytes"}': "1000x10",
        },
        6,
        "The failed jobs of queue shop::jobs of news/hub-0 take over a tenth of the available space.",
        (("queue", "shop::jobs"), ("virtual_host", "shop")),
    ),
    "keys with a backlog keep moving": Case("ForebayStoreKeyStuck", {BLOCKED_KEY: "30x20"}, 16),
    "backups stop in a namespace that denies access": Case(
        "ForebayNamespaceDenied",
        {'forebay_operator_namespace_denied{watched_namespace="shop"}': "1x20"},
        16,
        "The operator has no access to namespace shop.",
        (("watched_namespace", "shop"), ("pod", ""), ("peer", "")),
    ),
    "a backup is overdue": Case(
        "ForebayBackupOverdue",
        {BACKUP_OVERDUE: "1x10"},
        6,
        "ScheduledBackup shop/main is overdue.",
        (("backup", "shop/main"), ("pod", ""), ("peer", "")),
    ),
    "an overdue backup has succeeded": Case("ForebayBackupOverdue", {BACKUP_OVERDUE: "1x7 0x10"}, 10),
    "an MQTT session overflows": Case(
        "ForebayStoreMqttDrops",
        {'forebay_store_mqtt_dropped_messages_total{reason="session-limit"}': "0 0 3x5"},
        5,
        "news/hub-0 dropped messages of MQTT sessions: session-limit.",
        (("reason", "session-limit"),),
    ),
    "an offline MQTT client misses QoS 0": Case(
        "ForebayStoreMqttDrops", {'forebay_store_mqtt_dropped_messages_total{reason="offline"}': "0 0 3x5"}, 5
    ),
    "a service never starts": Case(
        "ForebayResourceNotReady",
        {READY: "0x15"},
        11,
        "The Store shop/main has not been Ready for 10 minutes.",
        (("peer", ""), ("pod", ""), ("kind", "Store"), ("resource", "shop/main")),
    ),
    "a service starts slowly": Case("ForebayResourceNotReady", {READY: "0x8 1x7"}, 11),
    "a pod is down": Case(
        "ForebayServiceDown",
        {"up": "1 0x30", "forebay_ready": "1 stale"},
        20,
        "news/hub-0 has not answered Prometheus for 5 minutes.",
        (("peer", ""),),
    ),
    "a pod was removed": Case("ForebayServiceDown", {"up": "1 0 stale", "forebay_ready": "1 stale"}, 20),
    "another program is down": Case("ForebayServiceDown", {"up": "1 0x30"}, 20),
    "the operator never starts": Case(
        "ForebayOperatorDown",
        {},
        11,
        "The operator has reported no metrics for 10 minutes.",
        (("peer", ""), ("pod", ""), ("namespace", "")),
    ),
    "CRDs are outdated": Case(
        "ForebayCrdsOutdated",
        {"forebay_operator_outdated_crds": "2x15"},
        11,
        "CRDs are older than the operator in news.",
        (("peer", ""), ("pod", "")),
    ),
    "CRDs are current": Case("ForebayCrdsOutdated", {"forebay_operator_outdated_crds": "0x15"}, 11),
    "the operator is idle": Case("ForebayOperatorDown", {"forebay_operator_queue_length": "0x15"}, 11),
    "an archive has never committed": Case("ForebayArchiveStalled", ARCHIVE_LAG, 16, *STALLED),
    "an archive has stopped committing": Case(
        "ForebayArchiveStalled", ARCHIVE_LAG | {LAST_COMMIT: "0x60"}, 31, *STALLED
    ),
    "an archive lags, and commits": Case("ForebayArchiveStalled", ARCHIVE_LAG | {LAST_COMMIT: "0+60x60"}, 40),
    "bodies do not fit the schema": Case(
        "ForebayArchiveBodyErrors",
        {BODY_ERRORS: "0x3 2x10"},
        6,
        "Compaction news/a archived bodies that do not fit its schema.",
        (("compaction", "news/a"),),
    ),
    "many bodies do not fit the schema": Case(
        "ForebayArchiveSchemaMismatch",
        {MISFITS: "0.25x10"},
        6,
        "25% of the latest rows of plant/readings do not fit the schema of Compaction news/a.",
        (("compaction", "news/a"), ("store", "plant"), ("queue", "readings")),
    ),
    "an archive has a gap": Case(
        "ForebayArchiveGaps",
        {f"forebay_operator_archive_gaps{READINGS}": "1x10"},
        6,
        "The archive of Compaction news/a has a gap for plant/readings.",
        (("compaction", "news/a"), ("store", "plant"), ("queue", "readings")),
    ),
    "few bodies do not fit the schema": Case("ForebayArchiveSchemaMismatch", {MISFITS: "0.05x10"}, 6),
    "a shovel lags": Case(
        "ForebayShovelLags", {LAG: "600x10", MAX_LAG: "300x10"}, 6, "A message has waited 10m 0s for news/hub-0."
    ),
    "a shovel lags less than it may": Case("ForebayShovelLags", {LAG: "600x10", MAX_LAG: "900x10"}, 6),
    "a shovel dead-letters messages": Case(
        "ForebayShovelDeadLetters", DEAD_LETTERS, 6, "news/hub-0 has dead-lettered undeliverable messages."
    ),
    "a shovel dead-lettered messages long ago": Case("ForebayShovelDeadLetters", DEAD_LETTERS, 70),
    "a conduit loses samples": Case(
        "ForebayConduitSamplesLost",
        {"forebay_conduit_lost_total": "0x3 5x30"},
        6,
        "Peers of news/hub-0 did not acknowledge reliable samples.",
        (("peer", ""),),
    ),
    "a conduit lost samples long ago": Case(
        "ForebayConduitSamplesLost", {"forebay_conduit_lost_total": "0x3 5x30"}, 25
    ),
    "a subscription is blocked": Case(
        "ForebayConduitSubscriptionBlocked",
        {BLOCKED: "1x10"},
        6,
        "Subscription archive of news/hub-0 takes no samples.",
        ARCHIVE,
    ),
    "a subscription is blocked briefly": Case("ForebayConduitSubscriptionBlocked", {BLOCKED: "1x3 0x10"}, 6),
    "a subscription drops samples": Case(
        "ForebayConduitSubscriptionDrops",
        {DROPPED: "7x3 9x10"},
        6,
        "Subscription archive of news/hub-0 drops samples.",
        ARCHIVE,
    ),
    "a subscription dropped samples before a restart": Case("ForebayConduitSubscriptionDrops", {DROPPED: "7x10"}, 6),
    "a Router, ConduitNode or Announcer has lost Redis": Case(
        "ForebaySpillUnavailable", {REDIS_LOST: "1x10"}, 6, NO_REDIS, (("peer", ""),)
    ),
    "an Outfeed has lost Redis": Case(
        "ForebaySpillUnavailable", {REDIS_LOST: "1x10", "forebay_spill_available": "0x10"}, 6, NO_REDIS, (("peer", ""),)
    ),
    "the Redis of a Router, ConduitNode or Announcer is full": Case(
        "ForebaySpillUnavailable", {REDIS_LOST: "1x10", "forebay_spill_full": "1x10"}, 6, NO_REDIS, (("peer", ""),)
    ),
    "an Outfeed's Redis is full, which has its own alert": Case(
        "ForebaySpillUnavailable",
        {REDIS_LOST: "1x10", "forebay_spill_full": "1x10", "forebay_outfeed_log_limit_bytes": "9x10"},
        6,
    ),
    "rejections, as ever": Case("ForebayRejectionsJump", answers(EVERY_MINUTE, EVERY_MINUTE), 3 * HOUR),
    "rejections, ten times the share of before": Case(
        "ForebayRejectionsJump", answers(f"0+6x{2 * HOUR} 1320+600x60", EVERY_MINUTE), 2 * HOUR + 17, JUMP
    ),
    "rejections, for 50 minutes now": Case(
        "ForebayRejectionsJump", answers(f"0+6x{2 * HOUR} 1320+600x60", EVERY_MINUTE), 2 * HOUR + 50, JUMP
    ),
    "rejections, of a new peer": Case("ForebayRejectionsJump", answers("0+600x60", "0x60"), 50, JUMP),
    "rejections, after hours without articles": Case(
        "ForebayRejectionsJump", answers(f"7x{2 * HOUR} 607+600x60", f"9x{3 * HOUR}"), 2 * HOUR + 50, JUMP
    ),
    "rejections, for two minutes only": Case(
        "ForebayRejectionsJump", answers(f"0+6x{2 * HOUR} 1320+600x1 1920+6x20", EVERY_MINUTE), 2 * HOUR + 17
    ),
    "rejections, three times as many of three times as many": Case(
        "ForebayRejectionsJump",
        answers(f"0+60x{2 * HOUR} 7380+180x20", f"0+600x{2 * HOUR} 73800+1800x20"),
        2 * HOUR + 17,
    ),
    "rejections, one in fifty": Case("ForebayRejectionsJump", answers("0+12x30", "0+600x30"), 20),
    "rejections, one in half a minute": Case("ForebayRejectionsJump", answers("0+2x30", "0x30"), 20),
    "TLS fails": Case(
        "ForebayPeerNotSecured",
        {'forebay_outfeed_peer_error{reason="TLS_FAILED"}': "1x10"},
        6,
        "TLS from news/hub-0 to b is failing.",
        (("reason", "TLS_FAILED"),),
    ),
    "TLS fails for a moment": Case(
        "ForebayPeerNotSecured", {'forebay_outfeed_peer_error{reason="TLS_FAILED"}': "1x3 stale"}, 6
    ),
    "it is not TLS that fails": Case(
        "ForebayPeerNotSecured", {'forebay_outfeed_peer_error{reason="CONNECT_FAILED"}': "1x10"}, 6
    ),
    "the login is refused": Case(
        "ForebayPeerLoginRefused",
        {'forebay_outfeed_peer_error{reason="AUTH_FAILED"}': "1x10"},
        6,
        "b refuses the login of news/hub-0.",
        (("reason", "AUTH_FAILED"),),
    ),
    "not connected": Case(
        "ForebayPeerNotConnected",
        {"forebay_outfeed_connections": "0x20", "forebay_outfeed_queued": "5x20"},
        16,
        "news/hub-0 has articles queued for b but no connection.",
    ),
    "not connected, for it is paused": Case(
        "ForebayPeerNotConnected",
        {
            "forebay_outfeed_connections": "0x20",
            "forebay_outfeed_queued": "5x20",
            'forebay_outfeed_peer_state{state="paused"}': "1x20",
        },
        16,
    ),
    "an article waits": Case(
        "ForebayOldestArticleWaits",
        {
            'forebay_outfeed_oldest_age_seconds{place="backlog"}': "25200x20",
            'forebay_outfeed_oldest_age_seconds{place="deferred"}': "60x20",
        },
        16,
        "An article for b has been queued for 7h 0m 0s.",
    ),
    "an article waits in the log, as a delay wants": Case(
        "ForebayOldestArticleWaits", {'forebay_outfeed_oldest_age_seconds{place="log"}': "25200x20"}, 16
    ),
}


def promtool(*arguments):
    program = shutil.which("promtool") or missing("needs promtool: apt-get install --no-install-recommends prometheus")
    done = subprocess.run([program, *arguments], capture_output=True, text=True, timeout=60, check=False)
    assert not done.returncode, done.stdout + done.stderr


@pytest.mark.parametrize("case", CASES.values(), ids=CASES)
def test_alert_fires_only_for_the_expected_metric_series(case, tmp_path):
    path = tmp_path / "case.yaml"
    # promtool would evaluate all other rules for every minute too.
    (tmp_path / "rules.yaml").write_text(yaml.safe_dump({"groups": [{"name": "one", "rules": [RULES[case.alert]]}]}))
    path.write_text(yaml.safe_dump(case.document()))
    promtool("test", "rules", path)


def test_all_alert_rules_pass_promtool_check():
    promtool("check", "rules", ALERTS)


def test_operator_of_another_release_does_not_hide_a_missing_one(tmp_path):
    summary = "The operator in system has reported no metrics for 10 minutes."
    labels = (("peer", ""), ("pod", ""), ("namespace", "system"))
    case = Case("ForebayOperatorDown", {"forebay_operator_queue_length": "0x15"}, 11, summary, labels)
    (tmp_path / "rules.yaml").write_text(yaml.safe_dump(only(rendered("monitoring"), "PrometheusRule")["spec"]))
    (tmp_path / "case.yaml").write_text(yaml.safe_dump(case.document()))
    promtool("test", "rules", tmp_path / "case.yaml")


@pytest.mark.parametrize(
    "samples",
    [
        {"queue_messages": "20000+1x90", "messages_ready": "0x90"},
        {"queue_messages": "20000+1x90", "messages_ready": "15000+1x90"},
    ],
    ids=["retries", "ready"],
)
def test_growing_queue_fires_one_alert_with_its_total(tmp_path, samples):
    inputs = {f'forebay_store_{name}{{queue="jobs"}}': values for name, values in samples.items()}
    summary = "Queue jobs of news/hub-0 is growing: it has 20070 messages."
    case = Case("ForebayStoreBacklogGrows", inputs, 70, summary, (("queue", "jobs"),))
    shutil.copy(ALERTS, tmp_path / "rules.yaml")
    (tmp_path / "case.yaml").write_text(yaml.safe_dump(case.document()))
    promtool("test", "rules", tmp_path / "case.yaml")


def test_keda_query_counts_each_waiting_or_running_job_of_its_queue_once(tmp_path):
    [trigger] = yaml.safe_load((CHECKOUT / "examples/keda/scaledobject.yaml").read_text())["spec"]["triggers"]
    rows = [("main-store-0", "invoices", 78), ("main-store-1", "invoices", 75)]
    rows += [("main-store-0", "other", 900), ("other-store-0", "invoices", 900)]
    inputs = [
        {"series": f'forebay_store_queue_messages{{namespace="billing",pod="{pod}",queue="{queue}"}}', "values": count}
        for pod, queue, count in rows
    ]
    query = {"expr": trigger["metadata"]["query"], "exp_samples": [{"labels": "{}", "value": 78}]}
    test = {"interval": "1m", "input_series": inputs, "promql_expr_test": [query]}
    (tmp_path / "case.yaml").write_text(yaml.safe_dump({"tests": [test]}))
    promtool("test", "rules", tmp_path / "case.yaml")


@pytest.mark.parametrize(
    ("fill", "summary"), [(0.74, ""), (0.75, "The Spill of news/hub-0 is 75% full; peer east takes 3MiB.")]
)
def test_filling_spill_fires_an_alert_that_names_its_largest_backlogs(tmp_path, fill, summary):
    inputs = {"forebay_spill_fill_ratio": f"{fill}x9", 'forebay_spill_backlog_bytes{backlog="peer east"}': "3145728x9"}
    shutil.copy(ALERTS, tmp_path / "rules.yaml")
    (tmp_path / "case.yaml").write_text(yaml.safe_dump(Case("ForebaySpillFilling", inputs, 6, summary).document()))
    promtool("test", "rules", tmp_path / "case.yaml")
