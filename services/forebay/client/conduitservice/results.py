"""Defines `PublishResult`, which says what a conduit node did with a published batch of samples."""

import asyncio
from typing import NamedTuple


class PublishResult(NamedTuple):
    """Counts how many samples of a published batch were accepted, dropped, expired or refused.

    The accepted samples are always the first ones in the batch.
    """

    accepted: int
    """Number of samples that the node accepted. They were sent, are queued for sending, or had no subscriber."""
    spilled: int = 0
    """Number of accepted samples that the node put in its Spill (Redis overflow storage), to send them later."""
    dropped: int = 0
    expired: int = 0
    """Number of samples that timed out while they waited for space in the publisher's send window."""
    refused: int = 0
    reason: str = ""
    """Reason for the refusal: `WINDOW_FULL`. Other refusals raise an error."""
    problem: str = ""
    """A text that says why the node refused samples, and what to do about it."""
    again: bool = False
    """Whether the batch was resent after a lost connection. In that case its samples may have been published twice."""


class InvalidBatchError(ValueError):
    """The node refused a batch, or its rest if a peer with a smaller size limit joined while it waited. Internal."""

    accepted = 0


def is_invalid(result: PublishResult) -> bool:
    """Return whether the node refused samples for a reason other than a full send window, such as their size."""
    return result.refused > 0 and result.reason != "WINDOW_FULL"


def resolve(outcome: asyncio.Future[PublishResult], result: PublishResult) -> None:
    """Complete the future of a `send` call, with a `ValueError` if its batch is invalid."""
    if is_invalid(result):
        error = InvalidBatchError(result.problem)
        error.accepted = result.accepted
        outcome.set_exception(error)
        outcome.exception()  # Marks it as retrieved. If nobody awaits the future, `drained` reports the samples.
    else:
        outcome.set_result(result)
