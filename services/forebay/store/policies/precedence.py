"""Merges the settings of a queue, its policies and the Store's defaults, with RabbitMQ's precedence."""

from collections.abc import Sequence
from math import inf
from typing import Any, NamedTuple

from forebay.api.queue_settings import POLICY_SETTINGS, QueueSetting, Settings


class Source(NamedTuple):
    """The queue settings that come from one place, such as the queue itself, a policy or the defaults."""

    name: str
    settings: Settings


def resolve(
    own: Source, policies: Sequence[Source], defaults: Source, *, declared: bool, quorum: bool
) -> dict[str, Source]:
    """Decide, for each setting, whether the queue's own value, a policy's or the default applies.

    Return the winning source by attribute name. An operator policy must be the last of `policies`. `declared` says
    that `own` has a client's arguments, rather than the fields of a StoreQueue.
    """
    ranked = [own, *reversed(policies)]
    decided = {}
    for setting in POLICY_SETTINGS:
        if candidates := [source for source in ranked if setting.attribute in source.settings]:
            if setting.attribute == "overflow":
                if declared and quorum:  # RabbitMQ's one exception
                    candidates.sort(key=lambda source: source is own)
                # A resource's DropHead never overrides a refusal: Kubernetes or an import may have written it.
                candidates.sort(key=lambda source: _drops(source) and not (declared and not quorum and source is own))
            elif setting.attribute == "pause":
                candidates.sort(key=lambda source: not source.settings["pause"])
            decided[setting.attribute] = _strictest(setting, candidates) if setting.policy == "limit" else candidates[0]
        elif setting.attribute in defaults.settings:
            decided[setting.attribute] = defaults
    return decided


def is_unlimited(attribute: str, value: Any) -> bool:
    """Return whether this value of a limit setting means "no limit"."""
    return value is None or (attribute in ("delivery_limit", "ack_timeout_ms") and not value)


def _drops(source: Source) -> bool:
    return bool(source.settings["overflow"] == "drop-head")


def _strictest(setting: QueueSetting, candidates: Sequence[Source]) -> Source:
    def limit(source: Source) -> float:
        value = source.settings[setting.attribute]
        return inf if is_unlimited(setting.attribute, value) else float(value)

    return min(candidates, key=limit)
