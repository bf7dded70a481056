"""Closes blocking conduit publishers that were garbage-collected without `close`.

They would otherwise use up the node's quota.
"""

import asyncio
import sys
from collections.abc import Callable, Hashable
from contextlib import suppress
from functools import partial

from forebay.client.conduitservice import Publisher
from forebay.client.errors import ClientError
from forebay.client.sync.background import LOOP
from forebay.common.cancellation import detach
from forebay.common.ending import HANDOVER_SECONDS
from forebay.common.errors import ForebayError
from forebay.common.library_log import LibraryLogger
from forebay.protocols.conduit.errors import SamplesLostError
from forebay.protocols.conduit.unmatched import UnmatchedWarning

REMEDY = "keep the publisher, and use `deliver` or `drained`"

log = LibraryLogger(__name__)


class UnreachablePublishers:
    """Closes conduit publishers that the program has dropped without closing them.

    One publisher stays open for each combination of resource (URI) and publisher options. This is needed because a
    resource with transient durability keeps its recent samples only while it has a publisher.
    """

    def __init__(self) -> None:
        self._kept: dict[Hashable, Publisher] = {}
        self._unmatched = 0
        self._unmatched_warning = UnmatchedWarning()

    def watch(self, publisher: Publisher, key: Hashable) -> object:
        """Return a marker object that detects when the program stops using `publisher`.

        The publisher counts as unused once the marker is garbage-collected. `key` identifies the publisher's resource
        (URI) and options.
        """
        return _Finalizer(partial(self._release, publisher, key))

    def _release(self, publisher: Publisher, key: Hashable) -> None:
        if publisher.over:
            return
        if key in self._kept and not self._kept[key].over:
            detach(self._close(publisher))
        else:
            self._kept[key] = publisher

    async def _close(self, publisher: Publisher) -> None:
        """Close a publisher that the program no longer uses, and log any samples that it has lost.

        If it has subscribers, this first waits briefly for them to acknowledge its samples. The node continues to send
        unacknowledged samples after the publisher is closed.
        """
        try:
            async with asyncio.timeout(HANDOVER_SECONDS):
                if publisher.unmatched and not await publisher.matched():
                    # `drained` would log this for each publisher, and so for each request of a web application.
                    self._unmatched += publisher.unmatched
                    self._unmatched_warning.check(self._unmatched)
                else:
                    await publisher.drained()
        except SamplesLostError as error:
            log.warning("an unreachable publisher has lost samples", problem=str(error), remedy=REMEDY)
        except TimeoutError, ForebayError:
            if not publisher.over:
                log.warning("an unreachable publisher is closed before its samples are acknowledged", remedy=REMEDY)
        finally:
            await publisher.close()


class _Finalizer:
    """An object that schedules a callback on the background event loop when it is garbage-collected.

    Garbage collection can happen at any point in any thread. This class replaces `weakref.finalize`, which would
    register an `atexit` hook and so change the order of the program's own hooks.
    """

    def __init__(self, call: Callable[[], None]) -> None:
        self._call = call

    def __del__(self, is_finalizing: Callable[[], bool] = sys.is_finalizing) -> None:
        if not is_finalizing():  # It is an argument, because Python may then have cleared this module.
            with suppress(ClientError):  # The process is a fork, so the publisher is that of its parent.
                LOOP.get().call_soon_threadsafe(self._call)
