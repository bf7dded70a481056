"""A dependency index that finds the resources to reconcile when another one changes."""

from collections import Counter
from collections.abc import Iterable

from forebay_operator.queue import Key


class Dependents:
    """Records which resources depend on which, so that a change can trigger the reconcile of its dependents.

    Each reconcile updates the record. A dependency is recorded even if it does not exist yet.
    """

    def __init__(self) -> None:
        self._needs: dict[Key, frozenset[Key]] = {}
        self._needed_by: dict[Key, set[Key]] = {}
        self._foreign: dict[Key, Key] = {}
        self._referring: dict[Key, Counter[str]] = {}
        """Counts the child resources that refer to a service from other namespaces.

        The counts are by service and then by the child's namespace.
        """

    def depend(self, dependent: Key, needs: Iterable[Key]) -> None:
        """Replace the recorded dependencies of a resource."""
        self.forget(dependent)
        self._needs[dependent] = frozenset(needs)
        for key in self._needs[dependent]:
            self._needed_by.setdefault(key, set()).add(dependent)

    def forget(self, dependent: Key) -> None:
        """Remove the recorded dependencies of a deleted resource."""
        for key in self._needs.pop(dependent, ()):
            self._needed_by[key].remove(dependent)
            if not self._needed_by[key]:
                del self._needed_by[key]

    def refer(self, child: Key, parent: Key | None) -> None:
        """Record that the resource `child` refers to the service `parent` in another namespace.

        Pass None as `parent` if it no longer does.
        """
        if previous := self._foreign.pop(child, None):
            counts = self._referring[previous]
            counts[child.namespace] -= 1
            if not counts[child.namespace]:
                del counts[child.namespace]
            if not counts:
                del self._referring[previous]
        if parent:
            self._foreign[child] = parent
            self._referring.setdefault(parent, Counter())[child.namespace] += 1

    def referring_namespaces(self, parent: Key) -> set[str]:
        """Return the other namespaces in which watch events have shown child resources of the service `parent`."""
        return set(self._referring.get(parent, ()))

    def of(self, key: Key) -> set[Key]:
        """Return the resources that depend on `key`."""
        return set(self._needed_by.get(key, ()))
