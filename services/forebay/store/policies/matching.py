"""Finds the policies whose patterns match a queue or exchange name.

Many patterns are matched together, in one pass over the name.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import re2

from forebay.api.queue_settings import POLICY_SETTINGS, Settings, from_fields, to_definition
from forebay.api.v1alpha1 import PolicyTarget, StorePolicy, StorePolicySpec
from forebay.common.errors import FieldError

SET_BYTES = 1 << 20
"""Maximum bytes of memory for one set of patterns that are matched together."""
PATTERN_BYTES = 128 << 10


@dataclass(frozen=True)
class Policy:
    """A valid StorePolicy."""

    name: str
    spec: StorePolicySpec
    settings: Settings
    """The settings that the policy applies to queues."""

    @classmethod
    def of(cls, resource: StorePolicy) -> Policy:
        """Build a policy from a StorePolicy resource. Raises `FieldError` if a pattern is too complex."""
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
        """The policy's settings under RabbitMQ's keys."""
        alternate = self.spec.alternate_exchange
        settings = self.settings
        if "max_length" in settings or "max_bytes" in settings:  # To RabbitMQ, a limit alone means `drop-head`.
            settings = {"overflow": "reject-publish"} | settings
        return to_definition(settings) | ({} if alternate is None else {"alternate-exchange": alternate})

    @property
    def source(self) -> str:
        """The text that shows users that a setting comes from this policy, such as "policy NAME"."""
        return f"operator policy {self.name}" if self.spec.operator else f"policy {self.name}"


class PolicyMatcher:
    """Finds which of one virtual host's policies apply to a queue or exchange."""

    def __init__(self, policies: Sequence[Policy]) -> None:
        self._policies = sorted(policies, key=lambda policy: (-policy.spec.priority, policy.name))
        patterns = [policy.spec.pattern for policy in self._policies]
        self._exclusions: dict[int, int] = {}
        """For each policy with an `exclude` pattern, that pattern's index in the list of all patterns.

        The key is the index of the policy's main `pattern`.
        """
        for position, policy in enumerate(self._policies):
            if policy.spec.exclude:
                self._exclusions[position] = len(patterns)
                patterns.append(policy.spec.exclude)
        self._sets = list(_compile_in_parts(patterns, 0))

    def find(self, name: str, kind: PolicyTarget) -> list[Policy]:
        """Return the policies that apply to a queue or exchange: its ordinary policy, then its operator policy.

        Either may be absent.
        """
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
    """Compile regular expressions into RE2 sets that each fit in `SET_BYTES` of memory.

    Yield each set with the index of its first pattern, counting from `first`.
    """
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
