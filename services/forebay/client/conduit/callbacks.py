"""Runs the callbacks of an embedded node's subscriptions, and lets them finish when the node closes."""

import asyncio
from inspect import iscoroutinefunction

from forebay.client.conduit.subscription import Callback, Subscription
from forebay.common.callbacks import awaited, is_own_cancellation
from forebay.common.ending import log_unfinished
from forebay.common.library_log import LibraryLogger
from forebay.protocols.conduit.subscribers import Delivery

log = LibraryLogger(__name__)


class Callbacks:
    """Runs the sample callbacks of an embedded node, with one asyncio task per subscription."""

    def __init__(self) -> None:
        self._tasks: dict[Subscription, asyncio.Task[None]] = {}
        self._running: dict[Subscription, Delivery] = {}

    @property
    def busy(self) -> bool:
        """Whether any subscription's callback is running, or has samples waiting for it."""
        return bool(self._running) or any(subscription.unread for subscription in self._tasks)

    def start(self, callback: Callback, subscription: Subscription) -> None:
        """Call `callback` for each delivery. An exception is logged and does not stop later deliveries."""
        name = f"conduit: subscriber {subscription.number}"
        task = self._tasks[subscription] = asyncio.create_task(self._run(callback, subscription), name=name)
        task.add_done_callback(lambda _: self._tasks.pop(subscription))

    def cancel(self) -> None:
        """Cancel all callback tasks, and log how many samples each interrupted callback was handling."""
        for delivery in self._running.values():
            problem = f"the callback for {delivery.uri or delivery.rid} had not returned"
            remedy = "leave the node's block normally, with a close_timeout that is long enough"
            log_unfinished("conduit node", len(delivery.payloads), problem, remedy)
        for task in self._tasks.values():
            task.cancel()

    async def ended(self) -> None:
        """Wait until the callback tasks have exited. Call `cancel` first."""
        await asyncio.gather(*self._tasks.values(), return_exceptions=True)

    async def _run(self, callback: Callback, subscription: Subscription) -> None:
        waits = iscoroutinefunction(callback)
        async for delivery in subscription:
            self._running[subscription] = delivery
            try:
                answer = callback(delivery) if waits else await asyncio.to_thread(callback, delivery)
                if answer is not None:
                    await awaited(answer)
            except (Exception, asyncio.CancelledError) as error:
                if is_own_cancellation(error):
                    raise
                log.exception("subscriber failed", uri=delivery.uri, rid=delivery.rid, samples=len(delivery.payloads))
            finally:
                del self._running[subscription]
