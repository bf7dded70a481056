"""Generate docs/reference/cli.md from the commands themselves.

Usage: generate_cli.py [--check]

With --check nothing is written: the exit status is 1 when the page is not current.
"""

from collections import Counter
from collections.abc import Iterable, Iterator
from inspect import unwrap
from pathlib import Path
from typing import Any

from generated_page import main
from typer.main import get_command

from forebay.cli.kubectl.main import app as plugin
from forebay.cli.main import app

Row = tuple[str, str, str]
PAGE = Path(__file__).parents[1] / "reference/cli.md"
INTRODUCTION = """\
# Command line

<!-- Generated from services/forebay/cli by `make docs`. Do not edit. -->

This page lists every `forebay` and `kubectl forebay` command, as `--help` does. Results are printed as tables, or with
`--output json` for programs: durations are then in seconds and times in UTC. Errors go to standard error.

| To | Use |
|---|---|
| Write and check manifests | [`init`](#forebay-init), [`import`](#forebay-import), [`validate`](#forebay-validate) |
| Run services on one machine | [`up`](#forebay-up), [`serve`](#forebay-serve-store), [`apply`](#forebay-apply) |
| See what is running | [`status`](#forebay-status), [`top`](#forebay-top) |
| Call a Store | [`store`](#forebay-store-publish) |
| Call an Outfeed or an Announcer | [`outfeed`](#forebay-outfeed-offer), [`announcer`](#forebay-announcer-announce) |
| Call a Router or a ConduitNode | [`router`](#forebay-router-send), [`conduit`](#forebay-conduit-pub) |
| Move from RabbitMQ or Mosquitto | [`migrate`](#forebay-migrate-rabbitmq) |
| Back up and restore data | [`backup`](#forebay-backup-store), [`restore`](#forebay-restore) |
| Recover a removed queue or peer | [`detached`](#forebay-detached-list) |
| Run Spark jobs | [`spark`](#forebay-spark-archive) |
| Work with a cluster | [`kubectl forebay`](#kubectl-forebay-status) |

Every command exits with one of these statuses:

| Exit status | Meaning |
|---|---|
| 0 | Success |
| 1 | Complete or partial failure, such as a rejected article or an invalid manifest |
| 2 | Invalid command line |
| 3 | The service is unavailable |
| 130 | Interrupted by Ctrl-C |

`forebay --install-completion` installs shell completion for bash, zsh or fish.
"""
COMMON = """\
## Common options

Many commands accept these options. The section of each command names the ones that it accepts. The first list applies
to all commands, and each of the others to one group of commands.
"""
MIN_COMMON_USES = 10
"""An option is described under "Common options" if this many commands have it with the same description."""
MIN_GROUP_USES = 3
"""The same threshold for the commands of one group, such as `forebay store`."""
MOUNTED = """\
## Client commands in a cluster

These take the name of a service, followed by the arguments and options of the linked command. `--namespace`,
`--context`, `--kubeconfig`, `--client` and `--pod` replace `--address` and `--tls`; see
[The kubectl plugin](../operations/kubectl.md#call-a-service).

| Command | Subcommands | First argument |
|---|---|---|"""


def page() -> str:
    """Return the page."""
    local = dict(commands("forebay", get_command(app)))
    in_cluster = dict(commands("kubectl forebay", get_command(plugin)))
    originals = {unwrap(command.callback): name for name, command in local.items()}
    common = common_rows(local.values())
    described = dict(local)
    mounted = {}
    for name, command in in_cluster.items():
        if original := originals.get(unwrap(command.callback)):
            mounted[name] = original, command.params[0].metavar
        else:
            described[name] = command
    by_group = group_rows(described, common)
    shared = [
        parameter_list(common),
        *(f"### Options of `{name}`\n\n{parameter_list(own)}" for name, own in by_group.items()),
    ]
    sections = [section(name, command, common + by_group.get(group(name), [])) for name, command in described.items()]
    return "\n".join([INTRODUCTION, COMMON, *shared, *sections, MOUNTED, *mounted_rows(mounted), ""])


