"""Entry point of `kubectl forebay`."""

import os
from typing import Any

from typer.models import CommandInfo

from forebay.cli.backup import commands as backup
from forebay.cli.help_panels import in_panels
from forebay.cli.kubectl import commands, maintenance_commands
from forebay.cli.kubectl.mounting import client_commands, mount_command, mount_group
from forebay.cli.main import Application
from forebay.cli.migrate import commands as migrate
from forebay.cli.service_groups import SERVICE_GROUPS, ServiceGroup
from forebay.cli.top.command import top

HELP = """Inspect and administer Forebay on a Kubernetes cluster.

Start with `kubectl forebay status`. It, `clients`, `access`, `purges` and the commands that maintain resources need
only the API server, and `restore` runs a temporary pod. The other commands call a service through a port-forward, with
a certificate from the operator. They are those of `forebay`, with the name of the service first:
`kubectl forebay store queues main`.
"""
NAME = "kubectl forebay"
PANELS = {
    "Observe": ("status", "top", "console"),
    "Work with messages": ("store", "shovel", "migrate"),
    "Manage access": ("clients", "access"),
    "Manage data": ("backup", "upload-backup", "restore", "detached", "losses", "purges"),
    "Maintain resources": ("pause", "stop", "resume", "suspend", "unsuspend", "backup-now", "purge-now"),
    "Use the other services": ("outfeed", "announcer", "router", "conduit"),
}
ALIASES = {
    "outfeed": ("peers", "explain", "refusals", "dead-letters", "replay"),
    "announcer": ("forwarders", "queue", "swarms"),
    "router": ("threads", "alarms"),
}
"""The subcommands that can also be run without their group's name, by group.

For example, `kubectl forebay peers` is the same as `kubectl forebay outfeed peers`.
"""
BACKUPS = ServiceGroup(backup.group, ("Outfeed", "Store"), "store/main")

# Otherwise gRPC's log of a replaced pod's connection would appear between table rows.
os.environ.setdefault("GRPC_VERBOSITY", "ERROR")


class Plugin(Application):
    """The Typer application of the kubectl plugin. Its help shows the program name as `kubectl forebay`."""

    def __call__(self, *args: Any, **kwargs: Any) -> Any:
        """Run the command that the arguments name, and exit."""
        return super().__call__(*args, prog_name=NAME, **kwargs)


app = Plugin(
    name=NAME,
    help=HELP,
    cls=in_panels(PANELS),
    no_args_is_help=True,
    add_completion=False,
    pretty_exceptions_enable=False,
    rich_markup_mode="markdown",
)
app.command(epilog="Example: `kubectl forebay status store/main`")(commands.status)
mount_command(
    app,
    "top",
    CommandInfo(
        "top", callback=top, help="Show live rates, backlogs and problems of a service of any kind, until Ctrl-C."
    ),
    ServiceGroup(app, (), "main", ("data",)),
)
app.command(epilog="Example: `kubectl forebay console -n shop`")(commands.console)
app.command(epilog="Example: `kubectl forebay backup store/main main.tar`")(commands.backup)
mount_command(app, "upload-backup", client_commands(backup.group)["upload"], BACKUPS)
app.command(epilog="Example: `kubectl forebay restore main.tar -n recovered`")(commands.restore)
app.command(epilog="Example: `kubectl forebay clients hub --save inn ./inn-certificate`")(commands.clients)
app.command(epilog="Example: `kubectl forebay access hub --check inn Offer`")(commands.access)
app.command(epilog="Example: `kubectl forebay purges --all-namespaces`")(commands.purges)
app.command(epilog="Example: `kubectl forebay pause storequeue/orders`")(maintenance_commands.pause)
app.command(epilog="Example: `kubectl forebay stop conduitnode/press`")(maintenance_commands.stop)
app.command(epilog="Example: `kubectl forebay resume storequeue/orders`")(maintenance_commands.resume)
app.command(epilog="Example: `kubectl forebay suspend compaction/merge`")(maintenance_commands.suspend)
app.command(epilog="Example: `kubectl forebay unsuspend compaction/merge`")(maintenance_commands.unsuspend)
app.command("backup-now", epilog="Example: `kubectl forebay backup-now main`")(maintenance_commands.backup_now)
app.command("purge-now", epilog="Example: `kubectl forebay purge-now UID`")(maintenance_commands.purge_now)
groups = {name: mount_group(app, name, group.commands, group) for name, group in SERVICE_GROUPS.items()}
mount_group(app, "migrate", migrate.group, ServiceGroup(migrate.group, ("Store",), "main"))
# This replaces the mounted command, because the pod to promote must never be a default.
groups["store"].command(epilog="Example: `kubectl forebay store promote main main-store-1`")(commands.promote)
app.command(epilog="Example: `kubectl forebay promote main main-store-1`", rich_help_panel="Aliases of store commands")(
    commands.promote
)
for name, aliases in ALIASES.items():
    originals = client_commands(SERVICE_GROUPS[name].commands)
    for alias in aliases:
        mount_command(app, alias, originals[alias], SERVICE_GROUPS[name], panel=f"Aliases of {name} commands")
