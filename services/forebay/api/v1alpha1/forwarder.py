"""The Forwarder resource: an upstream tracker that an Announcer forwards announces to."""

from datetime import timedelta
from ipaddress import ip_address
from typing import Annotated, ClassVar, Literal

from forebay.api.model import Model, default_of
from forebay.api.rules import Immutable, Transition
from forebay.api.v1alpha1.metadata import BLANKS, IPV4, IPV6, WORD, Reference, Resource
from forebay.api.values import Duration, Flag, Integer, IpText, Text

_HOST = rf"(\[[0-9A-Fa-f:.]+\]|[^{BLANKS}:@/?#\[\]]+)"
TrackerUrl = Annotated[
    str,
    Text(
        rf"^(https?://{_HOST}(:[0-9]{{1,5}})?|udp://{_HOST}:[0-9]{{1,5}})([/?][^{BLANKS}#]*)?$",
        "http://HOST:PORT/announce, https://HOST/announce or udp://HOST:PORT, with the tracker's path and query",
        max_length=2048,
        secret=True,
    ),
]
"""An announce URL. Errors never quote it, because it may contain a passkey."""
IpAddress = Annotated[
    str,
    IpText(
        f"^({IPV4}|{IPV6})$",
        "an IP address, e.g. 203.0.113.7 or 2001:db8::7",
        max_length=45,
        parse=ip_address,
    ),
]


class FailurePolicy(Model):
    """Per-tracker overrides of the Announcer's retry and suspension settings."""

    suspension: Annotated[timedelta, Duration("1s", "24h")] | None = None
    """Longest time between probes of the tracker while it is failing.

    Forwarding is also suspended for this long after an HTTP 429 response without a retry time. Defaults to the
    Announcer's setting.
    """
    attempts: Annotated[int, Integer(1, 20, "requests")] | None = None
    """Maximum number of attempts for a request that fails with a transient error.

    Defaults to the Announcer's setting.
    """
    retry_base: Annotated[timedelta, Duration("10ms", "1m")] | None = None
    """Base of the exponential backoff: retry n waits this long multiplied by 2^n.

    Defaults to the Announcer's setting.
    """
    fail_threshold: Annotated[int, Integer(0, 1000, "requests")] | None = None
    """Number of consecutive failed requests or probes that disable the forwarder. 0 means never.

    Defaults to the Announcer's setting.
    """


class ForwarderSpec(Model):
    """Desired state of a Forwarder."""

    transitions: ClassVar[tuple[Transition, ...]] = (
        Immutable("announcerRef", "its jobs are queued in that Announcer"),
    )

    announcer_ref: Reference
    """Announcer that forwards announces to this tracker."""
    url: TrackerUrl
    """Announce URL of the tracker (http, https or udp), including its path and query."""
    host_header: Annotated[str, Text(WORD, "a host name with an optional port", max_length=255)] | None = None
    """Value of the HTTP Host header. Defaults to the URL's host, which is always the host that is connected to."""
    external_ip: IpAddress | None = None
    """IP address that the tracker is asked to advertise to peers. If omitted, it uses the request's source address."""
    timeout: Annotated[timedelta, Duration("1s", "5m")] = timedelta(seconds=30)
    """Timeout of one request, up to the end of the response."""
    pause: Flag = False
    """Whether forwarding to this tracker is paused. Announces that wait for it are kept for up to 3 hours."""
    failure_policy: FailurePolicy = default_of(FailurePolicy)
    """Per-tracker overrides of the Announcer's retry and suspension settings."""


class Forwarder(Resource):
    """An upstream tracker that an Announcer forwards announces to."""

    parents: ClassVar[dict[str, str]] = {"announcerRef": "Announcer"}

    kind: Literal["Forwarder"] = "Forwarder"
    """Kind of the resource."""
    spec: ForwarderSpec
    """Desired state of the resource."""
