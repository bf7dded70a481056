"""Tracks the result of each item in a request to import MQTT state from another broker."""

from collections.abc import Collection, Sequence

from forebay.pb.store.v1 import store_pb2 as pb

_FINAL = (pb.LOAD_OUTCOME_LOADED, pb.LOAD_OUTCOME_SUPERSEDED)


class Outcomes:
    """The result of each item in a request to import another broker's MQTT state, by item index.

    `digests` has a hash of each item, and `known` has the hashes from earlier imports. An item is marked as already
    imported if its hash is in `known`, or if it occurs earlier in the same request.
    """

    def __init__(self, digests: Sequence[int], known: Collection[int]) -> None:
        self._digests = digests
        self._reasons: dict[int, str] = {}
        self._values: list[pb.LoadOutcome] = []
        seen = {*known}
        for digest in digests:
            self._values.append(pb.LOAD_OUTCOME_LOADED_BEFORE if digest in seen else pb.LOAD_OUTCOME_UNSPECIFIED)
            seen.add(digest)

    def is_open(self, item: int) -> bool:
        """Return whether the import request's item with this index has no result yet, such as loaded or refused."""
        return not self._values[item]

    def set(self, items: Collection[int], outcome: pb.LoadOutcome, reason: str = "") -> None:
        """Set the outcome of the import request's items with these indexes, unless they already have one."""
        for item in filter(self.is_open, items):
            self._values[item] = outcome
            if reason:
                self._reasons[item] = reason

    def refuse(self, items: Collection[int], cause: object) -> None:
        """Mark the import request's items with these indexes as refused, unless they already have a result.

        A later request may still import them.
        """
        self.set(items, pb.LOAD_OUTCOME_REFUSED, str(cause))

    def warn(self, item: int, reason: str) -> None:
        """Attach a warning to the import request's item with this index.

        It is for an item that was imported, but that its MQTT client cannot use.
        """
        self._reasons[item] = reason

    @property
    def refused(self) -> list[int]:
        """The indexes of the import request's items that have been refused so far."""
        return [item for item, value in enumerate(self._values) if value == pb.LOAD_OUTCOME_REFUSED]

    @property
    def final(self) -> list[int]:
        """The hashes of the items in this import request whose outcome is final, so that they need no retry.

        They must be recorded, so that later requests skip these items.
        """
        return [digest for digest, value in zip(self._digests, self._values, strict=True) if value in _FINAL]

    def response(self) -> pb.LoadMqttStateResponse:
        """Return the `LoadMqttState` response, with the outcome of every item in the request."""
        return pb.LoadMqttStateResponse(outcomes=self._values, reasons=self._reasons)
