"""Writes, reads and compares the records of a release's behavior."""

import json
from collections.abc import Callable
from functools import partial
from pathlib import Path

from compat.behavior.columns import proposed_columns
from compat.behavior.defaults import default_values
from compat.behavior.exceptions import documented_exceptions, raised_exceptions
from compat.behavior.idle_streams import idle_responses
from compat.behavior.upgrade_rights import upgrade_rights
from compat.fixtures import RELEASES
from compat.surface import RESOURCE_MODELS, UNDOCUMENTED, package_of

Record = dict[str, str]


def observers(checkout: Path) -> dict[str, Callable[[], Record]]:
    """Return the function that observes each kind of behavior of the installed code, and of a checkout's chart."""
    chart = checkout / "charts" / "forebay"
    return {
        "documented-exceptions": documented_exceptions,
        "raised-exceptions": raised_exceptions,
        "defaults": partial(default_values, chart),
        "columns": proposed_columns,
        "idle-streams": idle_responses,
        "upgrade-rights": partial(upgrade_rights, chart),
    }


def record_behavior(checkout: Path, target: Path) -> None:
    (target / "behavior").mkdir()
    for kind, observe in observers(checkout).items():
        record = documented_entries(observe())
        (target / "behavior" / f"{kind}.json").write_text(json.dumps(record, indent=0, sort_keys=True) + "\n")


def documented_entries(record: Record) -> Record:
    """Return a record without the entries of undocumented packages."""
    # The defaults of the resource models are those of the resources' fields, which the manual documents.
    omitted = set(UNDOCUMENTED) - {RESOURCE_MODELS}
    return {name: value for name, value in record.items() if package_of(name) not in omitted}


def recorded(release: str, kind: str) -> Record:
    return json.loads((RELEASES[release] / "behavior" / f"{kind}.json").read_text())


def breaks(kind: str, released: Record, current: Record) -> dict[str, tuple[str | None, str | None]]:
    """Return the released and the current value of each entry whose change can break a program of the release."""
    # A right may be dropped, but not added. Everything else may be added, but not dropped or changed.
    names = current if kind == "upgrade-rights" else released
    return {name: (released.get(name), current.get(name)) for name in names if released.get(name) != current.get(name)}
