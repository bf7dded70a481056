"""A publisher's name: who owns it, and whether a duplicate under it is the publisher's own message. No I/O."""

from secrets import token_hex

from forebay.pb.store.v1 import store_pb2 as pb

CONFLICTS = frozenset({"PUBLISHER_IN_USE", "PUBLISHER_REPLACED"})


class PublisherName:
    """A name that the application has chosen, or a random one."""

    def __init__(self, name: str, *, exclusive: bool) -> None:
        self.text = name or token_hex(8)
        self._owner = token_hex(16) if name and exclusive else ""
        self.must_acquire = bool(self._owner)
        self._is_resumed = False

    def request(self, *, forwarding: bool) -> bytes:
        """Return the first request of a call."""
        request = pb.PublishRequest(publisher=self.text, owner=self._owner, acquire=self.must_acquire)
        request.isolate_faults = True
        request.forwarding = forwarding
        return request.SerializeToString()

    def outlasts(self, reason: str) -> bool:
        """Return whether a call has failed because of a conflict over the name that is to be waited out."""
        return reason in CONFLICTS and (self.must_acquire or not self._owner)

    def note_resumed(self) -> None:
        """Note that the numbers continue after the last one in the store, so that every message is new."""
        self._is_resumed = True

    def judge(self, confirm: pb.Confirm, *, was_resent: bool) -> pb.Confirm:
        """Return a confirm, or a refusal if it reports duplicates that may be another publisher's messages."""
        if confirm.outcome != pb.OUTCOME_DUPLICATE or not self._is_resumed or was_resent:
            return confirm
        problem = f"the store already has this number from a publisher named {self.text!r}"
        remedy = "give each publisher its own name, or call `resume_publisher` again"
        reason = f"{problem}: {remedy}"
        return pb.Confirm(first=confirm.first, count=confirm.count, outcome=pb.OUTCOME_REFUSED, reason=reason)
