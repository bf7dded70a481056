"""The manual explains every condition reason and alert, and sets only chart values that exist."""

import re

import pytest
import yaml

from forebay.announcer import tracker
from forebay.announcer.forwarding.outcome import FailureCause
from forebay.api.spill_usage import FILLING_REASON, REWRITE_REASON
from forebay.conduit import peer_problems
from forebay.lifecycle import losses
from forebay.router import switch
from forebay.runtime.grpc.refusals import DEGRADATIONS
from forebay.spill.redis.server_watch import (
    CONFIRMATIONS_REASON,
    FAILOVER_REASON,
    SURPLUS_REASON,
    SYNC_REASON,
    UNVERIFIED_REASON,
)
from forebay.spill.service import UNAVAILABLE_REASON
from forebay.store.listeners.connections import DEGRADATIONS as LISTENER_REASONS
from forebay.store.replication import minimum_replicas
from forebay.store.service_metrics import KINDS
from forebay_operator.conditions.common import to_reason
from forebay_operator.reconcile.configuration.config_publisher import TOO_LARGE
from support.common.environment import CHECKOUT
from support.kube.helm_chart import CHART

DOCS = CHECKOUT / "docs"
PAGES = "".join(
    (DOCS / "operations" / f"{name}.md").read_text() for name in ("installation", "kubernetes", "monitoring", "upgrade")
)
CONDITIONS = (DOCS / "reference" / "conditions.md").read_text()
REASON_PATTERN = re.compile(
    r"(?:ConditionState\(\s*\w+,|ResourceIssue\(|Degradation\(|Wording\("
    r'|(?:Reconcile|Missing)Error\(|super\(\).__init__\()\s*"([A-Z][A-Za-z]+)"'
)
KUBERNETES_OWN = {"Unschedulable"}
LOSSES = {losses.DAMAGE, losses.DATA_MISSING, losses.MESSAGES_LOST}
SPILLS = {
    CONFIRMATIONS_REASON,
    FAILOVER_REASON,
    FILLING_REASON,
    REWRITE_REASON,
    SURPLUS_REASON,
    SYNC_REASON,
    UNAVAILABLE_REASON,
    UNVERIFIED_REASON,
}
ALARMS = {f"{kind.capitalize()}Alarm" for kind in (*KINDS, minimum_replicas.KIND)}

NEVER_BLOCKING = {FailureCause.NAME_SERVER_AWAY, FailureCause.FAILURE_REASON, FailureCause.INTERNAL}
CAUSES = {to_reason(cause) for cause in FailureCause if cause not in NEVER_BLOCKING}
"""Why a forwarder is disabled or suspended."""


def reasons_in_code() -> set[str]:
    directories = (CHECKOUT / "operator" / "forebay_operator", CHECKOUT / "services" / "forebay")
    sources = (path.read_text() for directory in directories for path in directory.rglob("*.py"))
    return {TOO_LARGE} | {reason for source in sources for reason in REASON_PATTERN.findall(source)}


@pytest.mark.slow
def test_every_condition_reason_is_documented():
    sections = CONDITIONS.partition("\n## Reasons\n")[2].partition("\n## Alerts\n")[0].split("\n### ")
    *tables, normal_states = sections[1:]
    lists = [re.findall(r"^\| (?!Reason )([A-Z][A-Za-z]+) \|", table, re.MULTILINE) for table in tables]
    lists.append(re.findall(r"`(\w+)`", normal_states))
    assert lists == [sorted(reasons, key=str.lower) for reasons in lists]
    documented = [reason for reasons in lists for reason in reasons]
    assert len(documented) == len(set(documented))
    conduit = {reason for reason, _ in peer_problems.DEGRADATIONS.values()}
    refusals = {
        reason for each in (DEGRADATIONS, switch.DEGRADATIONS, tracker.DEGRADATIONS) for reason in each.values()
    }
    refusals |= set(LISTENER_REASONS.values())
    constants = KUBERNETES_OWN | LOSSES | ALARMS | CAUSES | SPILLS
    assert set(documented) == reasons_in_code() | conduit | refusals | constants


@pytest.mark.slow
def test_every_alert_is_documented_with_its_severity_and_time():
    documented = {
        (name, "critical" if bold else "warning", time)
        for bold, name, time in re.findall(r"(\*\*)?`(Forebay\w+)`\** \((\w+)\)", CONDITIONS)
    }
    groups = yaml.safe_load((CHART / "files" / "alerts.yaml").read_text())["groups"]
    rules = [rule for group in groups for rule in group["rules"]]
    assert documented == {(rule["alert"], rule["labels"]["severity"], rule.get("for", "0m")) for rule in rules}


@pytest.mark.quick("allNamespaces")
@pytest.mark.parametrize("path", re.findall(r"--set '?([A-Za-z.]+)=", PAGES))
def test_chart_values_used_in_the_docs_exist(path):
    value = yaml.safe_load((CHART / "values.yaml").read_text())
    *sections, last = path.split(".")
    for section in sections:
        value = value[section]
    assert last in value or path.startswith("monitoring.labels.")
