"""Finds the names with which clients can log in to a Store, given its configuration.

These are the names of users, of their certificates, and of the devices in their password files. A CA bundle for devices
is treated like a password file, with each line of PEM text as one name. A CA certificate that moves to another bundle
keeps its lines, so it does not look like a removed login.
"""

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from forebay.api.password_file import listed_names
from forebay.runtime import Secret
from forebay_operator.body import Body, Identity
from forebay_operator.configuration import Composition
from forebay_operator.configuration.composition import SecretValues
from forebay_operator.configuration.entry import Entry
from forebay_operator.kube.kinds import STORE_USER
from forebay_operator.team_names import client_name, configured_identity

File = tuple[str, str]
"""The location of a password file or CA bundle: the `namespace/name` of a Secret, and a key in it."""
Files = Mapping[File, Secret]


class LostLogins(NamedTuple):
    """A summary of the user and device login names that a Store's new configuration removes."""

    has_devices: bool
    fleets: list[Identity]
    """The StoreUsers that still exist and whose password files or CA bundles for devices have changed.

    The list is empty unless a device login was removed.
    """


def lost_logins(stored: Composition, wanted: Composition) -> LostLogins | None:
    """Find the names of users and devices that the `stored` configuration has and the new one, `wanted`, lacks.

    Return a summary of that loss, or None if no such name is removed.
    """
    before = device_files(stored)
    after = device_files(wanted)
    left = _names_in(text.reveal() for file, text in before.items() if after.get(file) != text)
    lost = (left | _user_names(stored)) - _user_names(wanted)
    if lost:
        lost -= _names_in(text.reveal() for file, text in after.items() if before.get(file) != text)
    if not lost:
        return None
    if lost.isdisjoint(left):
        return LostLogins(has_devices=False, fleets=[])
    changed = {file for file, text in before.items() if after.get(file) != text}
    losing = (identity for identity, entry in _users(stored).items() if not changed.isdisjoint(_files_of(entry)))
    return LostLogins(has_devices=True, fleets=[user for user in losing if user in wanted.entries])


def released_logins(stored: Composition, users: Iterable[Body], secrets: SecretValues) -> set[str]:
    """Return the login names in the saved configuration that belong to users who have changed since.

    A user has changed if its resource was edited or deleted, or if the password files or CA bundles of its devices
    differ.
    """
    present = {configured_identity(user): _version(user) for user in users}
    released: set[str] = set()
    for identity, entry in _users(stored).items():
        files = _files_of(entry)
        has_same_files = all(stored.originals.get((name, key)) == secrets.get(name, {}).get(key) for name, key in files)
        if present.get(identity) != _version(entry.manifest) or not has_same_files:
            released |= _own_names(entry.manifest)
            released |= _names_in(value.reveal() for value in _values(stored, files).values())
    return released


def logins_of(user: Body, secrets: SecretValues) -> set[str]:
    """Return a StoreUser's login names: its own, that of its certificate, and those in its device files."""
    return _own_names(user) | _names_in(secrets.get(name, {}).get(key, "") for name, key in _files_of(Entry.of(user)))


def device_files(composition: Composition) -> Files:
    """Return the contents of the users' device password files and CA bundles, skipping any that are missing."""
    return _values(composition, (file for entry in _users(composition).values() for file in _files_of(entry)))


def device_secrets(composition: Composition) -> set[str]:
    """Return the `namespace/name` of each Secret that a user's `devices` refer to, whether it exists or not."""
    return {name for entry in _users(composition).values() for name, _ in _files_of(entry)}


def _values(composition: Composition, files: Iterable[File]) -> Files:
    secrets = composition.secrets
    return {(name, key): secrets[name][key] for name, key in files if key in secrets.get(name, {})}


def _users(composition: Composition) -> dict[Identity, Entry]:
    return {identity: entry for identity, entry in composition.entries.items() if identity[0] == STORE_USER.kind}


def _files_of(entry: Entry) -> list[File]:
    return [(name, ref.key) for path, name, ref in entry.references if "devices" in path]


def _names_in(texts: Iterable[str]) -> set[str]:
    return {name for text in texts for name in listed_names(text)}


def _user_names(composition: Composition) -> set[str]:
    return {client_name(entry.manifest) for entry in _users(composition).values()}


def _own_names(user: Body) -> set[str]:
    return {client_name(user), user["spec"].get("certificateName", "")} - {""}


def _version(resource: Body) -> tuple[object, object]:
    return resource["metadata"].get("uid"), resource["metadata"].get("generation")
