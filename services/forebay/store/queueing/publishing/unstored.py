"""Explains, in a publisher's confirm, why a message is not on disk although no queue refused it.

Such a message is transient or unrouted. No I/O.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence, Set

from forebay.common.qualified_names import describe, split
from forebay.store.queueing.publishing.admission import Admission
from forebay.store.queueing.publishing.incoming_batch import IncomingBatch
from forebay.store.queueing.publishing.messages import Messages
from forebay.store.queueing.publishing.pending_confirm import UNROUTED, PendingConfirm
from forebay.store.queueing.publishing.topology import TOPIC_EXCHANGE
from forebay.store.queueing.queue_process import QueueProcess


def note_transient(
    incoming: IncomingBatch, admitted: Sequence[tuple[QueueProcess, Admission]], confirm: PendingConfirm
) -> None:
    """Change the result of each confirmed message to `TRANSIENT` if no queue stores that message durably."""
    transients = incoming.transients
    durable: set[int] = set()
    for queue, admission in admitted:
        stores_all = queue.spec.always_persistent or bool(queue.live and queue.live.claim.owner)
        if queue.spec.durable and (stores_all or 0 in transients or admission.repeated):
            taken = {*admission.kept, *admission.duplicates, *admission.expired}.difference(admission.passing)
            stored = taken if stores_all else {at for at in taken if not transients[at]}
            durable.update(stored, _durable_repetitions(admission, stored))
    if len(durable) < len(incoming):
        confirm.note_transient(durable)


def _durable_repetitions(admission: Admission, stored: Set[int]) -> Iterator[int]:
    """Yield the positions of the duplicates by message ID whose original the queue stores durably.

    `stored` has the positions of the messages of this batch that the queue stores durably.
    """
    for at, first in (admission.repeated or {}).items():
        if first in stored or (first is None and at not in admission.repeats_transient):
            yield at


def explain_unrouted(messages: Messages, confirm: PendingConfirm) -> None:
    """Add an explanation to the confirm of each message that was routed to no queue.

    The text leaves out the routing key. Consecutive messages then have the same text, and can be reported in one
    confirm.
    """
    routes: dict[tuple[str, str], list[int]] = defaultdict(list)
    for at in confirm.unrouted():
        message = messages.read[at]
        routes[message.exchange if message.HasField("exchange") else TOPIC_EXCHANGE, message.only_queue].append(at)
    for route, positions in routes.items():
        confirm.note(positions, UNROUTED, _reason(*route))


def _reason(exchange: str, only_queue: str) -> str:
    host, name = split(exchange)
    if only_queue:
        problem = f"{describe('exchange', exchange)} does not route it to the queue in only_queue"
        return f"{problem}: bind that queue, or omit the field"
    if not name:
        problem = f"the default exchange of vhost '{host}' has no queue of that name"
        return f"{problem}: declare it, or correct the routing key"
    remedy = 'bind one, or set exchange="" to publish to a queue by its name'
    return f"{describe('exchange', exchange)} routes it to no queue: {remedy}"
