"""Finds the policy for a name, with one pass over the name for many patterns."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import re2

from forebay.api.queue_settings import POLICY_SETTINGS, Settings, from_fields, to_definition
from forebay.api.v1alpha1 import PolicyTarget, StorePolicy, StorePolicySpec
from forebay.runtime.errors import FieldError

SET_BYTES = 1 << 20
"""Memory for the patterns that are matched together."""
PATTERN_BYTES = 128 << 10


@dataclass(frozen=True)
class Policy:
    """A valid StorePolicy."""

    name: str
    spec: StorePolicySpec
    settings: Settings
    """Those for queues."""

    @classmethod
    def of(cls, resource: StorePolicy) -> "Policy":
        """Convert a resource. Raises `FieldError`."""
        spec = resource.spec
        for field, pattern in (("pattern", spec.pattern), ("exclude", spec.exclude)):
            if pattern and not _compile([pattern], PATTERN_BYTES):
                raise FieldError(f"spec.{field}", f"{pattern!r:.60} is too complex: use fewer or smaller repetitions")
        settings = from_fields(spec, POLICY_SETTINGS)
        if spec.dead_letter_key is not None:
            settings["dead_letter_key"] = spec.dead_letter_key
        return cls(resource.policy_name, spec, settings)

    @property
    def definition(self) -> dict[str, object]:
        """Its settings under RabbitMQ's keys."""
        alternate = self.spec.alternate_exchange
        return to_definition(self.settings) | ({} if alternate is None else {"alternate-exchange": alternate})

    @property
    def source(self) -> str:
        """Its name as the source of a setting."""
        return f"operator policy {self.name}" if self.spec.operator else f"policy {self.name}"


class PolicyMatcher:
    """The policies of one virtual host."""

    def __init__(self, policies: Sequence[Policy]) -> None:
        self._policies = sorted(policies, key=lambda each: (-each.spec.priority, each.name))
        patterns = [each.spec.pattern for each in self._policies]
        self._exclusions: dict[int, int] = {}
        """The position of a policy's `exclude` among the patterns, by that of its `pattern`."""
        for position, policy in enumerate(self._policies):
            if policy.spec.exclude:
                self._exclusions[position] = len(patterns)
                patterns.append(policy.spec.exclude)
        self._sets = list(_compile_in_parts(patterns, 0))

    def find(self, name: str, kind: PolicyTarget) -> list[Policy]:
        """Return the ordinary policy of an object and then its operator policy, as far as it has them."""
        text = name.encode(errors="replace")
        matched = {first + at for first, patterns in self._sets for at in patterns.Match(text) or ()}
        found: dict[bool, Policy] = {}
        for position in sorted(matched):
            if position < len(self._policies) and self._exclusions.get(position) not in matched:
                policy = self._policies[position]
                if policy.spec.operator not in found and policy.spec.apply_to.includes(kind):
                    found[policy.spec.operator] = policy
        return [found[operator] for operator in sorted(found)]


def _compile_in_parts(patterns: Sequence[str], first: int) -> Iterator[tuple[int, re2.Set]]:
    """Yield sets that fit in `SET_BYTES`, each with the position of its first pattern."""
    if compiled := _compile(patterns, SET_BYTES):
        yield first, compiled
    else:
        half = len(patterns) // 2
        yield from _compile_in_parts(patterns[:half], first)
        yield from _compile_in_parts(patterns[half:], first + half)


def _compile(patterns: Sequence[str], max_bytes: int) -> re2.Set | None:
    options = re2.Options()
    options.log_errors = False
    options.max_mem = max_bytes
    compiled = re2.Set.SearchSet(options)
    try:
        for pattern in patterns:
            compiled.Add(pattern.encode())
        compiled.Compile()
    except re2.error:
        return None
    return compiled
