"""A Griffe extension that lists a class's own members first, so that `Store.publish` precedes its inherited calls."""

from typing import Any

import griffe


class ListInheritedMembersLast(griffe.Extension):
    """Moves the inherited members behind the class's own ones. By default, Griffe puts them in front."""

    def on_class(self, *, cls: griffe.Class, **_: Any) -> None:
        """Append the public inherited members to the class's own."""
        cls.members.update({name: member for name, member in cls.inherited_members.items() if not name.startswith("_")})
