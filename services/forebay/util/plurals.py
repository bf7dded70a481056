"""Puts a number and the words that follow it into agreement."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Count:
    """A number with its noun, for an f-string. `f"{Count(1200, 'file'):,}"` is `1,200 files`."""

    number: int
    singular: str
    plural: str = ""
    """Needed unless it is `singular` with an s, as in `Count(number, "file is", "files are")`."""

    def __format__(self, number_format: str) -> str:
        words = self.singular if self.number == 1 else self.plural or f"{self.singular}s"
        return f"{self.number:{number_format}} {words}"
