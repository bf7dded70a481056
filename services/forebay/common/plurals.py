"""Formats a number with the singular or plural form of the words that follow it, as in `1 file` or `2 files`."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Count:
    """A number with its noun, for an f-string. `f"{Count(1200, 'file'):,}"` is `1,200 files`."""

    number: int
    singular: str
    plural: str = ""
    """The plural form, which can be omitted if it is `singular` with an s.

    It is needed in a case such as `Count(number, "file is", "files are")`.
    """

    def __format__(self, number_format: str) -> str:
        words = self.singular if self.number == 1 else self.plural or f"{self.singular}s"
        return f"{self.number:{number_format}} {words}"
