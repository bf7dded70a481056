"""Applies the restrictions of the NNTP listener from a configuration whose Secrets are not all usable."""

from collections.abc import Mapping
from dataclasses import replace

from forebay.api.v1alpha1 import NntpListener
from forebay.outfeed.incoming.access import ListenerAccess
from forebay.runtime.security.secret import Secret
from forebay.util.networks import parse_network


def restricted_access(
    access: ListenerAccess, wanted: NntpListener, passwords: Mapping[str, Secret]
) -> ListenerAccess | None:
    """Apply a spec whose Secrets are not all usable to the rules in effect. Return None if it cannot be enforced.

    Users whose new password is not among `passwords` keep their previous one. No kind of restriction is lifted.
    """
    known = {**access.passwords, **passwords}
    kept = {user.username: known[user.username] for user in wanted.users or () if user.username in known}
    if (wanted.users and not (kept and access.passwords)) or (wanted.tls and not access.tls):
        return None
    networks = tuple(map(parse_network, wanted.allow or ()))
    return replace(access, networks=networks or access.networks, passwords=kept or access.passwords)
