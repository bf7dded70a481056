"""Tightens the NNTP listener's access rules when a new configuration refers to an unusable Secret.

Such a configuration cannot be applied as a whole, but its restrictions should still take effect.
"""

from collections.abc import Mapping
from dataclasses import replace

from forebay.api.v1alpha1 import NntpListener
from forebay.common.networks import parse_network
from forebay.outfeed.incoming.access import ListenerAccess
from forebay.runtime.security.secret import Secret


def restricted_access(
    access: ListenerAccess, wanted: NntpListener, passwords: Mapping[str, Secret]
) -> ListenerAccess | None:
    """Apply the restrictions of the listener spec `wanted` to the rules `access`, and return the new rules.

    This is for a spec that cannot be fully applied, because some of its Secrets are unusable. `passwords` has the
    passwords that could be read. A user whose new password is missing keeps the old one. If `wanted` drops the network
    list, the login or TLS altogether, the old requirement stays.

    Return None if `wanted` requires a login or TLS and `access` does not, or if no password is known for any of its
    users.
    """
    known = {**access.passwords, **passwords}
    kept = {user.username: known[user.username] for user in wanted.users or () if user.username in known}
    if (wanted.users and not (kept and access.passwords)) or (wanted.tls and not access.tls):
        return None
    networks = tuple(map(parse_network, wanted.allow or ()))
    return replace(access, networks=networks or access.networks, passwords=kept or access.passwords)
