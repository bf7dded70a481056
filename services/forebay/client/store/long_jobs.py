"""Lets a slow message handler finish although a proxy keeps closing the consumer's stream.

That happens with proxies such as nginx, which limit the total size of a stream's requests. This module does no I/O.
"""

from math import isclose

from forebay.client.failures import PROXY_SIZE_REMEDY
from forebay.common.library_log import LibraryLogger
from forebay.common.sizes import KIBIBYTE
from forebay.pb.store.v1 import store_pb2 as pb

FRAME_BYTES = 5
"""Bytes of framing that gRPC adds to each request."""
MIN_LIMIT_BYTES = 256 * KIBIBYTE
"""Smallest size limit in bytes that a proxy is assumed to have.

If a stream breaks after sending fewer bytes, a size limit is not considered the cause.
"""

log = LibraryLogger(__name__)


class LongJobGuard:
    """Lets slow message handlers finish behind a proxy that closes each stream after a fixed number of bytes.

    The acknowledgements of fast handlers can use up that size limit before a slow handler ends. The slow handler's
    message is then redelivered on the next stream, and this repeats.

    To prevent that, this guard remembers the redelivered messages until the stream has used half of its bytes. After
    that, it stops asking the Store for more messages until the remembered ones are handled.

    Only a plain consumer needs this, because the handlers of a worker continue across streams.
    """

    def __init__(self) -> None:
        self._sent_bytes = 0
        self._cut_at = 0
        """Bytes that the client had sent on the previous Consume stream, if a proxy's size limit may have ended it.

        Otherwise it is 0.
        """
        self._limit = 0
        """The proxy's size limit for a stream, in bytes, or 0 if none is known.

        It is set when two consecutive streams were closed at about the same size.
        """
        self._repeated: set[int] = set()
        """Delivery numbers of the redelivered messages that the application is still handling.

        It includes only those that arrived before the stream had sent half of the proxy's size limit.
        """
        self._held_credit = 0

    def note_failure(self, *, may_be_cut: bool) -> None:
        """Record how many bytes a failed stream had sent, to detect a proxy's size limit, and reset the counters.

        `may_be_cut` says whether a proxy may have caused the failure.
        """
        size = self._sent_bytes if may_be_cut and self._sent_bytes >= MIN_LIMIT_BYTES else 0
        self._limit = size if isclose(size, self._cut_at, rel_tol=0.1) else 0
        self._cut_at = size
        self._sent_bytes = self._held_credit = 0
        self._repeated.clear()
        if self._limit:
            log.warning(
                "a proxy seems to limit the size of streams, so other jobs will wait for those that it has "
                f"interrupted: {PROXY_SIZE_REMEDY}",
                limit_bytes=self._limit,
            )

    def note_response(self, response: pb.ConsumeResponse) -> None:
        """Remember which messages in a Consume response are redeliveries, because their handlers may be slow.

        This is done only while the stream has used less than half of the proxy's size limit.
        """
        if 2 * self._sent_bytes < self._limit:
            self._repeated.update(raw.number for raw in response.deliveries if raw.deliveries)

    def adjust(self, request: pb.ConsumeRequest) -> None:
        """Count the size of an outgoing Consume request, and remove its flow-control credit if necessary.

        Credit is withheld once the stream has sent half of the proxy's size limit, as long as a redelivered message is
        still being handled. No new messages arrive then, so their acknowledgements cannot use up the limit before that
        handler ends.
        """
        self._sent_bytes += request.ByteSize() + FRAME_BYTES
        if not self._repeated:
            return
        for run in request.settlements:
            self._repeated.difference_update(range(run.first, run.first + run.count))
        credit = self._held_credit + request.credit
        self._held_credit = credit if self._repeated and 2 * self._sent_bytes >= self._limit else 0
        request.credit = credit - self._held_credit
