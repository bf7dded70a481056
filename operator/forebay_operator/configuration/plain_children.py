"""The children that enter a configuration as they are. A Store has thousands, so only changed ones are visited."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field

from forebay_operator.body import Body, Identity, identity_of
from forebay_operator.configuration.entry import PARTS, Entry
from forebay_operator.configuration.secrets import WITHOUT_SECRETS


@dataclass(frozen=True, eq=False)
class PlainChildren:
    """Those that refer to no Secret and are not paused. A child that has changed must be another object."""

    entries: dict[Identity, Entry] = field(default_factory=dict)
    """In the order of their arrival."""
    manifests: dict[Identity, Body] = field(default_factory=dict)
    by_part: Sequence[list[Body]] = field(default_factory=lambda: [[] for _ in range(PARTS)])
    """The manifests of each part, sorted by name."""
    others: dict[int, Body] = field(default_factory=dict)
    """The children that are not plain, by `id`."""
    seen: dict[int, Body] = field(default_factory=dict)
    """All children, by `id`."""

    def updated(
        self, children: Sequence[Body], known: Mapping[Identity, Entry], is_paused: Callable[[Body], bool]
    ) -> "PlainChildren":
        """Return the state with these children. Entries that `known` has are shared with it."""
        seen = dict(zip(map(id, children), children, strict=True))
        added = [seen[number] for number in seen.keys() - self.seen.keys()]
        has_removals = len(seen) != len(self.seen) + len(added)
        added.sort(key=identity_of)
        entries = self.entries.copy()
        manifests = self.manifests.copy()
        others = self.others.copy()
        changed: dict[int, dict[Identity, Body]] = {}

        def part_of(entry: Entry) -> dict[Identity, Body]:
            if entry.part not in changed:
                changed[entry.part] = {identity_of(each): each for each in self.by_part[entry.part]}
            return changed[entry.part]

        for number in self.seen.keys() - seen.keys() if has_removals else ():
            if others.pop(number, None) is None:
                identity = identity_of(self.seen[number])
                del manifests[identity]
                del part_of(entries.pop(identity))[identity]
        for body in added:
            if body["kind"] not in WITHOUT_SECRETS or is_paused(body):
                others[id(body)] = body
                continue
            identity = identity_of(body)
            entry = entries[identity] = Entry.reused(known.get(identity), body)
            manifests[identity] = part_of(entry)[identity] = entry.manifest
        by_part = list(self.by_part)
        for number, part in changed.items():
            by_part[number] = [part[identity] for identity in sorted(part)]
        return PlainChildren(entries, manifests, by_part, others, seen)
