"""Selects the Spill and the services whose backlogs `forebay spark compact` works on."""

from collections.abc import Sequence
from typing import NamedTuple

from forebay.api import Manifests
from forebay.api.uids import resource_key
from forebay.api.v1alpha1 import Announcer, ConduitNode, Outfeed, Peerfeed, Router, Spill
from forebay.cli.errors import InputError
from forebay.spill.resource import is_used

SpillUser = Outfeed | Announcer | Router | ConduitNode


class SpillSelection(NamedTuple):
    """The target of a compaction: one Spill, and one or more of the services that keep backlogs in it."""

    spill: Spill
    services: Sequence[SpillUser]


def select_spill(manifests: Manifests, name: str) -> SpillSelection:
    """Return the Spill (a Redis server) and the services whose backlogs in it are to be compacted.

    If `name` is a service, only that service is selected. If it is a Spill, all services that can have backlogs in it
    are selected. The name may begin with `NAMESPACE/` or `KIND/NAMESPACE/`. If it matches several resources, an Outfeed
    is preferred.

    If `name` is empty, the only Spill that can have backlogs is selected, or else the only Spill that Outfeeds use.

    Raises `InputError` if nothing matches or the choice is still ambiguous.
    """
    choices = _choices(manifests)
    if not choices:
        raise InputError("no service in the manifests can have backlogs in a Spill", "Specify other files with -f.")
    if name:
        found = [key for key in choices if f"/{key}".endswith(f"/{name}")]
        preferred = [key for key in found if key.startswith("Outfeed/")]
    else:
        found = [key for key in choices if key.startswith("Spill/")]
        preferred = [key for key in found if any(isinstance(user, Outfeed) for user in choices[key].services)]
    if len(preferred or found) == 1:
        return choices[(preferred or found)[0]]
    remedy = f"Set --name to one of: {', '.join(found or choices)}."
    if found:
        raise InputError(f"the manifests contain several {f'resources named {name}' if name else 'Spills'}", remedy)
    raise InputError(f"the manifests contain no Spill or service {name or 'with backlogs'} to compact", remedy)


def _choices(manifests: Manifests) -> dict[str, SpillSelection]:
    """Return everything that `--name` can select for compaction, keyed by `Kind/namespace/name`.

    Each value is a Spill with either one of its services, or all of its services that can have backlogs.
    """
    users = [resource for resource in manifests.resources if isinstance(resource, SpillUser)]
    fed = {("Outfeed", peer.metadata.namespace, peer.spec.outfeed_ref.name) for peer in manifests.of(Peerfeed)}
    choices = {}
    for spill in manifests.of(Spill):
        services = [user for user in users if is_used(spill, user)]
        # An Outfeed without peers has only detached backlogs. Limits apply to those only if the user names the Outfeed.
        if active := [user for user in services if not isinstance(user, Outfeed) or user.identity in fed]:
            choices[resource_key(spill)] = SpillSelection(spill, active)
        choices |= {resource_key(user): SpillSelection(spill, [user]) for user in services}
    return choices
