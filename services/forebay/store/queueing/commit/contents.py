"""Tracks the message bodies that the next commit must write to the message store.

Bodies that are stored inside a queue's index are not tracked here.
"""

from collections.abc import Sequence

from forebay.msgstore import Put


class ContentLists:
    """Message bodies that await a commit, in separate lists for persistent and transient messages."""

    def __init__(self) -> None:
        self.new: tuple[list[Put], list[Put]] = ([], [])
        self.taken: tuple[list[Put], list[Put]] = ([], [])
        """The message bodies that a commit has collected but not yet stored: persistent, then transient.

        They include the bodies that earlier commits had to postpone.
        """

    def take(self) -> list[Put]:
        """Hand the message bodies that were added since the last call to the commit that is starting.

        Return those of persistent messages.
        """
        new, self.new = self.new, ([], [])
        for taken, puts in zip(self.taken, new, strict=True):
            taken.extend(puts)
        return new[0]

    @property
    def waiting(self) -> bool:
        """Whether any message bodies were handed to a commit, but have not been written to disk yet."""
        return any(self.taken)

    @property
    def empty(self) -> bool:
        """Whether no message body is waiting to be stored."""
        return not (any(self.taken) or any(self.new))


class PendingContents:
    """The message bodies that the next commit must write to disk.

    Those of dead letters are listed apart from newly published ones, because only dead letters may use the emergency
    reserve of disk space.
    """

    def __init__(self) -> None:
        self.published = ContentLists()
        self.letters = ContentLists()
        self.present = False
        """Whether any bodies of published messages or dead letters may still have to be written to disk."""

    def add(self, puts: Sequence[Put], *, persistent: bool, letters: bool) -> None:
        """Add message bodies for the next commit to store. `letters` means that they belong to dead letters."""
        (self.letters if letters else self.published).new[0 if persistent else 1].extend(puts)
        self.present = True

    def take(self) -> list[Put]:
        """Hand the message bodies that were added since the last call to the commit that is starting.

        Return those of persistent messages.
        """
        return self.published.take() + self.letters.take()

    @property
    def waiting(self) -> bool:
        """Whether any message bodies were handed to a commit, but have not been written to disk yet."""
        return self.published.waiting or self.letters.waiting

    def note_stored(self) -> None:
        """Recompute `present`, the flag that message bodies remain to be written.

        Call it after a commit has tried to write them.
        """
        self.present = not (self.published.empty and self.letters.empty)
