"""A Griffe extension that describes an error's attribute once, instead of again under each of its subclasses."""

from typing import Any

import griffe


class HideInheritedErrorMembers(griffe.Extension):
    """Hides what an error class inherits. The page links to its base class."""

    def on_class(self, *, cls: griffe.Class, **_: Any) -> None:
        """Override each inherited attribute with one that has no docstring, which mkdocstrings omits."""
        if cls.name.endswith("Error"):
            for name, member in cls.inherited_members.items():
                if member.is_attribute:
                    cls.set_member(name, griffe.Attribute(name))
