"""Groups the commands in a help page by task."""

from collections.abc import Mapping, Sequence
from typing import Any

from typer.core import TyperGroup


def in_panels(panels: Mapping[str, Sequence[str]]) -> type[TyperGroup]:
    """Return a Typer group class whose help page lists the commands under headings.

    `panels` maps each heading to its command names, in display order.
    """
    headings = {name: heading for heading, names in panels.items() for name in names}

    class Group(TyperGroup):
        def list_commands(self, ctx: Any) -> list[str]:
            return [name for name in dict.fromkeys([*headings, *self.commands]) if name in self.commands]

        def get_command(self, ctx: Any, cmd_name: str) -> Any:
            command: Any = super().get_command(ctx, cmd_name)
            if command and cmd_name in headings:
                command.rich_help_panel = headings[cmd_name]
            return command

    return Group
