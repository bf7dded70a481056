"""Defines `PublishResult`, which says what a conduit node did with a published batch of samples."""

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
    """Reason for the refusal: `WINDOW_FULL`, `SAMPLE_TOO_LARGE` or `TOO_MANY_SAMPLES`."""
    problem: str = ""
    """A text that says why the node refused samples, and what to do about it."""
    again: bool = False
    """Whether the batch was resent after a lost connection. In that case its samples may have been published twice."""
