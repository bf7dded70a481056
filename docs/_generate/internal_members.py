"""A Griffe extension that leaves internal members out of the Python API's pages."""

import re
from typing import Any

import griffe

INTERNAL = re.compile(r"\.\s+Internal[.:;]")
"""The mark of a member that programs must not use. Only what the pages show is pinned at a release."""


class HideInternalMembers(griffe.Extension):
    """Removes the methods and attributes whose docstring marks them as internal."""

    def on_class_members(self, *, cls: griffe.Class, **_: Any) -> None:
        """Remove the members, so that subclasses do not inherit them either."""
        for name, member in list(cls.members.items()):
            if member.docstring and INTERNAL.search(f". {member.docstring.value}"):
                del cls.members[name]
