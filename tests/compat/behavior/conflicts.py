"""The differences between two releases that no default can reconcile. The upgrade pages have a row for each.

Add an entry only if the released behavior gave a wrong result, or if another release depends on the opposite.
"""

from typing import NamedTuple


class Conflict(NamedTuple):
    release: str
    """The release whose programs need the option."""
    kind: str
    names: tuple[str, ...]
    """Patterns for the entries of the record."""
    option: str
    """What restores the behavior, as the upgrade pages spell it."""


DELIVERIES = (
    "StoreService/Consume",
    "RouterService/Subscribe",
    "RouterService/WatchAlarms",
    *(f"ConduitService/{name}" for name in ("Answer", "Attach", "Consume", "Subscribe")),
)
CONFLICTS = [
    # Programs of 0.6.0 depend on the opposite, and those of 0.5.0 fail with an error.
    Conflict("0.5.0", "idle-streams", DELIVERIES, "forebay-heartbeats: off"),
    Conflict(
        "0.5.0", "columns", ("protobuf logs: *", "protobuf spans: *", "protobuf sparkplug: *"), "--message-depth 4"
    ),
    # Programs of 0.5.0 got a wrong result without an error.
    Conflict("0.6.0", "idle-streams", ("*/Publish", "OutfeedService/Offer"), "an empty request"),
    Conflict("0.6.0", "raised-exceptions", ("Node with a missing *",), "wait_for_network=True"),
    Conflict("0.6.0", "raised-exceptions", ("Thread.reply *",), 'on_error="reject"'),
    # The operator of these releases could not reach the API server of minikube or MicroK8s.
    *(
        Conflict(release, "defaults", ("chart.networkPolicy.apiServerPorts",), "networkPolicy.apiServerPorts")
        for release in ("0.5.0", "0.6.0", "0.7.0", "0.8.0", "0.9.0")
    ),
]
