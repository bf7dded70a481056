"""Implements `forebay store purge`, which counts a queue's messages before it deletes them."""

from dataclasses import replace
from pathlib import Path

from forebay.cli.async_runner import run_call
from forebay.cli.confirmation import confirm_deletion
from forebay.cli.options import Output
from forebay.cli.output import print_json
from forebay.cli.store.login import connect
from forebay.cli.store.selected import Totals
from forebay.cli.terminal import echo, echo_line
from forebay.client import Selector, Store
from forebay.common.plurals import Count
from forebay.common.printable import printable_line
from forebay.common.qualified_names import split


class Purge:
    """The deletion of all messages of a queue, or of the selected ones."""

    def __init__(self, queue: str, select: Selector | None, address: str, tls: Path | None, output: Output) -> None:
        self._queue = queue
        self._select = select
        self._address = address
        self._tls = tls
        self._output = output
        self._noun = "failed job" if select and select.failed else "message"

    def run(self, *, is_confirmed: bool) -> None:
        """Delete the messages, after showing their number and asking, unless `is_confirmed`."""
        if not is_confirmed:
            totals, failed = run_call(self._apply(dry_run=True))
            try:
                if not totals.done:
                    return
                confirm_deletion(f"{Count(totals.done, self._noun)} from {self._queue}")
                is_confirmed = True
            finally:
                if not is_confirmed:
                    self._report(totals, failed, is_deleted=False)
        self._report(*run_call(self._apply(dry_run=False)), is_deleted=True)

    async def _apply(self, *, dry_run: bool) -> tuple[Totals, int]:
        """Delete or count the messages. Also return the number of matching failed jobs, which stay."""
        queue, totals = self._queue, Totals()
        async with connect(self._address, self._tls) as store:
            failed = await self._count_failed(store)
            try:
                if self._select:
                    await totals.add(store.purge_steps(queue, self._select, dry_run=dry_run), "found")
                elif dry_run:
                    status = (await store.queue(queue)).status
                    totals = Totals(status.messages - status.unacked, status.unacked)
                else:
                    totals.done = await store.purge(queue)
            except BaseException:
                if totals.done and not dry_run:
                    echo(f"At least {Count(totals.done, self._noun)} removed from {printable_line(queue)}", err=True)
                raise
        return totals, failed

    async def _count_failed(self, store: Store) -> int:
        select = self._select
        # Failed jobs have positions of their own, and the Store's own queues have no failed jobs.
        if (select and (select.failed or select.position is not None)) or split(self._queue)[1] == "amq.delayed":
            return 0
        failed = (await store.queue(self._queue)).status.failed
        return await store.count_messages(self._queue, replace(select, failed=True)) if failed and select else failed

    def _report(self, totals: Totals, failed: int, *, is_deleted: bool) -> None:
        if self._output is Output.JSON:
            removed = totals.done * is_deleted
            print_json({"removed": removed, "selected": totals.done, "held": totals.skipped, "failed": failed})
            return
        echo_line(f"{Count(totals.done, self._noun)} {'removed from' if is_deleted else 'selected in'} {self._queue}")
        if totals.skipped:
            others = Count(totals.skipped, "other match stays", "other matches stay")
            echo_line(f"{others}: unacknowledged, or being dead-lettered")
        if failed:
            echo_line(f"{Count(failed, 'failed job stays', 'failed jobs stay')}: to delete those, add --failed")
