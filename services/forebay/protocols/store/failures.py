"""Defines how the error of a failed message is bounded, found and summarized. The Store and its clients share this."""

from collections.abc import Iterable

from forebay.pb.store.v1 import store_pb2 as pb

MAX_ATTEMPTS = 65_535
MAX_ERROR_BYTES = 1024
MAX_NAME_BYTES = 255
MAX_GROUPS = 1000
"""Maximum number of groups in a summary, apart from the one for all other errors."""
OTHER_ERRORS = "(other errors)"


def clip(text: str, max_bytes: int = MAX_ERROR_BYTES) -> str:
    """Return the start of a text that fits `max_bytes` in UTF-8. Unpaired surrogates are escaped."""
    return text[:max_bytes].encode(errors="backslashreplace")[:max_bytes].decode(errors="ignore")


def latest_failure(delivery: pb.Delivery, queue: str = "") -> pb.Death | None:
    """Return where, why and with which error a browsed message last failed, or None if it never has.

    An error in `queue`, the one that holds the message, is returned without a reason. Otherwise the result is the
    latest entry of the dead-letter history that has an error, or else the latest entry.
    """
    if delivery.error:
        return pb.Death(queue=queue, error=delivery.error, consumer=delivery.consumer)
    return reported_death(delivery.message)


def reported_death(message: pb.Message) -> pb.Death | None:
    """Return the latest entry of a message's dead-letter history that has an error, or else the latest entry."""
    deaths = message.deaths
    return next((death for death in deaths if death.error), deaths[0]) if deaths else None


class ErrorSummary:
    """Counts failed messages by queue, reason and error, in bounded memory."""

    def __init__(self) -> None:
        self._groups: dict[tuple[str, int, str, bool], pb.ErrorGroup] = {}

    def add_messages(self, deliveries: Iterable[pb.Delivery], queue: str, *, failed: bool = False) -> None:
        """Count the failed ones among browsed messages of `queue`. `failed` says that they are its failed jobs."""
        for delivery in deliveries:
            if failure := latest_failure(delivery, queue):
                group = pb.ErrorGroup(
                    queue=failure.queue,
                    reason=failure.reason,
                    error=failure.error,
                    count=1,
                    position=delivery.position,
                    message_id=clip(delivery.message.message_id, MAX_NAME_BYTES),
                    consumer=failure.consumer,
                    failed=failed,
                )
                self.add_group(group)

    def add_group(self, group: pb.ErrorGroup) -> None:
        """Count a group of messages that follow those counted so far."""
        key: tuple[str, int, str, bool] = group.queue, group.reason, group.error, group.failed
        if key not in self._groups and len(self._groups) >= MAX_GROUPS:
            key = "", pb.DEATH_REASON_UNSPECIFIED, OTHER_ERRORS, False
            group = pb.ErrorGroup(error=OTHER_ERRORS, count=group.count, position=group.position)
        if key in self._groups:
            self._groups[key].count += group.count
        else:
            # A copy, because a part of a response would keep all of it in memory.
            self._groups.setdefault(key, pb.ErrorGroup()).CopyFrom(group)

    def groups(self) -> list[pb.ErrorGroup]:
        """Return the groups, the largest first."""
        return sorted(self._groups.values(), key=lambda group: -group.count)
