"""Tells a login that moves, between password files or between a file and a user, from one that is revoked."""

import asyncio
from collections.abc import Collection, Mapping, Set
from functools import partial

from forebay.api.password_file import listed_names
from forebay.runtime import Secret
from forebay_operator.body import Body
from forebay_operator.configuration import Composition
from forebay_operator.configuration.composition import SecretValues
from forebay_operator.configuration.entry import Entry
from forebay_operator.errors import PostponedError
from forebay_operator.kube.index import ChildIndex
from forebay_operator.kube.kinds import STORE_USER
from forebay_operator.queue import Key
from forebay_operator.reconcile.grace import Removal
from forebay_operator.reconcile.pacing import Pace
from forebay_operator.reconcile.secret_cache import SecretCache
from forebay_operator.team_names import client_name

Files = Mapping[tuple[str, str], Secret]


class LoginMoves:
    """Looks for the names that a configuration loses among the users and files that it does not have yet."""

    def __init__(self, secrets: SecretCache, index: ChildIndex) -> None:
        self._secrets = secrets
        self._index = index

    async def removal(self, key: Key, stored: Composition | None, wanted: Composition, pace: Pace) -> Removal | None:
        """Return None if the wanted configuration keeps every device.

        Raises `PostponedError` if a postponed user has a lost name. The next reconcile takes that user.
        """
        if stored is None or (stored.password_files == wanted.password_files and not pace.postponed_users):
            return None
        devices = await asyncio.to_thread(_lost_devices, stored.password_files, wanted.password_files)
        lost = devices | (_user_names(stored) - _user_names(wanted))
        if lost and (users := await asyncio.to_thread(_users_with, lost, pace, self._secrets.known(key))):
            pace.advance(users)
            raise PostponedError(0)
        if not devices:
            return None
        entries = (*wanted.others.values(), *map(Entry.of, pace.postponed_fleets))
        names = {name for entry in entries for name, _ in entry.password_files}
        return Removal(self._secrets.edited_at(key), partial(self._catch_up, key, names))

    async def _catch_up(self, key: Key, secrets: Collection[str]) -> bool:
        users = self._index.catch_up([(STORE_USER.kind, key.namespace, "")])
        return any(await asyncio.gather(users, self._secrets.catch_up(key, secrets)))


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
    users = [each for each in pace.postponed_users if client_name(each) in names]
    for fleet in pace.postponed_fleets:
        texts = (secrets.get(name, {}).get(key, "") for name, key in Entry.of(fleet).password_files)
        if any(not names.isdisjoint(listed_names(text)) for text in texts):
            users.append(fleet)
    return users
