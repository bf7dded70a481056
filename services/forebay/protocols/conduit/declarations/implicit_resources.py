"""Assigns numeric resource IDs on demand to samples that were written with only a URI.

This is needed when the samples must be buffered until a subscriber pulls them, because buffered samples refer to their
resource by ID.
"""

from collections import deque
from collections.abc import Callable, Sequence

from forebay.protocols.conduit.declarations.own_declarations import OwnDeclarations
from forebay.protocols.conduit.declarations.resource_definer import Definition
from forebay.protocols.conduit.declarations.settings import DeclarationSettings


class ImplicitResources:
    """A least-recently-used cache of the resource IDs that were defined for samples written by URI.

    Samples that are buffered for pull subscribers refer to their resource by ID. An ID therefore stays defined while it
    has buffered samples. Unused IDs stay in the cache too, so that another write to the same URI needs no new
    definition. If peers refuse a definition, an event reports the refusal, and the samples are not buffered.
    """

    def __init__(
        self,
        settings: DeclarationSettings,
        own: OwnDeclarations,
        kept: Callable[[], set[int]],
        keep: Callable[[str, int, Sequence[bytes], float], None],
    ) -> None:
        """Create an empty cache.

        `kept` is a callback that returns the resource IDs which still have buffered samples. `keep` is a callback that
        buffers samples once their URI has an ID. It takes the URI, the ID, the samples and the current time.
        """
        self._capacity = settings.max_implicit
        self._limit = settings.max_implicit
        self._max_kept = settings.kept_samples
        self._own = own
        self._kept = kept
        self._keep = keep
        self._waiting: dict[str, deque[bytes]] = {}
        """The latest samples of each URI that is still waiting for the peers to accept its numeric ID."""
        self._defined: dict[str, Definition] = {}
        """The numeric IDs that were assigned on demand, as definitions by URI.

        The least recently written URI comes first.
        """

    def keep(self, uri: str, samples: Sequence[bytes], now: float) -> int | None:
        """Return the numeric resource ID under which to buffer samples of a URI, defining one if necessary.

        Return None if the ID cannot be defined, or if the peers have yet to agree to it. In the second case, this
        object keeps the samples and buffers them itself once the ID is agreed.
        """
        waiting = self._waiting.get(uri)
        if waiting is None:
            rid = self._own.rid(uri)
            if rid is not None:
                self._touch(uri)
                return rid
            if len(self._waiting) >= self._capacity:
                return None
            definition = self._define(uri, now)
            if definition.status is not None:
                return None if definition.status else definition.rid
            waiting = self._waiting[uri] = deque(maxlen=self._max_kept)
            then = self._own.waiting.setdefault(definition, [])
            then.append(lambda at: self._settled(definition, at))
        waiting.extend(samples)
        return None

    def _define(self, uri: str, now: float) -> Definition:
        if (before := self._defined.pop(uri, None)) is not None:
            self._own.undefine(before.number)
        self._forget()
        definition = self._defined[uri] = self._own.define(None, self._own.spec(uri), now)
        return definition

    def _touch(self, uri: str) -> None:
        if (definition := self._defined.pop(uri, None)) is not None:
            self._defined[uri] = definition

    def _forget(self) -> None:
        """If the cache has too many on-demand resource IDs, withdraw the least recently written ones.

        An ID that still has buffered samples is kept.
        """
        if len(self._defined) < self._limit:
            return
        kept = self._kept()
        spare = [uri for uri, cached in self._defined.items() if cached.rid not in kept and uri not in self._waiting]
        for uri in spare[: max(0, len(self._defined) - self._capacity // 2)]:
            self._own.undefine(self._defined.pop(uri).number)
        # Avoid rescanning soon if most of them have to stay.
        self._limit = max(self._capacity, 2 * len(self._defined))

    def _settled(self, definition: Definition, now: float) -> None:
        samples = self._waiting.pop(definition.uri)
        if not definition.status:
            self._keep(definition.uri, definition.rid, tuple(samples), now)
