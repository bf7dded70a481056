"""Tells a login that moves, between password files or between a file and a user, from one that is revoked.

A fleet's CA bundle counts as a file too. Its names are its lines, which are the same wherever a certificate moves.
"""

import asyncio
from collections.abc import Callable, Collection, Mapping, Set
from datetime import datetime
from functools import partial

from forebay.api.password_file import listed_names
from forebay.runtime import Secret
from forebay_operator.body import Body
from forebay_operator.configuration import Composition
from forebay_operator.configuration.composition import SecretValues
from forebay_operator.configuration.entry import Entry
from forebay_operator.kube.index import ChildIndex
from forebay_operator.kube.kinds import STORE_USER
from forebay_operator.queue import Key
from forebay_operator.reconcile.grace import Removal
from forebay_operator.reconcile.pacing import Pace
from forebay_operator.reconcile.secret_cache import SecretCache
from forebay_operator.team_names import client_name, login_name

File = tuple[str, str]
"""The `namespace/name` of a Secret, and a key."""
Files = Mapping[File, Secret]


class LoginMoves:
    """Looks for the names that a configuration loses among the users and files that it does not have yet."""

    def __init__(self, secrets: SecretCache, index: ChildIndex, now: Callable[[], datetime]) -> None:
        self._secrets = secrets
        self._index = index
        self._now = now

    async def removal(self, key: Key, stored: Composition | None, wanted: Composition, pace: Pace) -> Removal | None:
        """Return None if the wanted configuration keeps every login.

        The next reconcile takes the postponed users that have a lost name.
        """
        if stored is None or (stored.others == wanted.others and stored.secrets == wanted.secrets):
            return None
        before = _files(stored)
        after = _files(wanted)
        devices = await asyncio.to_thread(_lost_devices, before, after)
        lost = (devices | _user_names(stored)) - _user_names(wanted)
        if not lost:
            return None
        users = await asyncio.to_thread(_users_with, lost, pace, self._secrets.known(key))
        pace.advance(users)
        entries = (*wanted.others.values(), *map(Entry.of, pace.postponed_fleets))
        names = {name for entry in entries for name, _ in _files_of(entry)}
        if devices.isdisjoint(lost):  # The watch that showed the change of a user has shown all earlier ones.
            return Removal(None, bool(users), partial(self._secrets.catch_up, key, names))
        changed = {file for file, text in before.items() if after.get(file) != text}
        return Removal(self._noticed(key, stored, wanted, changed), bool(users), partial(self._catch_up, key, names))

    def _noticed(self, key: Key, stored: Composition, wanted: Composition, changed: Set[File]) -> datetime | None:
        """Return when the loss of devices was noticed; None if their users were deleted, which an apply does last."""
        remaining = stored.others.keys() & wanted.others.keys()
        fleets = [each for each in remaining if not changed.isdisjoint(_files_of(stored.others[each]))]
        if not fleets:
            return None
        if any(stored.others[each] != wanted.others[each] for each in fleets):
            return self._now()
        return self._secrets.edited_at(key) or self._now()  # No poll has noticed an edit from before a restart.

    async def _catch_up(self, key: Key, secrets: Collection[str]) -> bool:
        users = self._index.catch_up([(STORE_USER.kind, key.namespace, "")])
        return any(await asyncio.gather(users, self._secrets.catch_up(key, secrets)))


def _files_of(entry: Entry) -> list[File]:
    return [(name, each.key) for path, name, each in entry.references if "devices" in path]


def _files(composition: Composition) -> Files:
    """Return the password files and CA bundles that exist."""
    secrets = composition.secrets
    named = (file for entry in composition.others.values() for file in _files_of(entry))
    return {(name, key): secrets[name][key] for name, key in named if key in secrets.get(name, {})}


def _lost_devices(before: Files, after: Files) -> set[str]:
    """Return the names that have left a file, and entered no other."""
    lost = _names_in_changed(before, after)
    return lost - _names_in_changed(after, before) if lost else lost


def _names_in_changed(files: Files, others: Files) -> set[str]:
    changed = (text for file, text in files.items() if others.get(file) != text)
    return {name for text in changed for name in listed_names(text.reveal())}


def _user_names(composition: Composition) -> set[str]:
    return {
        client_name(entry.manifest) for (kind, _, _), entry in composition.others.items() if kind == STORE_USER.kind
    }


def _users_with(names: Set[str], pace: Pace, secrets: SecretValues) -> list[Body]:
    """Return the postponed users that have one of the names, themselves or in a password file."""
    users = [each for each in pace.postponed_users if login_name(each) in names]
    for fleet in pace.postponed_fleets:
        texts = (secrets.get(name, {}).get(key, "") for name, key in _files_of(Entry.of(fleet)))
        if any(not names.isdisjoint(listed_names(text)) for text in texts):
            users.append(fleet)
    return users
