"""Records the disk damage that a service finds as data losses in the service's catalog file."""

from collections.abc import Callable, Sequence
from functools import partial

from forebay.lifecycle.losses import DAMAGE, MESSAGES_LOST, Loss
from forebay.lifecycle.manager import LifecycleManager
from forebay.lifecycle.set_aside import SetAside
from forebay.msgstore.damage_log import DamageLog, Findings
from forebay.runtime.tasks import finished

Subject = Callable[[str], tuple[str, str]]
"""A function that maps the ID of damaged data to the name and resource kind under which its loss is recorded."""


class LossRecorder:
    """Records on-disk damage that no other replica can repair as data loss in the service's catalog."""

    def __init__(self, damage: DamageLog, lifecycle: LifecycleManager, subject: Subject) -> None:
        self._damage = damage
        self._lifecycle = lifecycle
        self.subject = subject

    async def run(self) -> None:
        """Record each finding of disk damage as a data loss, until cancelled.

        This is for a service that has no other replica from which to repair the data.
        """
        if lost := self._lifecycle.set_aside:
            await finished(self.give_up(lost))
        while True:
            await self._damage.wait()
            await finished(self.record())

    async def record(self) -> None:
        """Record the disk damage found since the last call as data losses in the service's catalog file."""
        findings = self._damage.take()
        await self.save(findings, to_losses(findings, self.subject), ())

    async def give_up(self, lost: Sequence[SetAside]) -> None:
        """Record unreadable messages as lost for good, because no other replica has supplied a copy of them."""
        await self._lifecycle.record_losses([entry.loss() for entry in lost])

    async def save(self, findings: Findings, losses: Sequence[Loss], set_aside: Sequence[SetAside]) -> None:
        """Save data losses in the service's catalog file. The disk damage in `findings` is then marked as handled.

        `set_aside` lists the unreadable messages that still wait for a copy from another replica.
        """
        settle_later = partial(self._damage.settle, findings, durable=True)
        durable = await self._lifecycle.record_losses(losses, settle_later, set_aside)
        self._damage.settle(findings, durable=durable)


def to_losses(findings: Findings, subject: Subject) -> list[Loss]:
    """Convert the disk damage that a service has found into `Loss` records, one for each affected queue or peer.

    Damage that belongs to no queue or peer gets a record without a name. Damage that was already counted is left out.
    """
    return [
        Loss(MESSAGES_LOST, *subject(owner), *found) if owner else Loss(DAMAGE, "", "", *found)
        for owner, found in findings.by_owner.items()
        if any(found)
    ]
