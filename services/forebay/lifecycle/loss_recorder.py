"""Turns the damage that a service finds into entries of its record of losses."""

from collections.abc import Callable, Sequence
from functools import partial

from forebay.lifecycle.losses import DAMAGE, MESSAGES_LOST, Loss
from forebay.lifecycle.manager import LifecycleManager
from forebay.lifecycle.set_aside import SetAside
from forebay.msgstore.damage_log import DamageLog, Findings
from forebay.runtime.tasks import finished

Subject = Callable[[str], tuple[str, str]]
"""Returns the name and the kind of a loss, given the owner of the damage."""


class LossRecorder:
    """Records damage that no other replica can repair."""

    def __init__(self, damage: DamageLog, lifecycle: LifecycleManager, subject: Subject) -> None:
        self._damage = damage
        self._lifecycle = lifecycle
        self.subject = subject

    async def run(self) -> None:
        """Record all damage as it is found, until cancelled. For a service without other replicas."""
        if lost := self._lifecycle.set_aside:
            await finished(self.give_up(lost))
        while True:
            await self._damage.wait()
            await finished(self.record())

    async def record(self) -> None:
        """Record the damage that is pending."""
        findings = self._damage.take()
        await self.save(findings, to_losses(findings, self.subject), ())

    async def give_up(self, lost: Sequence[SetAside]) -> None:
        """Record the loss of all messages that were set aside."""
        await self._lifecycle.record_losses([each.loss() for each in lost])

    async def save(self, findings: Findings, losses: Sequence[Loss], set_aside: Sequence[SetAside]) -> None:
        """Settle findings, given the losses among them and all messages that are set aside now."""
        settle_later = partial(self._damage.settle, findings, durable=True)
        durable = await self._lifecycle.record_losses(losses, settle_later, set_aside)
        self._damage.settle(findings, durable=durable)


def to_losses(findings: Findings, subject: Subject) -> list[Loss]:
    """Return the losses that findings amount to. Those that only met a known loss again have no counts."""
    return [
        Loss(MESSAGES_LOST, *subject(owner), *found) if owner else Loss(DAMAGE, "", "", *found)
        for owner, found in findings.by_owner.items()
        if any(found)
    ]
