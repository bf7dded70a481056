"""Builds the ValidatingAdmissionPolicy that makes `kubectl apply` print warnings about risky settings."""

from typing import Any

from forebay.api.crds.cel import literal
from forebay.api.kinds import GROUP, RESOURCE_KINDS, VERSION
from forebay.api.warning_rules import DEFAULTS, EXPOSURES, IGNORE_WARNINGS, WarningRule


def admission_policy() -> dict[str, Any]:
    """Return the spec of the ValidatingAdmissionPolicy.

    The policy only warns. It never rejects a resource, even if one of its expressions cannot be evaluated.
    """
    rules = (*DEFAULTS, *EXPOSURES)
    resources = {
        "apiGroups": [GROUP],
        "apiVersions": [VERSION],
        "operations": ["CREATE", "UPDATE"],
        "resources": sorted({RESOURCE_KINDS[rule.kind].plural for rule in rules}),
    }
    variables = {
        # One policy serves several kinds, so the fields of a spec cannot be type-checked.
        "spec": "has(object.spec) ? dyn(object.spec) : dyn({})",
        "ignored": f"{_annotation(IGNORE_WARNINGS)}.split(',').map(field, field.trim())",
    }
    return {
        "failurePolicy": "Ignore",
        "matchConstraints": {"resourceRules": [resources]},
        "variables": [{"name": name, "expression": expression} for name, expression in variables.items()],
        "validations": list(map(_validation, rules)),
    }


def _annotation(name: str) -> str:
    annotations = "dyn(object.metadata).annotations"
    return f"(has({annotations}) && {literal(name)} in {annotations} ? string({annotations}[{literal(name)}]) : '')"


def _validation(rule: WarningRule) -> dict[str, str]:
    is_exempt = f"request.kind.kind != {literal(rule.kind)} || {literal(rule.violation.field)} in variables.ignored"
    text = literal(f": {rule.violation}")
    message = f"{literal(f'{rule.kind}/')} + string(object.metadata.name) + {text}"
    return {"expression": f"{is_exempt} || !({rule.condition.cel})", "messageExpression": message}
