"""Removes from a process's traffic what its role does not allow, and reports that to the senders."""

from collections import OrderedDict
from collections.abc import Iterable, Sequence

from forebay.api.access.methods import ATTACH_TO_RECEIVE, ATTACH_TO_SEND
from forebay.api.access.roles import RECEIVER, SENDER
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.flags import MULTICAST, NOTIFY_DROP, REPLY
from forebay.protocols.router.skal import DROP_DENIED
from forebay.router.switch import Switch

MAX_REPLIERS = 10_000
"""Streams of replies to remember. The replies of a forgotten one are retransmitted."""


class RoleFilter:
    """The limits of a process that may only send or only receive. Other processes have no filter. No I/O."""

    def __init__(self, switch: Switch, process: str, principals: Sequence[str], denied: frozenset[str]) -> None:
        """`denied` are the parts of `Attach` that the process may not use."""
        self.denied = denied
        self.may_send = ATTACH_TO_SEND not in denied
        self.may_receive = ATTACH_TO_RECEIVE not in denied
        self._switch = switch
        self._process = process
        self._caller = ", ".join(principals) or "a process without a certificate"
        self._replied: OrderedDict[int, int] = OrderedDict()
        """By the incarnation of their sender: the sequence number after the replies that the process was given."""

    def refuse(self, action: str, role: str) -> str:
        """Record a refusal, and return its explanation."""
        problem = f"{self._caller} may not {action}: add {role} to its rule in the Router's spec.access"
        self._switch.refusals.record("ROLE_DENIED", problem, self._process)
        return problem

    def admits_sent(self, parcel: pb.Parcel) -> bool:
        """Return whether the process may send a parcel. If not, drop it."""
        is_probe = not (parcel.count or parcel.messages or parcel.flags & MULTICAST)
        if self.may_send or is_probe or _is_reply(parcel):
            return True
        # A refusal is reported even to a sender that has not asked to learn of drops.
        parcel.flags |= NOTIFY_DROP
        self._switch.drop(parcel, pb.OUTCOME_NO_RECIPIENT, self.refuse("send messages", SENDER), DROP_DENIED)
        return False

    def withhold(self, freight: pb.Freight) -> None:
        """Drop the parcels of a response that the process may not receive, however long they have been queued."""
        if self.may_receive:
            return
        admitted = [parcel for parcel in freight.parcels if self._admits_received(parcel)]
        if len(admitted) < len(freight.parcels):
            freight.ClearField("parcels")
            freight.parcels.extend(admitted)

    def _admits_received(self, parcel: pb.Parcel) -> bool:
        if not parcel.messages:
            return True
        if _is_reply(parcel):
            self._note_reply(parcel)
            return True
        problem = self.refuse("receive messages", RECEIVER)
        if parcel.flags & MULTICAST:
            # Other members may have received it, so the sender gets no notice.
            self._switch.count(DROP_DENIED, parcel.count)
        else:
            self._switch.drop(parcel, pb.OUTCOME_NO_RECIPIENT, problem, DROP_DENIED)
        return False

    def _note_reply(self, parcel: pb.Parcel) -> None:
        previous = self._replied.pop(parcel.incarnation, 0)
        self._replied[parcel.incarnation] = max(previous, parcel.first + parcel.count)
        if len(self._replied) > MAX_REPLIERS:
            self._replied.popitem(last=False)

    def receipts(self, receipts: Iterable[pb.Receipt]) -> Iterable[pb.Receipt]:
        """Return the process's receipts, without those that acknowledge messages which it may yet be refused."""
        return receipts if self.may_receive else filter(self._admits_receipt, receipts)

    def _admits_receipt(self, receipt: pb.Receipt) -> bool:
        if not receipt.count or receipt.outcome not in (pb.OUTCOME_RECEIVED, pb.OUTCOME_HANDLED):
            return True
        return receipt.first + receipt.count <= self._replied.get(receipt.incarnation, 0)


def _is_reply(parcel: pb.Parcel) -> bool:
    """Return whether a parcel can only complete requests. Members handle a broadcast whatever its other flags are."""
    return parcel.flags & (REPLY | MULTICAST) == REPLY
