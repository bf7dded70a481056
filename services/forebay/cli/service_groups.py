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
    """A group of `forebay` commands that call a service, such as `forebay store`.

    The kubectl plugin also offers each command of the group that has the parameters `address` and `tls`.
    """

    commands: typer.Typer
    kinds: tuple[str, ...]
    """The kinds of service that this group's commands can call, or an empty tuple for all kinds.

    If the user names a service without its kind, a service of the first kind is preferred. If there is none, the name
    must be unique among the other kinds.
    """
    example: str
    """The service name that the examples in the kubectl plugin's help use for these commands."""
    local_parameters: tuple[str, ...] = ()
    """Names of the command parameters that the kubectl plugin leaves out.

    They are mainly for running without a service, and the plugin always calls a service in the cluster.
    """


SERVICE_GROUPS = {
    "store": ServiceGroup(store.group, ("Store",), "main"),
    "outfeed": ServiceGroup(outfeed.group, ("Outfeed",), "hub"),
    "announcer": ServiceGroup(announcer.group, ("Announcer",), "main"),
    "router": ServiceGroup(router.group, ("Router",), "chat"),
    "conduit": ServiceGroup(conduit.group, ("ConduitNode",), "press", ("join", "listen", "key")),
    "shovel": ServiceGroup(shovel.group, ("Shovel",), "uplink"),
    "detached": ServiceGroup(detached.group, ("Outfeed", "Store"), "store/main"),
    "losses": ServiceGroup(losses.group, ("Store", "Outfeed"), "main"),
}
