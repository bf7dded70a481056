"""Collects what becomes of the items of one request."""

from collections.abc import Collection, Sequence

from forebay.pb.store.v1 import store_pb2 as pb

_FINAL = (pb.LOAD_OUTCOME_LOADED, pb.LOAD_OUTCOME_SUPERSEDED)


class Outcomes:
    """Items are given by their indexes. Those in `known` have their outcome from the start, and so do repeated ones."""

    def __init__(self, digests: Sequence[int], known: Collection[int]) -> None:
        self._digests = digests
        self._reasons: dict[int, str] = {}
        self._values: list[pb.LoadOutcome] = []
        seen = {*known}
        for each in digests:
            self._values.append(pb.LOAD_OUTCOME_LOADED_BEFORE if each in seen else pb.LOAD_OUTCOME_UNSPECIFIED)
            seen.add(each)

    def is_open(self, item: int) -> bool:
        """Return whether an item has no outcome yet."""
        return not self._values[item]

    def set(self, items: Collection[int], outcome: pb.LoadOutcome, reason: str = "") -> None:
        """Decide those of the items that are open."""
        for item in filter(self.is_open, items):
            self._values[item] = outcome
            if reason:
                self._reasons[item] = reason

    def refuse(self, items: Collection[int], cause: object) -> None:
        """Like `set`, for items that a later request may load."""
        self.set(items, pb.LOAD_OUTCOME_REFUSED, str(cause))

    def warn(self, item: int, reason: str) -> None:
        """Note why an item is of no use to its client, although it is loaded."""
        self._reasons[item] = reason

    @property
    def refused(self) -> list[int]:
        """The items that are refused so far."""
        return [item for item, value in enumerate(self._values) if value == pb.LOAD_OUTCOME_REFUSED]

    @property
    def final(self) -> list[int]:
        """The digests of the new items that no later request may load."""
        return [each for each, value in zip(self._digests, self._values, strict=True) if value in _FINAL]

    def response(self) -> pb.LoadMqttStateResponse:
        """Return all outcomes."""
        return pb.LoadMqttStateResponse(outcomes=self._values, reasons=self._reasons)
