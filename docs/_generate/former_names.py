"""A Griffe extension that leaves former names, which still work, out of the Python API's pages."""

import re
from typing import Any

import griffe

FORMER = re.compile(
    r"patience|within|farewell|tally|explain_kept|longest|longest_repeat|room|send_serialised|synch_longest|\w+_octets"
)


class HideFormerNames(griffe.Extension):
    """Removes former fields, methods and parameters."""

    def on_class_members(self, *, cls: griffe.Class, **_: Any) -> None:
        """Remove the members before a dataclass's signature is derived from them."""
        for name in [name for name in cls.members if FORMER.fullmatch(name)]:
            del cls.members[name]

    def on_function_instance(self, *, func: griffe.Function, **_: Any) -> None:
        """Remove the parameters."""
        func.parameters = griffe.Parameters(*(each for each in func.parameters if not FORMER.fullmatch(each.name)))
