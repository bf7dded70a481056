"""The settings of one upstream tracker, taken from its Forwarder resource."""

from dataclasses import dataclass

from forebay.announcer.forwarding.failure_policy import NO_OVERRIDES, PolicyOverrides


@dataclass(frozen=True, slots=True)
class ForwarderSpec:
    """Identifies an upstream tracker. Specs that differ in any field count as different trackers.

    The field names, including those of `PolicyOverrides`, are part of a persisted digest and must not change.
    """

    name: str
    """The name of this upstream tracker, which is unique among the announcer's forwarders."""
    url: str
    """Announce URL (http, https or udp), including any path and query."""
    host: str = ""
    """Overrides the Host header. The connection still goes to the URL's host."""
    ip: str = ""
    """The IP address that the upstream tracker is asked to give to other peers.

    If it is empty, the tracker uses the source address of the request.
    """
    timeout: float = 30
    """Seconds allowed for a whole request, including the response."""
    own: PolicyOverrides = NO_OVERRIDES
    """This tracker's own retry and suspension settings, which override those of the announcer."""
