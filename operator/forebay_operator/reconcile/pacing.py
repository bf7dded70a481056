"""Divides a bulk apply among several reconciles of a Store.

A Store applies one configuration at a time, so a revocation would otherwise wait until thousands of resources are
created. Only new queues and users wait, and none that could take over from an edited or deleted resource.
"""

from collections.abc import Container, Mapping, Sequence, Set
from dataclasses import dataclass, field
from enum import Enum, auto

from forebay_operator.body import Body, Identity, name_of
from forebay_operator.configuration.entry import part_of
from forebay_operator.kube.kinds import STORE_QUEUE, STORE_USER
from forebay_operator.team_names import configured_identity, configured_name

NEW_QUEUES_PER_PASS = 150
NEW_USERS_PER_PASS = 16
NEW_PASSWORD_FILES_PER_PASS = 2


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
    waited: Set[int] = frozenset()
    """Those that it postponed."""
    taken: Mapping[int, Body] | None = None
    """None until `select` has run, and after `give_back`."""
    postponed: set[int] = field(default_factory=set)

    def following(self, *, is_edited: bool) -> "Pace":
        """Return the pace of the next reconcile."""
        turn = Turn.PROTECTED if self.turn is Turn.URGENT else Turn.ORDINARY
        if is_edited and self.can_be_overtaken:
            turn = Turn.URGENT
        return Pace(turn, self.earlier if self.taken is None else self.taken, self.postponed)

    @property
    def can_be_overtaken(self) -> bool:
        """Whether an edit would make the next reconcile urgent."""
        return bool(self.postponed) and self.turn is not Turn.URGENT

    def select(self, children: Sequence[Body], stored: Container[Identity]) -> Sequence[Body]:
        """Return the children to configure now. If `stored` is empty, nobody knows which are new, and none waits."""
        taken = dict(zip(map(id, children), children, strict=True))
        new = self._new(taken, stored) if stored else []
        self._postpone_queues([each for each in new if each["kind"] == STORE_QUEUE.kind])
        self._postpone_users([each for each in new if each["kind"] == STORE_USER.kind])
        for number in self.postponed:
            del taken[number]
        self.taken = taken
        return list(taken.values()) if self.postponed else children

    def give_back(self) -> None:
        """Record that the selection was not published."""
        self.taken = None

    def _new(self, children: Mapping[int, Body], stored: Container[Identity]) -> list[Body]:
        """Return the children that could wait."""
        if self.earlier is None:
            return []
        added = [children[number] for number in children.keys() - self.earlier.keys()]
        has_removals = len(children) != len(self.earlier) + len(added)
        removed = self.earlier.keys() - children.keys() if has_removals else ()
        vacated = {_role(self.earlier[number]) for number in removed}
        return [each for each in added if _role(each) not in vacated and configured_identity(each) not in stored]

    def _postpone_queues(self, new: list[Body]) -> None:
        limit = 0 if self.turn is Turn.URGENT else NEW_QUEUES_PER_PASS
        # A small apply overtakes the rest of a large one, and each batch changes few parts of the configuration.
        new.sort(key=lambda each: (id(each) in self.waited, part_of(configured_name(each))))
        self.postponed.update(map(id, new[limit:]))

    def _postpone_users(self, new: list[Body]) -> None:
        users = 0
        files = 0
        new.sort(key=lambda each: (id(each) in self.waited, name_of(each)))
        for user in new:
            needed = len(user["spec"].get("devices", {}).get("passwordsFrom", ()))
            is_full = users >= NEW_USERS_PER_PASS or (needed and files >= NEW_PASSWORD_FILES_PER_PASS)
            if is_full or (self.turn is Turn.URGENT and id(user) in self.waited):
                self.postponed.add(id(user))
            else:
                users += 1
                files += needed


def _role(child: Body) -> tuple[str, ...]:
    """Return what another resource could take over from this one."""
    if child["kind"] != STORE_USER.kind:
        return "routes", child["metadata"]["namespace"]
    if "devices" in child["spec"]:
        return "devices", child["metadata"]["namespace"]
    return "login", child["spec"].get("username") or name_of(child)
