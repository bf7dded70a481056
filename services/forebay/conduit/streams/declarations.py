"""What clients declare on a node: resources, URI selections, liveliness tokens and subscribers."""

import asyncio
import time
from collections.abc import Callable
from contextlib import suppress
from typing import TYPE_CHECKING

from forebay.conduit.streams.attachments import Quota
from forebay.conduit.streams.subscriber_queue import SubscriberQueue
from forebay.protocols.conduit.declarations.resource_definer import Definition
from forebay.protocols.conduit.errors import UnknownDeclarationError
from forebay.protocols.conduit.transport.node_runtime import NodeRuntime

if TYPE_CHECKING:
    from forebay.conduit.discards import DiscardReport


class Resource:
    """A resource that a client has defined."""

    quota = Quota.RESOURCES

    def __init__(self, runtime: NodeRuntime, definition: Definition) -> None:
        self.definition = definition
        self._runtime = runtime
        self._done = asyncio.Event()
        # Chain the callback: another client may be waiting for the same definition.
        self._others = definition.done
        definition.done = self._settle

    def _settle(self, definition: Definition) -> None:
        self._others(definition)
        self._done.set()

    async def settled(self) -> None:
        """Wait until the definition of this resource has been accepted or refused."""
        if self.definition.status is None:
            await self._done.wait()

    def forget(self) -> None:
        """Withdraw the declaration."""
        with suppress(UnknownDeclarationError):
            self._runtime.participant.forget_resource(self.definition.number, time.monotonic())
        self._runtime.advance()


class SimpleDeclaration:
    """A client's declaration that needs no state except the number by which it is withdrawn.

    It is a selection (a numeric ID for a URI pattern), a binding (an additional ID), or a liveliness token, which
    announces the client's presence.
    """

    quota = Quota.RESOURCES

    def __init__(self, runtime: NodeRuntime, number: int, forget: Callable[[int, float], None]) -> None:
        self.number = number
        """The number by which the protocol core identifies this declaration, which is passed to `forget`."""
        self._runtime = runtime
        self._forget = forget

    def forget(self) -> None:
        """Withdraw the client's selection, binding or liveliness token from the node."""
        with suppress(UnknownDeclarationError):
            self._forget(self.number, time.monotonic())
        self._runtime.advance()


class Subscriber:
    """A client's subscriber and its queue of unread samples."""

    quota = Quota.SUBSCRIBERS

    def __init__(self, runtime: NodeRuntime, queue: SubscriberQueue, resource: str, discards: DiscardReport) -> None:
        """Create a client's subscriber, whose unread samples wait in `queue`.

        `resource` is the URI or ID that it subscribes to, and is used in log messages.
        """
        self.number = -1
        """The number by which the protocol core identifies this subscriber, or -1 until it is declared there."""
        self.queue = queue
        self.read = False
        """Whether a Subscribe stream is reading the subscriber's queue."""
        self.forgotten = False
        self.is_withdrawn = False
        """Whether the subscriber has been removed from the protocol core.

        The core may then have given its `number` to another subscriber.
        """
        self._runtime = runtime
        self._resource = resource
        self._discards = discards
        queue.on_overrun = self._end_after_delivery

    def withdraw(self) -> None:
        """Remove the subscriber from the protocol core, so that it gets no more samples.

        Its queue can still be read.
        """
        if not self.is_withdrawn:
            self.is_withdrawn = True
            with suppress(UnknownDeclarationError):
                self._runtime.participant.forget_subscriber(self.number, time.monotonic())
            self._runtime.advance()

    def forget(self) -> None:
        """Withdraw the declaration."""
        self.forgotten = True
        self.withdraw()
        self.queue.wake()
        self._report_if_abandoned()

    def stop_reading(self, unsent: int) -> None:
        """Record that the client's Subscribe stream has ended.

        `unsent` is the number of samples that the stream had taken from the queue but could not send. They are counted
        as discarded.
        """
        self.read = False
        if unsent:
            self._discards.record_unread(self._resource, unsent)
        self._report_if_abandoned()

    def report_unconfirmed(self, samples: int) -> None:
        """Log the number of samples that the client may not have received when the node stops."""
        self._discards.record_unconfirmed(self._resource, samples)

    def _end_after_delivery(self) -> None:
        self._discards.record_overflow(self._resource, self.queue.slow)
        asyncio.get_running_loop().call_soon(self.withdraw)

    def _report_if_abandoned(self) -> None:
        if self.forgotten and not self.read and (unread := self.queue.samples + self.queue.take_missed()):
            self._discards.record_unread(self._resource, unread)
