"""Errors raised by a conduit node.

ConduitError
├── SettingError             a setting is invalid
├── InvalidUriError          a URI or pattern is invalid
├── NotAgreedError           an operation needs an extension that was not negotiated
├── SampleTooLargeError      a sample exceeds a size limit
├── WindowFullError          the transmit window is full and the write cannot wait
├── SamplesLostError         accepted samples were not acknowledged
├── TooManyQueriesError      the limit on open queries is reached
├── UnknownPublisherError    the publisher does not exist
├── UnknownDeclarationError  the resource, subscriber or selection does not exist
└── UnknownPeerError         there is no session with the peer
"""

from forebay.common.plurals import Count


class ConduitError(Exception):
    """Base class of all errors of a conduit node. They can be pickled."""

    def __reduce__(self) -> tuple[object, ...]:
        # The default calls the constructor with the message, which most subclasses do not take.
        return type(self).__new__, (type(self), *self.args), vars(self)


class SettingError(ConduitError, ValueError):
    """A setting is invalid. The message names the setting, its value and the valid values."""


class InvalidUriError(ConduitError, ValueError):
    """A URI or pattern is invalid. The message names the rule that it breaks."""

    def __init__(self, uri: str, problem: str) -> None:
        super().__init__(f"invalid URI {uri!r}: {problem}")
        self.uri = uri
        self.problem = problem


class NotAgreedError(ConduitError):
    """The operation needs an extension that the peer did not negotiate, so nothing was sent. zhe negotiates none."""

    def __init__(self, message: str, missing: str) -> None:
        super().__init__(f"cannot send {message}: the peer has not negotiated {missing}; use a peer that supports it")
        self.missing = missing


class SampleTooLargeError(ConduitError, ValueError):
    """A sample exceeds a size limit. The error message says which limit.

    No sample of the same write was accepted, unless the error arose while the write was waiting for space in the
    transmit window.
    """

    def __init__(self, size: int, limit: int, name: str) -> None:
        super().__init__(
            f"a sample of {size} bytes, including its header, exceeds {name} of {limit} bytes: raise "
            f"{name} or send smaller samples"
        )
        self.size = size
        self.limit = limit


class WindowFullError(ConduitError):
    """A conduit's transmit window is full. Only the first `accepted` samples of the write were accepted."""

    def __init__(self, conduit: int, accepted: int, refused: int) -> None:
        subject = Count(refused, "sample was", "samples were")
        super().__init__(
            f"the window of conduit {conduit} is full: {subject} refused; retry later or "
            "choose another congestion policy"
        )
        self.conduit = conduit
        self.accepted = accepted
        self.refused = refused


class SamplesLostError(ConduitError):
    """Reliable samples were accepted but never acknowledged. They may or may not have arrived."""

    def __init__(self, samples: int, reason: str) -> None:
        super().__init__(
            f"{Count(samples, 'sample')} may not have arrived ({reason}): publish them again if they are needed"
        )
        self.samples = samples
        self.reason = reason


class TooManyQueriesError(ConduitError):
    """The limit on open queries is reached. Wait for some to finish, or use shorter deadlines."""

    def __init__(self, limit: int) -> None:
        super().__init__(
            f"{limit} queries are already open: wait for some to finish, shorten their deadline, or raise "
            "limits.queries"
        )


class UnknownPublisherError(ConduitError, LookupError):
    """The publisher was never declared or has been removed."""


class UnknownDeclarationError(ConduitError, LookupError):
    """The resource, subscriber, selection or query handler was never declared or has been removed."""


class UnknownPeerError(ConduitError, LookupError):
    """There is no session with the specified peer, or the specified conduit does not exist."""
