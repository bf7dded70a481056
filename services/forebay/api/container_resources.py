"""Merges the requests and limits of `spec.pod.resources` with those of the chart."""

from typing import Any

from forebay.api.v1alpha1.workload import ContainerResources

UNITS: dict[str, float] = {"m": 0.001} | {
    unit: factor
    for power, prefix in enumerate("kMGTPE")
    for unit, factor in ((prefix, 1000 ** (power + 1)), (f"{prefix.upper()}i", 1024 ** (power + 1)))
}


def parse_quantity(quantity: str) -> float:
    """Convert a Kubernetes quantity, such as `20Gi` or `250m`, to a number."""
    number = quantity.rstrip("mkKMGTPEi")
    return float(number) * UNITS.get(quantity[len(number) :], 1)


def with_overrides(defaults: dict[str, Any], own: ContainerResources | None) -> dict[str, Any]:
    """Return a container's requests and limits: the defaults, overridden by the values in `own`.

    If a request would then exceed its limit, both are set to the value from `own`.
    """
    if own is None:
        return defaults
    merged = {part: dict(defaults.get(part) or {}) for part in ("requests", "limits")}
    requests, limits = merged.values()
    for part, amounts in own.given().items():
        for name, text in amounts.items():
            amount = merged[part][name] = text.replace("KB", "k").removesuffix("B")
            if parse_quantity(str(requests.get(name, 0))) > parse_quantity(str(limits.get(name, "inf"))):
                requests[name] = limits[name] = amount
    return defaults | {part: amounts for part, amounts in merged.items() if amounts}
