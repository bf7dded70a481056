"""The values of `forebay store consume --then`, in a module that is cheap to import."""

from enum import StrEnum


class SettleAction(StrEnum):
    """The way to settle a printed message."""

    ACK = "ack"
    REJECT = "reject"
    REQUEUE = "requeue"
