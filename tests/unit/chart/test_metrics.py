"""Alerts and dashboards use only metrics and labels that the services and the operator export."""

import json
import re
from collections.abc import Iterator

import pytest
import yaml

from support.kube.helm_chart import CHART
from support.outfeed.fake_connection import FakeConnectionFactory
from unit.chart.exported_metrics import (
    Labels,
    announcer_labels,
    conduitnode_labels,
    operator_labels,
    outfeed_labels,
    router_labels,
    shovel_labels,
    store_labels,
)

pytestmark = pytest.mark.slow

SCRAPED = {"namespace", "pod"}
"""Labels that Prometheus adds."""
NAME = re.compile(r"\b(?:forebay|process)_[a-z0-9_]+")
SELECTOR = re.compile(r"\b([a-z_]+)\{([^}]*)\}")
LABEL = re.compile(r"(\w+)\s*(?:=~|!~|!=|=)\s*\"")


def expressions() -> Iterator[str]:
    """Yield all PromQL expressions."""
    alerts = yaml.safe_load((CHART / "files" / "alerts.yaml").read_text())
    yield from (rule["expr"] for group in alerts["groups"] for rule in group["rules"])
    scaler = yaml.safe_load((CHART.parents[1] / "examples/keda/scaledobject.yaml").read_text())
    yield from (trigger["metadata"]["query"] for trigger in scaler["spec"]["triggers"])
    for path in (CHART / "files" / "dashboards").glob("*.json"):
        dashboard = json.loads(path.read_text())
        yield from (target["expr"] for panel in dashboard["panels"] for target in panel.get("targets", ()))
        yield from (variable["query"]["query"] for variable in dashboard["templating"]["list"][1:])


def names_in(expression: str) -> set[str]:
    """Return the metric names in an expression, ignoring quoted text."""
    return set(NAME.findall(re.sub(r'"[^"]*"', "", expression)))


@pytest.fixture
async def known(tmp_path, monkeypatch) -> Labels:
    connections = FakeConnectionFactory()
    monkeypatch.setattr("forebay.outfeed.peering.connection_pool.Connection", connections)
    async with outfeed_labels(tmp_path, connections) as shown:
        pages = (
            store_labels(),
            router_labels(),
            conduitnode_labels(),
            await announcer_labels(tmp_path),
            operator_labels(),
        )
        return dict(item for page in (shown, shovel_labels(), *pages) for item in page.items())


async def test_metrics_used_by_alerts_and_dashboards_exist(known):
    used = set().union(*map(names_in, expressions()))
    assert len(used) > 30
    assert used <= known.keys()


async def test_labels_used_by_alerts_and_dashboards_exist(known):
    for expression in expressions():
        for name, selectors in SELECTOR.findall(expression):
            assert set(LABEL.findall(selectors)) <= known[name] | SCRAPED, expression