def mounted_rows(mounted: dict[str, tuple[str, str]]) -> Iterator[str]:
    """Yield a table row for each group of the plugin's client commands, with links to the original commands."""
    links: dict[tuple[str, str], list[str]] = {}
    for name, (original, argument) in mounted.items():
        parent, _, word = name.rpartition(" ")
        links.setdefault((parent, argument), []).append(f"[`{word}`](#{original.replace(' ', '-')})")
    for (parent, argument), words in links.items():
        yield f"| `{parent}` | {', '.join(words)} | `{argument}` |"


def commands(name: str, command: Any) -> Iterator[tuple[str, Any]]:
    """Yield every subcommand with its full name."""
    for word, inner in getattr(command, "commands", {}).items():
        if hasattr(inner, "commands"):
            yield from commands(f"{name} {word}", inner)
        else:
            yield f"{name} {word}", inner


def common_rows(all_commands: Iterable[Any]) -> list[Row]:
    """Return the rows of the options that many commands share. Each service's `--address` stays with its group."""
    uses = Counter(cells for command in all_commands for cells in parameter_rows(command))
    frequent = (cells for cells, count in uses.items() if count >= MIN_COMMON_USES)
    return [cells for cells in frequent if cells[0].startswith("`--") and not cells[0].startswith("`--address")]


def group(name: str) -> str:
    """Return the group of a command, such as `forebay store` or `kubectl forebay`."""
    return " ".join(name.split()[:2])


def group_rows(described: dict[str, Any], common: list[Row]) -> dict[str, list[Row]]:
    """Return the rows of the further options that several commands of a group share, by group."""
    uses = Counter((group(name), cells) for name, command in described.items() for cells in parameter_rows(command))
    found: dict[str, list[Row]] = {}
    for (name, cells), count in uses.items():
        if count >= MIN_GROUP_USES and cells[0].startswith("`--") and cells not in common:
            found.setdefault(name, []).append(cells)
    return found


def section(name: str, command: Any, common: list[Row]) -> str:
    """Return the section of one command."""
    rows = parameter_rows(command)
    parts = [f"## {name}\n", f"{paragraphs(command.help)}\n", f"{command.epilog}\n"]
    if own := [cells for cells in rows if cells not in common]:
        parts.append(parameter_list(own))
    if shared := [f"`{option_name(cells)}`" for cells in rows if cells in common]:
        parts.append(f"[Common options](#common-options): {', '.join(shared)}.\n")
    return "\n".join(parts)


def option_name(cells: Row) -> str:
    """Return the long name of the option in a row."""
    return cells[0].split()[0].strip("`,")


def parameter_rows(command: Any) -> list[Row]:
    """Return the rows of a command's visible parameters."""
    return [row(parameter) for parameter in command.params if parameter.name != "help" and not parameter.hidden]


def parameter_list(rows: list[Row]) -> str:
    """Return rows as a Markdown list."""
    return "".join(f"- {name}: {text} {default_text}".rstrip() + "\n" for name, text, default_text in rows)


def paragraphs(text: str) -> str:
    """Put each paragraph on one line."""
    return "\n\n".join(" ".join(paragraph.split()) for paragraph in text.split("\n\n"))


def row(parameter: Any) -> Row:
    """Return a parameter's name, description and default."""
    return spelling(parameter), meaning(parameter), default(parameter)


def spelling(parameter: Any) -> str:
    """Return a parameter's command-line form."""
    if parameter.param_type_name == "argument":
        return " or ".join(f"`{form}`" for form in parameter.metavar.split("|"))
    value = f" {parameter.metavar}" if parameter.metavar else ""
    return ", ".join(f"`{option}{value}`" for option in parameter.opts)


def meaning(parameter: Any) -> str:
    """Return a parameter's help text and environment variable."""
    variable = f" Also: environment variable `{parameter.envvar}`." if parameter.envvar else ""
    return parameter.help + variable


def default(parameter: Any) -> str:
    """Return the sentence about a parameter's default value, if it has one."""
    if parameter.required:
        return "Required."
    given = parameter.default
    if given in (None, "", False):
        return ""
    values = given if isinstance(given, list) else [f"{given:g}" if isinstance(given, float) else given]
    return f"Default: {', '.join(f'`{each}`' for each in values)}." if values else ""


if __name__ == "__main__":
    main(PAGE, page, Path(__file__), __doc__)
