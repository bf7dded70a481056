"""Options and start-up steps shared by the `forebay`, `kubectl forebay` and `forebay-operator` commands."""

import sys
from importlib import import_module
from importlib.metadata import version
from typing import Annotated, Any

import typer
from typer.core import TyperArgument, TyperOption

CONTEXT_SETTINGS = {"help_option_names": ["-h", "--help"]}


def _show_version(requested: bool) -> None:
    if requested:
        typer.echo(version("forebay"))
        raise typer.Exit


VersionOption = Annotated[
    bool, typer.Option("--version", callback=_show_version, is_eager=True, help="Show the version and exit.")
]


def hide_python_types() -> None:
    """Patch Typer so that its help shows neither Python types, such as `<list[Path]>`, nor doubled brackets.

    Typer has no option for this.
    """
    for parameter_class in (TyperArgument, TyperOption):
        parameter_class.display_type_rich = _value_label  # type: ignore[method-assign]
    TyperArgument.get_usage_pieces = _usage_pieces  # type: ignore[method-assign]


def _usage_pieces(self: Any, ctx: Any) -> list[str]:
    return [self.metavar or self.name.upper()]


def _value_label(self: Any, ctx: Any) -> str | None:
    if isinstance(self, TyperArgument) or self.is_flag:
        return None
    if self.metavar:
        return str(self.metavar)
    choices: str = self.display_type(ctx).strip("<>")
    return choices if "|" in choices else self.opts[0].rpartition("-")[2].upper()


def import_structlog_without_rich() -> None:
    """Import structlog as if Rich were not installed. It would load Rich and Pygments for tracebacks that we never use.

    Call this before any other thread starts.
    """
    if "rich" not in sys.modules:
        sys.modules["rich"] = None  # type: ignore[assignment]  # makes its import fail
        try:
            import_module("structlog")
        finally:
            del sys.modules["rich"]
