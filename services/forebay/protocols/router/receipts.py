"""Builds and reads receipts. A receipt tells a sender whether its messages were delivered or have failed."""

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.events import Failure
from forebay.protocols.router.skal import CONTROL_TTL, DROP_NAMES, OUTCOME_UNKNOWN


def receipt_for(parcel: pb.Parcel, outcome: pb.Outcome, failure: Failure | None = None) -> pb.Receipt:
    """Return a receipt for all messages of a batch."""
    receipt = pb.Receipt(
        sender=parcel.sender,
        recipient=parcel.recipient,
        incarnation=parcel.incarnation,
        first=parcel.first,
        count=parcel.count,
        outcome=outcome,
        flags=parcel.flags,
        ttl=CONTROL_TTL,
    )
    if failure:
        receipt.notice, receipt.extra, receipt.handler_error, receipt.conclusive = failure
    return receipt


def failure_of(receipt: pb.Receipt) -> Failure:
    """Return the `Failure` that a negative acknowledgement (receipt) reports.

    If the receipt names no reason, and this release does not recognize its outcome code, the reason is
    `OUTCOME_UNKNOWN`.
    """
    notice = receipt.notice or DROP_NAMES.get(receipt.outcome, OUTCOME_UNKNOWN)
    return Failure(notice, receipt.extra, receipt.handler_error, receipt.conclusive)
