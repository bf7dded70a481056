"""Manages the publisher name under which the Store deduplicates messages.

It also handles the conflicts that arise when two publishers use the same name. This module does no I/O.
"""

from secrets import token_hex

from forebay.pb.store.v1 import store_pb2 as pb

CONFLICTS = frozenset({"PUBLISHER_IN_USE", "PUBLISHER_REPLACED"})


class PublisherName:
    """The name under which the Store deduplicates a publisher's messages: chosen by the application, or random."""

    def __init__(self, name: str, *, exclusive: bool) -> None:
        self.text = name or token_hex(8)
        self._owner = token_hex(16) if name and exclusive else ""
        self.must_acquire = bool(self._owner)
        self._is_resumed = False

    def request(self, *, forwarding: bool) -> bytes:
        """Return the opening request of a Publish call, which identifies the publisher."""
        request = pb.PublishRequest(publisher=self.text, owner=self._owner, acquire=self.must_acquire)
        request.isolate_faults = True
        request.forwarding = forwarding
        return request.SerializeToString()

    def resend_request(self, numbers: range, *, forwarding: bool) -> bytes:
        """Return the start of a request that repeats the messages with these sequence numbers.

        Only an owner claims the name for that call. Any other publisher could collide with its own stream.
        """
        if self._owner:
            return self.request(forwarding=forwarding) + pb.PublishRequest(first=numbers.start).SerializeToString()
        origin = pb.Origin(publisher=self.text, numbers=numbers)
        return pb.PublishRequest(origin=origin, isolate_faults=True, forwarding=forwarding).SerializeToString()

    def outlasts(self, reason: str) -> bool:
        """Return whether an error's `reason` is a conflict over the publisher name that is worth retrying.

        An exclusive publisher retries only until it has acquired the name. After that, a conflict is permanent.
        """
        return reason in CONFLICTS and (self.must_acquire or not self._owner)

    def note_resumed(self) -> None:
        """Record that this publisher continues after the last sequence number that the Store has for its name.

        From then on, none of its new messages should be reported as a duplicate.
        """
        self._is_resumed = True

    def judge(self, confirm: pb.Confirm, *, was_resent: bool) -> pb.Confirm:
        """Return the Store's confirm, but change it to a refusal if it wrongly calls a new message a duplicate.

        This concerns a publisher from `resume_publisher`. If another publisher has the same name, it may already have
        used the message's sequence number.
        """
        if confirm.outcome != pb.OUTCOME_DUPLICATE or not self._is_resumed or was_resent:
            return confirm
        problem = f"the store already has this number from a publisher named {self.text!r}"
        remedy = "give each publisher its own name, or call `resume_publisher` again"
        reason = f"{problem}: {remedy}"
        return pb.Confirm(first=confirm.first, count=confirm.count, outcome=pb.OUTCOME_REFUSED, reason=reason)
