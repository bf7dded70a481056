"""The output of `forebay apply`."""

import sys
from collections.abc import Sequence
from typing import NamedTuple

from forebay.cli.options import Output
from forebay.cli.output import print_json, print_table
from forebay.cli.plainmessage import plain
from forebay.pb.config.v1 import config_pb2 as pb
from forebay.runtime.changes import Identity

_EFFECTS = {
    pb.ACTION_ADOPT: "{:,} detached messages are served again",
    pb.ACTION_DETACH: "{:,} messages are retained",
    pb.ACTION_REMOVE: "{:,} messages are dropped: the queue is not durable",
}


class Answer(NamedTuple):
    """What one service answered, or would answer."""

    address: str
    response: pb.ApplyResponse
    changes: Sequence[pb.Change] = ()


def print_answers(answers: Sequence[Answer], output: Output, *, dry_run: bool) -> None:
    """Print what happens to each resource, and warn of detached data on standard error."""
    if output is Output.JSON:
        print_json(
            [
                {"address": address, **plain(response), "dry_run": dry_run, "changes": [*map(plain, changes)]}
                for address, response, changes in answers
            ]
        )
    else:
        title = "dry run: nothing was changed" if dry_run else f"revision {answers[0].response.revision}"
        print_table(
            title, ("kind", "name", "valid" if dry_run else "applied", "action", "remarks"), result_rows(answers)
        )
    for address, _, changes in answers:
        if not dry_run and (names := [change.name for change in changes if change.action == pb.ACTION_DETACH]):
            print(
                f"Warning: not in the files, so no longer served: {', '.join(names)}. Apply them again to undo this, "
                f"or see `forebay detached list --address {address}`. Use --merge to apply only some resources.",
                file=sys.stderr,
            )


def identity_of(message: pb.ResourceResult | pb.Change) -> Identity:
    """Return the kind, namespace and name."""
    return message.kind, message.namespace, message.name


def result_rows(answers: Sequence[Answer]) -> list[tuple[str, ...]]:
    """Return one row for each resource. It counts as applied if every service applied it."""
    results = [result for answer in answers for result in answer.response.results]
    changes = {identity_of(change): change for answer in answers for change in answer.changes}
    refused = {identity_of(result) for result in results if not result.applied}
    remarks: dict[Identity, list[str]] = {identity: [] for identity in (*map(identity_of, results), *changes)}
    for result in results:
        remarks[identity_of(result)] += [f"{each.field}: {each.description}" for each in result.violations]
        remarks[identity_of(result)] += result.warnings
    for identity, change in changes.items():
        if change.messages and change.action in _EFFECTS:
            remarks[identity].append(_EFFECTS[change.action].format(change.messages))
    return [
        (
            identity[0],
            identity[2],
            "no" if identity in refused else "yes",
            plain(changes[identity])["action"] if identity in changes else "",
            "\n".join(dict.fromkeys(lines)),
        )
        for identity, lines in remarks.items()
    ]
