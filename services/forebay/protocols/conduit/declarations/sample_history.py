"""Bounded stores of recent samples: the history of one resource, and the histories of persistent resources."""

from collections import deque
from collections.abc import Callable, Sequence
from itertools import islice

from forebay.protocols.conduit.declarations.settings import DeclarationSettings
from forebay.protocols.conduit.uri.index import UriIndex


class SampleHistory:
    """The most recent samples of one resource, limited by count and total size."""

    def __init__(self, max_bytes: int) -> None:
        self.samples: deque[bytes] = deque()
        self.nbytes = 0
        self.end = 0
        """Total number of samples added to this history, including evicted ones. It is the next sample's index."""
        self._max_bytes = max_bytes

    def keep(self, samples: Sequence[bytes], depth: int) -> None:
        """Append samples, and evict the oldest beyond `depth` or the size limit."""
        latest = samples[-depth:]
        self.samples += latest
        self.nbytes += sum(map(len, latest))
        self.end += len(samples)
        while len(self.samples) > depth or self.nbytes > self._max_bytes:
            self.nbytes -= len(self.samples.popleft())

    def latest(self, count: int, skip: int = 0) -> list[bytes]:
        """Return up to `count` of the most recent samples, oldest first, leaving out the last `skip`."""
        return list(islice(reversed(self.samples), skip, skip + count))[::-1]


class RetainedSamples:
    """The histories of persistent resources, by URI. They outlive their publishers.

    Beyond the limits on their number and total size, the least recently written ones are evicted.
    """

    def __init__(self, settings: DeclarationSettings) -> None:
        self.histories: dict[str, SampleHistory] = {}
        """The history of each URI, ordered from least to most recently written."""
        self.nbytes = 0
        self.evicted = 0
        """Number of samples lost because a URI's whole history was evicted.

        Histories are evicted to stay within the limits on their number and total size.
        """
        self.on_change: Callable[[str], None] = lambda _: None
        """Called with the URI of a history that was changed or removed."""
        self.on_eviction: Callable[[str, int], None] = lambda _uri, _samples: None
        self._settings = settings
        self._uris: UriIndex[str] = UriIndex()

    def keep(self, uri: str, samples: Sequence[bytes], depth: int) -> None:
        """Add samples to those kept for late subscribers of a URI. Only the newest `depth` samples stay."""
        settings = self._settings
        history = self.histories.pop(uri, None)
        if history is None:
            history = SampleHistory(settings.history_bytes)
            self._uris.add(uri, uri)
        self.histories[uri] = history
        self.nbytes -= history.nbytes
        history.keep(samples, depth)
        self.nbytes += history.nbytes
        self.on_change(uri)
        while len(self.histories) > settings.max_retained or self.nbytes > settings.retained_bytes:
            oldest = next(iter(self.histories))
            self.evicted += (count := len(self.histories[oldest].samples))
            self.on_eviction(oldest, count)
            self.discard(oldest)

    def restore(self, uri: str, samples: Sequence[bytes]) -> None:
        """Add the samples that an earlier process retained for `uri` to that URI's history.

        They are placed before the samples that this process has written.
        """
        newer = self.histories[uri].samples if uri in self.histories else ()
        self.discard(uri)
        self.keep(uri, [*samples, *newer], max(len(samples), len(newer), self._settings.retained_samples))

    def discard(self, uri: str) -> None:
        """Remove a resource's history, if it has one."""
        history = self.histories.pop(uri, None)
        if history is not None:
            self.nbytes -= history.nbytes
            self._uris.remove(uri, uri)
            self.on_change(uri)

    def matching(self, uri: str) -> list[str]:
        """Return the URIs with a history that match a URI or pattern, sorted."""
        return sorted(self._uris.matching(uri)) if uri else []
