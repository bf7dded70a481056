"""Divides a bulk apply among several reconciles of a Store.

A Store applies one configuration at a time, so a revocation would otherwise wait until thousands of resources are
created. Only new queues and users wait, and none that could take over from something that was edited or deleted.
"""

from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto

from forebay.api.store_names import NAME_FIELDS
from forebay.util.qualified_names import DEFAULT_HOST
from forebay_operator.body import Body, Identity, is_terminating, name_of
from forebay_operator.conditions import is_paused
from forebay_operator.configuration.entry import part_of
from forebay_operator.kube.kinds import STORE_QUEUE, STORE_USER
from forebay_operator.team_names import client_name, configured_identity, configured_name, is_foreign, login_name

NEW_QUEUES_PER_PASS = 150
NEW_USERS_PER_PASS = 16
NEW_PASSWORD_FILES_PER_PASS = 2
MAX_UNVERIFIED_PASSES = 500
"""A bulk apply suspends the periodic verification for this many reconciles, so that an endless one cannot stop it."""

Role = tuple[str, ...]
"""Something that one resource can take over from another."""


class Turn(Enum):
    """What a reconcile is for."""

    ORDINARY = auto()
    """It takes a batch, and gives way if something is edited before it publishes."""
    URGENT = auto()
    """It publishes an edit or a deletion, and takes no batch."""
    PROTECTED = auto()
    """It follows an urgent one and publishes its batch, so that a stream of edits cannot stop a bulk apply."""


@dataclass
class Pace:
    """Selects the children of one reconcile. It knows them by `id`: a child that has changed is another object."""

    turn: Turn = Turn.ORDINARY
    earlier: Mapping[int, Body] | None = None
    """The children that the previous reconcile took; None if there was none."""
    waited: Mapping[int, Body] = field(default_factory=dict)
    """Those that it postponed."""
    vacated: set[Role] = field(default_factory=set)
    """The roles that were given up since a selection was last published. No child with one of them waits."""
    passes: int = 0
    """The number of consecutive reconciles before this one that postponed children."""
    taken: Mapping[int, Body] | None = None
    """None until `select` has run, and after `give_back`."""
    postponed: dict[int, Body] = field(default_factory=dict)

    def following(self, *, is_edited: bool) -> "Pace":
        """Return the pace of the next reconcile."""
        earlier = self.earlier if self.taken is None else self.taken
        passes = self.passes + 1 if self.postponed else 0
        return Pace(self._next_turn(is_edited=is_edited), earlier, self.postponed, set(self.vacated), passes)

    @property
    def suspends_verification(self) -> bool:
        """Whether the periodic verification has to wait for the end of a bulk apply."""
        return 0 < self.passes <= MAX_UNVERIFIED_PASSES

    @property
    def postponed_users(self) -> list[Body]:
        """The users among the postponed children."""
        return [each for each in self.postponed.values() if each["kind"] == STORE_USER.kind]

    @property
    def postponed_fleets(self) -> list[Body]:
        """The postponed users that have devices, which those of teams may not."""
        return [each for each in self.postponed_users if "devices" in each["spec"] and not is_foreign(each)]

    @property
    def can_be_overtaken(self) -> bool:
        """Whether an edit would make the next reconcile urgent."""
        return bool(self.postponed) and self.turn is not Turn.URGENT

    def select(self, children: Sequence[Body], stored: Container[Identity], anonymous_user: str = "") -> Sequence[Body]:
        """Return the children to configure now. If `stored` is empty, nobody knows which are new, and none waits.

        Nor does the Store's `anonymous_user`, which may take over the clients of another.
        """
        taken = dict(zip(map(id, children), children, strict=True))
        new = self._new(taken, stored) if stored else []
        self._postpone_queues([each for each in new if each["kind"] == STORE_QUEUE.kind])
        users = (each for each in new if each["kind"] == STORE_USER.kind)
        self._postpone_users([each for each in users if login_name(each) != anonymous_user])
        for number in self.postponed:
            del taken[number]
        self.taken = taken
        return list(taken.values()) if self.postponed else children

    def give_back(self) -> None:
        """Record that the selection was not published."""
        self.taken = None

    def advance(self, users: Iterable[Body]) -> None:
        """Have the next selection take these postponed users."""
        self.vacated.update(("uid", _uid(each)) for each in users)

    def mark_published(self) -> None:
        """Record that the selection was published, which a paused or blocked Store does not do."""
        self.vacated.clear()

    def _next_turn(self, *, is_edited: bool) -> Turn:
        if self.taken is None and self.turn is not Turn.ORDINARY:
            return self.turn  # It has yet to publish.
        if is_edited and self.can_be_overtaken:
            return Turn.URGENT
        return Turn.PROTECTED if self.turn is Turn.URGENT else Turn.ORDINARY

    def _new(self, children: Mapping[int, Body], stored: Container[Identity]) -> list[Body]:
        """Return the children that could wait."""
        if self.earlier is None:
            return []
        added = {_uid(children[number]): children[number] for number in children.keys() - self.earlier.keys()}
        has_removals = len(children) != len(self.earlier) + len(added)
        for number in self.earlier.keys() - children.keys() if has_removals else ():
            former = self.earlier[number]
            edited = added.pop(_uid(former), None)
            if edited is None or _effect(edited) != _effect(former):
                self.vacated.update(_roles(former))
        new = (each for each in added.values() if configured_identity(each) not in stored)
        return [each for each in new if not self.vacated or self.vacated.isdisjoint(_roles(each))]

    def _postpone_queues(self, new: list[Body]) -> None:
        limit = 0 if self.turn is Turn.URGENT else NEW_QUEUES_PER_PASS
        # A small apply overtakes the rest of a large one, and each batch changes few parts of the configuration.
        new.sort(key=lambda each: (id(each) in self.waited, part_of(configured_name(each))))
        self.postponed.update((id(each), each) for each in new[limit:])

    def _postpone_users(self, new: list[Body]) -> None:
        users = 0
        files = 0
        new.sort(key=lambda each: (id(each) in self.waited, name_of(each)))
        for user in new:
            needed = len(user["spec"].get("devices", {}).get("passwordsFrom", ()))
            is_full = users >= NEW_USERS_PER_PASS or (needed and files >= NEW_PASSWORD_FILES_PER_PASS)
            if is_full or self.turn is Turn.URGENT:
                self.postponed[id(user)] = user
            else:
                users += 1
                files += needed


def _uid(child: Body) -> str:
    return str(child["metadata"]["uid"])


def _effect(child: Body) -> tuple[Body, bool, bool]:
    """Return what decides a child's place in the configuration. A tool such as Helm relabels all at each upgrade."""
    return child["spec"], is_paused(child), is_terminating(child)


def _roles(child: Body) -> Iterator[Role]:
    kind = child["kind"]
    spec = child["spec"]
    yield "uid", _uid(child)
    if kind in NAME_FIELDS:
        yield kind, spec.get("virtualHost", DEFAULT_HOST), client_name(child)
    if kind != STORE_USER.kind:
        yield "routes", child["metadata"]["namespace"]
    if "caFrom" in spec.get("devices", {}):
        yield "devices", child["metadata"]["namespace"]
    if "certificateName" in spec:
        yield "certificate", spec["certificateName"]
