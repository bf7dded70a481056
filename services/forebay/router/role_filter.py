"""Enforces the access role of a client process that may only send or only receive.

Forbidden messages are dropped, and their senders are notified. The exception is a broadcast that the process may not
receive, because other members may have received it.
"""

from collections import OrderedDict
from collections.abc import Iterable, Sequence

from forebay.api.access.methods import ATTACH_TO_RECEIVE, ATTACH_TO_SEND
from forebay.api.access.roles import RECEIVER, SENDER
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.flags import MULTICAST, NOTIFY_DROP, REPLY
from forebay.protocols.router.skal import DROP_DENIED
from forebay.router.switch import Switch

MAX_REPLIERS = 10_000
"""Maximum number of reply streams that the router tracks for a send-only client.

The router tracks them so that the client can acknowledge replies. Beyond this limit, the least recently used stream is
forgotten. The client's acknowledgements for that stream are then discarded, so the replies are retransmitted.
"""


class RoleFilter:
    """Enforces the role of a process that may only send or only receive. Other processes have no filter."""

    def __init__(self, switch: Switch, process: str, principals: Sequence[str], denied: frozenset[str]) -> None:
        """Create a filter for one client process.

        `denied` contains the operations that its role forbids: `ATTACH_TO_SEND`, `ATTACH_TO_RECEIVE` or both.
        """
        self.denied = denied
        self.may_send = ATTACH_TO_SEND not in denied
        self.may_receive = ATTACH_TO_RECEIVE not in denied
        self._switch = switch
        self._process = process
        self._caller = ", ".join(principals) or "a process without a certificate"
        self._replied: OrderedDict[int, int] = OrderedDict()
        """For each stream of replies to this client, the sequence number that follows the last reply.

        A client that may only send can still receive replies. This record lets it acknowledge those replies and nothing
        else.
        """

    def refuse(self, action: str, role: str) -> str:
        """Record that the client may not perform `action`, and return an error text that names the missing `role`."""
        problem = f"{self._caller} may not {action}: add {role} to its rule in the Router's spec.access"
        self._switch.refusals.record("ROLE_DENIED", problem, self._process)
        return problem

    def admits_sent(self, parcel: pb.Parcel) -> bool:
        """Return whether the process's role allows it to send a batch of messages. If not, drop the batch."""
        is_probe = not (parcel.count or parcel.messages or parcel.flags & MULTICAST)
        if self.may_send or is_probe or _is_reply(parcel):
            return True
        # A refusal is reported even to a sender that has not asked to learn of drops.
        parcel.flags |= NOTIFY_DROP
        self._switch.drop(parcel, pb.OUTCOME_NO_RECIPIENT, self.refuse("send messages", SENDER), DROP_DENIED)
        return False

    def withhold(self, freight: pb.Freight) -> None:
        """Remove from an outgoing response the messages that the client process's role forbids it to receive.

        This also applies to messages that were queued before the role changed.
        """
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
        """Filter the client's acknowledgements (receipts), dropping those for messages it may not receive."""
        return receipts if self.may_receive else filter(self._admits_receipt, receipts)

    def _admits_receipt(self, receipt: pb.Receipt) -> bool:
        if not receipt.count or receipt.outcome not in (pb.OUTCOME_RECEIVED, pb.OUTCOME_HANDLED):
            return True
        return receipt.first + receipt.count <= self._replied.get(receipt.incarnation, 0)


def _is_reply(parcel: pb.Parcel) -> bool:
    """Return whether a batch contains only replies. A broadcast never counts as a reply, whatever its flags."""
    return parcel.flags & (REPLY | MULTICAST) == REPLY
