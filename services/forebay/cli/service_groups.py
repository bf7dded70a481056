"""The groups of client commands, which both `forebay` and `kubectl forebay` offer."""

from typing import NamedTuple

import typer

from forebay.cli.announcer import commands as announcer
from forebay.cli.conduit import commands as conduit
from forebay.cli.detached import commands as detached
from forebay.cli.losses import commands as losses
from forebay.cli.outfeed import commands as outfeed
from forebay.cli.router import commands as router
from forebay.cli.shovel import commands as shovel
from forebay.cli.store import commands as store


class ServiceGroup(NamedTuple):
    """Commands that call a service. The plugin offers each one that has the parameters `address` and `tls`."""

    commands: typer.Typer
    kinds: tuple[str, ...]
    """The kinds that they can call; empty for all. A name without a kind is looked up in the first one first."""
    example: str
    """The service in the plugin's examples."""
    local_parameters: tuple[str, ...] = ()
    """Parameters for running without a service, which the plugin omits."""


SERVICE_GROUPS = {
    "store": ServiceGroup(store.group, ("Store",), "main"),
    "outfeed": ServiceGroup(outfeed.group, ("Outfeed",), "hub"),
    "announcer": ServiceGroup(announcer.group, ("Announcer",), "main"),
    "router": ServiceGroup(router.group, ("Router",), "chat"),
    "conduit": ServiceGroup(conduit.group, ("ConduitNode",), "press", ("join", "listen", "key", "wait")),
    "shovel": ServiceGroup(shovel.group, ("Shovel",), "uplink"),
    "detached": ServiceGroup(detached.group, ("Outfeed", "Store"), "store/main"),
    "losses": ServiceGroup(losses.group, ("Store", "Outfeed"), "main"),
}
