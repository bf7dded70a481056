"""Records which destination is owed which message, and compares that with what arrives."""

import json
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass
from itertools import pairwise
from typing import Any, NamedTuple

LISTED = 20
"""Number of messages that a report names for each destination."""
PROPERTIES = ("headers", "content_type", "content_encoding", "correlation_id", "reply_to", "message_id")


class Arrival(NamedTuple):
    """A message as a consumer has seen it."""

    body: bytes
    properties: dict[str, Any] | None = None
    """Those of `PROPERTIES` that the consumer's protocol has."""
    redelivered: bool = False


@dataclass
class Entry:
    """One message at one destination."""

    number: int
    step: int
    properties: Collection[str]
    """The names of those that must arrive with it."""
    confirmed: bool = False
    copies: int = 0


class Ledger:
    """A message is known by its body. One that was not confirmed may arrive, but is not owed."""

    def __init__(self) -> None:
        self.step = 0
        self.confirmed = 0
        self._issued = 0
        self._dropped = 0
        self._entries: dict[str, dict[bytes, Entry]] = defaultdict(dict)
        self._first_deliveries: dict[str, list[Entry]] = defaultdict(list)
        self._first_copies: dict[str, list[Entry]] = defaultdict(list)
        """Like `_first_deliveries`, including those that were flagged as redelivered."""
        self._allowed_repeats = Counter[tuple[str, int]]()
        """By destination and step."""

    def issue(self, destinations: Iterable[str], size: int, properties: Collection[str] = ()) -> bytes:
        """Return the body of a new message."""
        self._issued += 1
        body = json.dumps({"number": self._issued, "twice": 2 * self._issued, "text": "." * size}).encode()
        self.expect(destinations, body, properties)
        return body

    def expect(self, destinations: Iterable[str], body: bytes, properties: Collection[str] = ()) -> None:
        for name in destinations:
            self._entries[name][body] = Entry(number_of(body), self.step, properties)

    def confirm(self, destinations: Iterable[str], body: bytes) -> None:
        self.confirmed += 1
        for name in destinations:
            self._entries[name][body].confirmed = True

    def withdraw(self, destinations: Iterable[str], body: bytes) -> None:
        """Record that a message was refused, so that it must not arrive."""
        for name in destinations:
            assert not self._entries[name].pop(body).copies, f"{name} got the refused message {number_of(body)}"

    def receive(self, destination: str, arrival: Arrival) -> None:
        entry = self._entries[destination].get(arrival.body)
        assert entry, f"{destination} got a message that was removed, changed or sent elsewhere: {arrival.body[:60]!r}"
        subject = f"{destination} got message {entry.number} of step {entry.step}"
        entry.copies += 1
        allowed = 1 + self._allowed_repeats[destination, entry.step]
        assert entry.copies <= allowed, f"{subject} {entry.copies} times, and {allowed} is the most"
        sent = properties_of(entry.number)
        for name, value in (arrival.properties or {}).items():
            assert name not in entry.properties or value == sent[name], f"{subject} with the {name} {value!r}"
        if entry.copies == 1:
            self._first_copies[destination].append(entry)
        if entry.copies == 1 and not arrival.redelivered:
            self._first_deliveries[destination].append(entry)

    def drop_oldest(self, destination: str, count: int) -> None:
        """Record the increase of a limit's counter. Exactly that many of the oldest messages must not arrive."""
        owed = list(self._owed(destination))
        assert 0 <= count <= len(owed), f"the limit of {destination} has counted {count} of {len(owed)} messages"
        self._dropped += count
        for body in owed[:count]:
            del self._entries[destination][body]

    def allow_repeats(self, destination: str, step: int, times: int) -> None:
        """Allow each message of a step to arrive this many more times."""
        self._allowed_repeats[destination, step] += times

    def missing(self, destination: str) -> list[int]:
        return [each.number for each in self._owed(destination).values()]

    def problems(self, destinations: Iterable[str] | None = None) -> list[str]:
        """Describe the destinations that lack confirmed messages."""
        return [
            f"{name} lacks {len(missing)} confirmed messages: {missing[:LISTED]}"
            for name in destinations or list(self._entries)
            if (missing := self.missing(name))
        ]

    def assert_balanced(self, *destinations: str) -> None:
        problems = self.problems(destinations)
        assert not problems, "; ".join(problems)

    def assert_ordered(self, destination: str) -> None:
        """Assert that the confirmed messages of this step have arrived in order, apart from redeliveries."""
        entries = [each for each in self._first_deliveries[destination] if each.confirmed and each.step == self.step]
        for earlier, later in pairwise(each.number for each in entries):
            assert earlier < later, f"{destination} got message {earlier} before {later}"

    def assert_ordered_by_key(self, destination: str, key_of: Callable[[int], object]) -> None:
        """Assert that no confirmed message of this step has overtaken one with its key, not even a redelivered one."""
        latest: dict[object, int] = {}
        for entry in self._first_copies[destination]:
            if entry.confirmed and entry.step == self.step:
                earlier = latest.get(key := key_of(entry.number), 0)
                assert earlier < entry.number, f"{destination} got message {earlier} of key {key} before {entry.number}"
                latest[key] = entry.number

    def summary(self) -> str:
        copies = [each.copies for entries in self._entries.values() for each in entries.values() if each.copies]
        return (
            f"{self.confirmed} confirmed, {len(copies)} arrived, {sum(copies) - len(copies)} repeated, "
            f"{self._dropped} dropped by limits"
        )

    def _owed(self, destination: str) -> dict[bytes, Entry]:
        return {body: each for body, each in self._entries[destination].items() if each.confirmed and not each.copies}


def number_of(body: bytes) -> int:
    return json.loads(body)["number"]


def properties_of(number: int) -> dict[str, Any]:
    """Return what a message is published with, if its publisher's protocol allows it."""
    return {
        "headers": {"number": str(number), "city": "Zürich"},
        "content_type": "application/json",
        "content_encoding": "utf-8",
        "correlation_id": f"request-{number}",
        "reply_to": "replies",
        "message_id": f"message-{number}",
    }
