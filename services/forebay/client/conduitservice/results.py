"""The outcome of a published batch."""

from typing import NamedTuple


class PublishResult(NamedTuple):
    """The outcome of a batch, in samples. The accepted samples are always a prefix of the batch."""

    accepted: int
    """Samples that were sent, are queued for sending, or had no subscriber."""
    spilled: int = 0
    """Accepted samples that went to the Spill."""
    dropped: int = 0
    expired: int = 0
    """Samples whose deadline passed while the window was full."""
    refused: int = 0
    reason: str = ""
    """Reason for the refusal: `WINDOW_FULL`, `SAMPLE_TOO_LARGE` or `TOO_MANY_SAMPLES`."""
    problem: str = ""
    """Description of the refusal, with the remedy."""
    again: bool = False
    """Whether the batch was resent after a lost connection, so that its samples may have been published twice."""
