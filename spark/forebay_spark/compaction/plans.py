"""Serialize compaction plans as JSON, because data source options must be strings."""

import json
from dataclasses import asdict

from forebay.spill import Kind
from forebay.spill.compaction import Input, Plan


def serialize_plan(plan: Plan) -> str:
    """Return a plan as JSON."""
    inputs = [part._asdict() | {"first": part.first.decode(), "last": part.last.decode()} for part in plan.inputs]
    return json.dumps(asdict(plan) | {"inputs": inputs})


def parse_plan(text: str) -> Plan:
    """Parse the output of `serialize_plan`."""
    fields = json.loads(text)
    return Plan(**fields | {"inputs": tuple(map(_input, fields["inputs"]))})


def _input(fields: dict[str, str]) -> Input:
    ends = {end: fields[end].encode() for end in ("first", "last")}
    return Input(**fields | ends | {"kind": Kind(fields["kind"])})  # type: ignore[arg-type]
