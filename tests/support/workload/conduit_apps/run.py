"""Runs the rounds of a plan, and checks their ledgers and the nodes' metrics."""

import asyncio
import tempfile
from collections import Counter
from contextlib import AsyncExitStack
from pathlib import Path

from support.common.eventually import eventually
from support.workload.base import deadline
from support.workload.conduit_apps.ledger import Ledger
from support.workload.conduit_apps.plan import Flow, Round
from support.workload.conduit_apps.senders import SENDERS
from support.workload.conduit_apps.site import Site
from support.workload.conduit_apps.subscribers import SUBSCRIBERS

CATCH_UP_SECONDS = 45.0
"""For subscribers to read their queues, on a busy machine."""


class FlowRun:
    def __init__(self, site: Site, flow: Flow) -> None:
        self.flow = flow
        self.ledger = Ledger(flow.traffic.count, len(flow.readers))
        self.sender = SENDERS[flow.client](site, flow, self.ledger)
        self.subscribers = [
            SUBSCRIBERS[reader.client](site, flow, reader, inbox, pattern)
            for reader, inbox, pattern in zip(
                flow.readers, self.ledger.inboxes, (flow.uri, f"{flow.uri}*"), strict=False
            )
        ]
        self._site = site
        self._is_sent = False

    async def run(self) -> None:
        try:
            async with deadline(self.flow.uri), asyncio.TaskGroup() as tasks:
                for each in self.subscribers:
                    tasks.create_task(each.run())
                    await each.subscribed.wait()
                await asyncio.sleep(0.1)  # Otherwise `publish` often ends before its node knows of a subscriber.
                await self.sender.run()
                self._is_sent = True
                await eventually(self._is_complete, within=CATCH_UP_SECONDS, every=0.1)
                for each in self.subscribers:
                    each.dismissed.set()
            self._check()
        except Exception as error:
            error.add_note(f"{self.flow}\n{self.ledger.batches}")
            raise

    def is_being_read(self) -> bool:
        """Return whether all samples are confirmed, and each subscriber has an open stream."""
        return self._is_sent and all(each.handled for each in self.ledger.inboxes)

    def _is_complete(self) -> bool:
        for each in self.subscribers:
            each.read_log()
            if self.flow.is_backlog:
                rest = self.ledger.count - len(each.inbox.handled)
                assert not rest, f"a stopping node has not handed {rest} samples over to {each.reader}"
        self.ledger.assert_complete()
        return True

    def _check(self) -> None:
        self.ledger.assert_complete()
        self.ledger.assert_no_surplus()
        for each in self.subscribers:
            assert each.reader.slow == "SLOW_DROP" or not each.inbox.total("missed"), "only SLOW_DROP may miss samples"
        device_exits = {visit.exit for each in self.flow.readers if each.client == "device" for visit in each.visits}
        if not (self._site.has_restarted or "detach" in device_exits):
            assert not any(each.lost for each in self.ledger.batches), "samples were lost, but no session has ended"


async def run(plan: list[Round]) -> str:
    async with AsyncExitStack() as stack:
        site = Site(Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="workload-"))), stack)
        try:
            await site.start_nodes()
            ledgers = [flow.ledger for step in plan for flow in await _run_round(site, step)]
            for server in site.servers:
                assert "Traceback" not in server.log_text(), f"{server.name} has logged an exception"
        except Exception as error:
            for server in site.servers:
                error.add_note(f"The log of {server.name} ends with:\n{server.log_text()[-3000:]}")
            raise
    return _summary(ledgers)


async def _run_round(site: Site, step: Round) -> list[FlowRun]:
    flows = [FlowRun(site, flow) for flow in step.flows]
    async with AsyncExitStack() as stack:
        for each in flows:
            await each.sender.open(stack)
        async with asyncio.TaskGroup() as tasks:
            for each in sorted(flows, key=lambda each: not each.flow.is_backlog):
                tasks.create_task(each.run())
                if each.flow.is_backlog:
                    await eventually(each.is_being_read)
            for delay, node in step.restarts:
                await asyncio.sleep(delay)
                await site.restart(node)
        if not site.has_restarted:
            for node in site.nodes:
                await _check_metrics(site, node, flows)
    return flows


async def _check_metrics(site: Site, node: str, flows: list[FlowRun]) -> None:
    subscribers = [each for flow in flows for each in flow.subscribers if each.reader.client != "device"]
    inboxes = [each.inbox for each in subscribers if each.reader.node == node]
    senders = [each.sender for each in flows if each.flow.node == node and each.flow.client != "device"]
    expected = {}
    if not any(each.total("slow close") for each in inboxes):
        expected["delivered"] = sum(len(each.handled) + each.total("unread") for each in inboxes)
        expected["missed"] = sum(each.total("missed", "abandoned") for each in inboxes)
    if not any(each.flow.client == "shovel" for each in senders):
        expected["unmatched"] = sum(each.unmatched for each in senders)
    metrics = await site.nodes[node].metrics()
    shown = {name: metrics[f"forebay_conduit_{name}_total",] for name in expected}
    assert shown == expected, f"the metrics of {node} show {shown}, but its clients saw {expected}"


def _summary(ledgers: list[Ledger]) -> str:
    totals = Counter(confirmed=sum(each.count for each in ledgers))
    for ledger in ledgers:
        for inbox in ledger.inboxes:
            totals["handled"] += len(inbox.handled)
            for report in inbox.reports:
                totals[report.kind] += report.count
        for batch in ledger.batches:
            totals.update(unmatched=batch.unmatched, lost=batch.lost)
    return ", ".join(f"{count} {kind}" for kind, count in totals.items())
