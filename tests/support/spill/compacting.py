"""A minimal compaction of spilled entries, for tests of the surrounding code."""

from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

from forebay.outfeed.article_ref import ArticleRef, decode
from forebay.spill import Entry, Kind
from forebay.spill.compaction import Compactor
from forebay.spill.compaction.plan import Commit, Output, Plan
from forebay.spill.redis.blocking import BlockingClient

KINDS = (Kind.BACKLOG, Kind.DEFERRED)


class Selection(NamedTuple):
    """Entries of one kind, split into retained, duplicate and expired."""

    kept: list[Entry]
    duplicates: Sequence[Entry] = ()
    expired: Sequence[Entry] = ()


Selector = Callable[[list[Entry]], Selection]


def without_duplicates(entries: list[Entry]) -> Selection:
    """Keep one entry for each distinct data value, sorted by data."""
    kept = {entry.data: entry for entry in reversed(entries)}
    duplicates = [entry for entry in entries if kept[entry.data] is not entry]
    return Selection(sorted(kept.values(), key=lambda entry: entry.data), duplicates)


def article_selector(expired: Callable[[ArticleRef], bool] = lambda token: False) -> Selector:
    """Select outfeed entries as the job does: one per message-id, in arrival order, except expired ones."""

    def choose(entries: list[Entry]) -> Selection:
        found = sorted(
            ((decode(entry.data), entry) for entry in entries), key=lambda pair: (pair[0].arrival, pair[0].seq)
        )
        old = [(token, entry) for token, entry in found if expired(token)]
        live = [(token, entry) for token, entry in found if not expired(token)]
        kept: dict[bytes, tuple[ArticleRef, Entry]] = {}
        for token, entry in live:
            first, first_entry = kept.setdefault(token.message_id, (token, entry))
            merged = first._replace(tries=max(first.tries, token.tries))
            kept[token.message_id] = merged, first_entry._replace(data=merged.encode())
        held = {token.seq for token, _ in kept.values()}
        return Selection([entry for _, entry in kept.values()], _unreferenced(live, held), _unreferenced(old, held))

    return choose


def _unreferenced(found: list[tuple[ArticleRef, Entry]], held: set[int]) -> list[Entry]:
    """Return the first entry of each article that is not yet referenced; `held` has the referenced ones."""
    unreferenced = []
    for token, entry in found:
        if token.seq not in held:
            held.add(token.seq)
            unreferenced.append(entry)
    return unreferenced


class Compaction(NamedTuple):
    """The staged outputs of one plan."""

    plan: Plan
    outputs: list[Output]
    dropped: list[Output]


def read_all(compactor: Compactor, plan: Plan, kind: Kind) -> list[Entry]:
    return [entry for item in plan.of(kind) for entry in compactor.read(item.stream, None, 1_000_000)]


def stage(
    compactor: Compactor, owner: str, choose: Selector = without_duplicates, rotate_bytes: int = 100
) -> Compaction:
    plan = compactor.plan(owner)
    outputs: list[Output] = []
    dropped: list[Output] = []
    for kind in KINDS:
        choice = choose(read_all(compactor, plan, kind))
        outputs += compactor.stage(plan, kind, map(_row, choice.kept), rotate_bytes)
        dropped += compactor.stage_dropped(plan, kind, "duplicate", _data(choice.duplicates))
        dropped += compactor.stage_dropped(plan, kind, "limit-age", _data(choice.expired))
    return Compaction(plan, outputs, dropped)


def compact(compactor: Compactor, owner: str, choose: Selector = without_duplicates, rotate_bytes: int = 100) -> Commit:
    return compactor.commit(*stage(compactor, owner, choose, rotate_bytes))


def _row(entry: Entry) -> tuple[int, bytes]:
    return int(entry.id.split(b"-")[0]), entry.data


def _data(entries: Iterable[Entry]) -> list[bytes]:
    return [entry.data for entry in entries]


class KilledError(BaseException):
    """The job was killed."""


class CrashingClient(BlockingClient):
    """Crashes after a set number of commands; with `late`, the next command still runs but its reply is lost."""

    commands_left = 0
    late = False

    def run(self, *command):
        self.commands_left -= 1
        if self.commands_left < 0 and (self.commands_left < -1 or not self.late):
            raise KilledError
        reply = super().run(*command)
        if self.commands_left < 0:
            raise KilledError
        return reply

    def submit(self, key, *command):
        self.commands_left -= 1
        if self.commands_left < 0 and (self.commands_left < -1 or not self.late):
            raise KilledError
        pending = super().submit(key, *command)
        if self.commands_left < 0:
            raise KilledError
        return pending
