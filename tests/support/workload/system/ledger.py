"""Records which destination is owed which message, and compares that with what arrives."""

import json
from collections import Counter, defaultdict
from collections.abc import Iterable
from dataclasses import dataclass

LISTED = 20
"""Number of messages that a report names for each destination."""


@dataclass
class Entry:
    """One message at one destination."""

    number: int
    may_repeat: bool
    confirmed: bool = False
    copies: int = 0


class Ledger:
    """A message is known by its body. One that was not confirmed may arrive, but is not owed."""

    def __init__(self) -> None:
        self.repeating: set[str] = set()
        """The destinations at which new messages may arrive more than once."""
        self.confirmed = 0
        self._issued = 0
        self._entries: dict[str, dict[bytes, Entry]] = defaultdict(dict)
        self._dropped = Counter[str]()

    def issue(self, destinations: Iterable[str], size: int) -> bytes:
        """Return the body of a new message."""
        self._issued += 1
        body = json.dumps({"number": self._issued, "twice": 2 * self._issued, "text": "." * size}).encode()
        self.expect(destinations, body)
        return body

    def expect(self, destinations: Iterable[str], body: bytes) -> None:
        for name in destinations:
            self._entries[name][body] = Entry(number_of(body), name in self.repeating)

    def confirm(self, destinations: Iterable[str], body: bytes) -> None:
        self.confirmed += 1
        for name in destinations:
            self._entries[name][body].confirmed = True

    def withdraw(self, destinations: Iterable[str], body: bytes) -> None:
        """Record that a message was refused, so that it must not arrive."""
        for name in destinations:
            assert not self._entries[name].pop(body).copies, f"{name} got the refused message {number_of(body)}"

    def receive(self, destination: str, body: bytes) -> None:
        entry = self._entries[destination].get(body)
        assert entry, f"{destination} got a message that was refused, changed or sent elsewhere: {body[:60]!r}"
        entry.copies += 1
        assert entry.copies == 1 or entry.may_repeat, f"{destination} got message {entry.number} a second time"

    def count_dropped(self, destination: str, count: int) -> None:
        """Record the increase of the counter of a limit that the scenario has chosen."""
        self._dropped[destination] += count

    def allow_repeats(self, destinations: Iterable[str]) -> None:
        """Allow the messages so far to arrive again, as after a crash that has lost their acknowledgements."""
        for name in destinations:
            for entry in self._entries[name].values():
                entry.may_repeat = True

    def missing(self, destination: str) -> list[int]:
        return [each.number for each in self._entries[destination].values() if each.confirmed and not each.copies]

    def problems(self, destinations: Iterable[str] | None = None) -> list[str]:
        """Describe the destinations that lack more confirmed messages than their limits have counted."""
        return [
            f"{name} lacks {len(missing)} confirmed messages, and limits have counted {self._dropped[name]}: "
            f"{missing[:LISTED]}"
            for name in destinations or list(self._entries)
            if len(missing := self.missing(name)) > self._dropped[name]
        ]

    def assert_balanced(self, *destinations: str) -> None:
        problems = self.problems(destinations)
        assert not problems, "; ".join(problems)

    def summary(self) -> str:
        copies = [each.copies for entries in self._entries.values() for each in entries.values() if each.copies]
        return (
            f"{self.confirmed} confirmed, {len(copies)} arrived, {sum(copies) - len(copies)} repeated, "
            f"{self._dropped.total()} dropped by limits"
        )


def number_of(body: bytes) -> int:
    return json.loads(body)["number"]
