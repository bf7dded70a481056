"""The settings of one upstream tracker, taken from its Forwarder resource."""

from dataclasses import dataclass

from forebay.announcer.forwarding.failure_policy import NO_OVERRIDES, PolicyOverrides


@dataclass(frozen=True, slots=True)
class ForwarderSpec:
    """Identifies an upstream tracker. Specs that differ in any field count as different trackers.

    The field names, including those of `PolicyOverrides`, are part of a persisted digest and must not change.
    """

    name: str
    """Unique among an announcer's forwarders."""
    url: str
    """Announce URL (http, https or udp), including any path and query."""
    host: str = ""
    """Overrides the Host header. The connection still goes to the URL's host."""
    ip: str = ""
    """Address for the tracker to advertise to peers; if empty, it uses the source address."""
    timeout: float = 30
    """Seconds allowed for a whole request, including the response."""
    own: PolicyOverrides = NO_OVERRIDES
    """This tracker's own retry and suspension settings, which override those of the announcer."""
