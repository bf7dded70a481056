"""The values of `forebay store consume --then`, in a module that is cheap to import."""

from enum import StrEnum


class SettleAction(StrEnum):
    """What `forebay store consume` does with a message after printing it: acknowledge, reject or requeue it."""

    ACK = "ack"
    REJECT = "reject"
    REQUEUE = "requeue"
