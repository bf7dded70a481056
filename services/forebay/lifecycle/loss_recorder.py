"""Turns the damage that a service finds into entries of its record of losses."""

from collections.abc import Callable
from functools import partial

from forebay.lifecycle.losses import DAMAGE, MESSAGES_LOST, Loss
from forebay.lifecycle.manager import LifecycleManager
from forebay.msgstore.damage_log import DamageLog, Findings
from forebay.runtime.tasks import finished

Subject = Callable[[str], tuple[str, str]]
"""Returns the name and the kind of a loss, given the owner of the damage."""


class LossRecorder:
    """Records damage that no other replica can repair."""

    def __init__(self, damage: DamageLog, lifecycle: LifecycleManager, subject: Subject) -> None:
        self._damage = damage
        self._lifecycle = lifecycle
        self._subject = subject

    async def run(self) -> None:
        """Record all damage as it is found, until cancelled."""
        while True:
            await self._damage.wait()
            await finished(self.record())

    async def record(self) -> None:
        """Record the damage that is pending."""
        findings = self._damage.take()
        settle_later = partial(self._damage.settle, findings, durable=True)
        durable = await self._lifecycle.record_losses(to_losses(findings, self._subject), settle_later)
        self._damage.settle(findings, durable=durable)


def to_losses(findings: Findings, subject: Subject) -> list[Loss]:
    """Return the losses that findings amount to. Those that only met a known loss again have no counts."""
    return [
        Loss(MESSAGES_LOST, *subject(owner), *found) if owner else Loss(DAMAGE, "", "", *found)
        for owner, found in findings.by_owner.items()
        if any(found)
    ]
