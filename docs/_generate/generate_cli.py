"""Generate docs/reference/cli.md from the commands themselves.

Usage: generate_cli.py [--check]

With --check nothing is written: the exit status is 1 when the page is not current.
"""

from collections import Counter
from collections.abc import Iterator
from enum import EnumType
from inspect import unwrap
from pathlib import Path
from typing import Any, NamedTuple

from generated_page import main
from typer.main import get_command

from forebay.api.rules import join_names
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

Many commands share the options below. A command's section names those that it accepts, except for the ones that its
whole group accepts.
"""
MIN_COMMON_USES = 5
"""An option is described under "Common options" if this many commands, not all of one group, have it alike."""
MIN_GROUP_USES = 3
"""The same threshold for the commands of one group, such as `forebay store`."""
MOUNTED = """\
## Client commands in a cluster

These take the name of a service, followed by the arguments and options of the linked command. `--namespace`,
`--context`, `--kubeconfig`, `--client` and `--pod` replace `--address` and `--tls`; see
[The kubectl plugin](../operations/kubectl.md#call-a-service).

| Command | Subcommands | First argument |
|---|---|---|"""


class Group(NamedTuple):
    """What the commands of a group, such as `forebay store`, have in common."""

    leading: list[Row]
    """The options of the group itself, which precede the subcommand."""
    shared: list[Row]
    """The options that several of its commands have, other than the common ones."""
    universal: list[Row]
    """The shared and common options that all of its commands have."""
    notes: list[str]
    """The paragraphs that the help of all its commands has."""


def page() -> str:
    """Return the page."""
    root = get_command(app)
    local = dict(commands("forebay", root))
    in_cluster = dict(commands("kubectl forebay", get_command(plugin)))
    originals = {unwrap(command.callback): name for name, command in local.items()}
    common = common_rows(local)
    described = dict(local)
    mounted = {}
    for name, command in in_cluster.items():
        if original := originals.get(unwrap(command.callback)):
            mounted[name] = original, command.params[0].metavar
        else:
            described[name] = command
    groups = find_groups(root, described, common)
    shared = [parameter_list(common), *(group_section(name, each) for name, each in groups.items())]
    sections = command_sections(described, groups, common)
    return "\n".join([INTRODUCTION, COMMON, *shared, *sections, MOUNTED, *mounted_rows(mounted), ""])


def mounted_rows(mounted: dict[str, tuple[str, str]]) -> Iterator[str]:
    """Yield a table row for each group of the plugin's client commands, with links to the original commands."""
    links: dict[tuple[str, str], list[str]] = {}
    for name, (original, argument) in mounted.items():
        parent, _, word = name.rpartition(" ")
        links.setdefault((parent, argument), []).append(link(word, original))
    for (parent, argument), words in links.items():
        yield f"| `{parent}` | {', '.join(words)} | `{argument}` |"


def commands(name: str, command: Any) -> Iterator[tuple[str, Any]]:
    """Yield every subcommand with its full name."""
    for word, inner in getattr(command, "commands", {}).items():
        if hasattr(inner, "commands"):
            yield from commands(f"{name} {word}", inner)
        else:
            yield f"{name} {word}", inner


def common_rows(local: dict[str, Any]) -> list[Row]:
    """Return the rows of the options that many commands share. Each service's `--address` stays with its group."""
    users: dict[Row, list[str]] = {}
    for name, command in local.items():
        for cells in parameter_rows(command):
            users.setdefault(cells, []).append(group_name(name))
    frequent = (cells for cells, groups in users.items() if len(groups) >= MIN_COMMON_USES and len(set(groups)) > 1)
    return [cells for cells in frequent if cells[0].startswith("`--") and not cells[0].startswith("`--address")]


def group_name(name: str) -> str:
    """Return the group of a command, such as `forebay store` or `kubectl forebay`."""
    return " ".join(name.split()[:2])


def find_groups(root: Any, described: dict[str, Any], common: list[Row]) -> dict[str, Group]:
    """Return the groups whose commands share options of their own, by name."""
    members: dict[str, list[Any]] = {}
    for name, command in described.items():
        members.setdefault(group_name(name), []).append(command)
    groups = {}
    for name, own in members.items():
        uses = Counter(cells for command in own for cells in parameter_rows(command) if cells[0].startswith("`--"))
        if shared := [cells for cells, count in uses.items() if count >= MIN_GROUP_USES and cells not in common]:
            parent = root.commands.get(name.removeprefix("forebay "))
            universal = [cells for cells, count in uses.items() if count == len(own)]
            notes = [text for text in paragraphs(own[0]) if all(text in paragraphs(each) for each in own)]
            groups[name] = Group(parameter_rows(parent) if parent else [], shared, universal, notes)
    return groups


def group_section(name: str, group: Group) -> str:
    """Return the section of a group's options."""
    parts = [f"### Options of `{name}`\n", *group.notes, parameter_list(group.shared)]
    if names := [option_name(cells) for cells in group.universal]:
        parts.append(f"All of these commands accept {join_names(names, 'and')}.\n")
    if group.leading:
        parts += ["Put these options before the subcommand:\n", parameter_list(group.leading)]
    return "\n".join(parts)


def command_sections(described: dict[str, Any], groups: dict[str, Group], common: list[Row]) -> Iterator[str]:
    """Yield the section of each command. That of a command's second name only links to the first."""
    first_names: dict[Any, str] = {}
    for name, command in described.items():
        first = first_names.setdefault(unwrap(command.callback), name)
        if first != name and command.help == described[first].help:
            yield f"## {name}\n\nThe same as {link(first, first)}.\n"
        else:
            yield section(name, command, groups.get(group_name(name), Group([], [], [], [])), common)


def section(name: str, command: Any, group: Group, common: list[Row]) -> str:
    """Return the section of one command."""
    rows = [cells for cells in parameter_rows(command) if cells not in group.universal]
    headings = dict.fromkeys(common, "common options") | dict.fromkeys(group.shared, f"options of {group_name(name)}")
    parts = [f"## {name}\n", *(text for text in paragraphs(command) if text not in group.notes)]
    if command.epilog != f"Example: `{name}`":
        parts.append(f"{command.epilog}\n")
    if own := [cells for cells in rows if cells not in headings]:
        parts.append(parameter_list(own))
    if shared := [link(option_name(cells), headings[cells]) for cells in rows if cells in headings]:
        parts.append(f"Common options: {', '.join(shared)}.\n")
    return "\n".join(parts)


def link(code: str, heading: str) -> str:
    """Return a link to a section of the page."""
    return f"[`{code}`](#{heading.replace(' ', '-')})"


def option_name(cells: Row) -> str:
    """Return the long name of the option in a row."""
    return cells[0].split()[0].strip("`,")


def parameter_rows(command: Any) -> list[Row]:
    """Return the rows of a command's visible parameters."""
    return [row(parameter) for parameter in command.params if parameter.name != "help" and not parameter.hidden]


def parameter_list(rows: list[Row]) -> str:
    """Return rows as a Markdown list."""
    return "".join(f"- {name}: {text} {default_text}".rstrip() + "\n" for name, text, default_text in rows)


def paragraphs(command: Any) -> list[str]:
    """Return the paragraphs of a command's help, each on one line."""
    return [" ".join(paragraph.split()) + "\n" for paragraph in command.help.split("\n\n")]


def row(parameter: Any) -> Row:
    """Return a parameter's name, description and default."""
    return spelling(parameter), meaning(parameter), default(parameter)


def spelling(parameter: Any) -> str:
    """Return a parameter's command-line form."""
    if parameter.param_type_name == "argument":
        return " or ".join(f"`{form}`" for form in parameter.metavar.split("|"))
    kind = parameter.type_descriptor.annotation
    choices = "|".join(each.value for each in kind) if isinstance(kind, EnumType) else ""
    placeholder = parameter.metavar or choices
    value = f" {placeholder}" if placeholder else ""
    return ", ".join(f"`{option}{value}`" for option in parameter.opts)


def meaning(parameter: Any) -> str:
    """Return a parameter's help text and environment variable."""
    variable = f" Environment: `{parameter.envvar}`." if parameter.envvar else ""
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
