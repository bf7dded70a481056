"""Message contents that are not embedded in an index, and await a commit."""

from collections.abc import Sequence

from forebay.msgstore import Put


class ContentLists:
    """Contents that await a commit, for the persistent and the transient message store."""

    def __init__(self) -> None:
        self.new: tuple[list[Put], list[Put]] = ([], [])
        self.taken: tuple[list[Put], list[Put]] = ([], [])
        """Those of the current commit, and those that earlier commits have postponed."""

    def take(self) -> list[Put]:
        """Include the new contents in the current commit, and return the persistent ones."""
        new, self.new = self.new, ([], [])
        for taken, puts in zip(self.taken, new, strict=True):
            taken.extend(puts)
        return new[0]

    @property
    def waiting(self) -> bool:
        """Whether taken contents are not stored yet."""
        return any(self.taken)

    @property
    def empty(self) -> bool:
        """Whether there are neither taken nor new contents."""
        return not (any(self.taken) or any(self.new))


class PendingContents:
    """The contents of publishes, and those of dead letters, which may use the disk's reserve."""

    def __init__(self) -> None:
        self.published = ContentLists()
        self.letters = ContentLists()
        self.present = False
        """Whether either of them may have any."""

    def add(self, puts: Sequence[Put], *, persistent: bool, letters: bool) -> None:
        """Add contents for the next commit."""
        (self.letters if letters else self.published).new[0 if persistent else 1].extend(puts)
        self.present = True

    def take(self) -> list[Put]:
        """See `ContentLists.take`."""
        return self.published.take() + self.letters.take()

    @property
    def waiting(self) -> bool:
        """See `ContentLists.waiting`."""
        return self.published.waiting or self.letters.waiting

    def note_stored(self) -> None:
        """Update `present` after an attempt to store the taken contents."""
        self.present = not (self.published.empty and self.letters.empty)
