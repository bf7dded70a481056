"""Reads the passwords of a paused or blocked Store's users, and writes nothing."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress

from forebay.api.v1alpha1 import StoreUser
from forebay_operator.body import Body
from forebay_operator.conditions import is_paused
from forebay_operator.configuration import secret_texts
from forebay_operator.errors import OperatorError
from forebay_operator.reconcile.checks import parse_resource
from forebay_operator.reconcile.secret_store import SecretStore
from forebay_operator.reconcile.user_secrets import GENERATED, MAX_PASSWORD_BYTES
from forebay_operator.resources.connection import PASSWORD, user_secret_name
from forebay_operator.team_names import is_foreign
from forebay_operator.teams.admission import PASSWORD_FIELDS, USER


async def current_passwords(secrets: SecretStore, children: Sequence[Body]) -> dict[str, dict[str, str]]:
    """Return the values of the password fields by the user's UID, except for paused and unreadable users."""
    found = {}

    async def read(body: Body) -> None:
        with suppress(OperatorError):
            found[body["metadata"]["uid"]] = await _passwords(secrets, body)

    await asyncio.gather(*(read(each) for each in children if each["kind"] == USER and not is_paused(each)))
    return found


async def _passwords(secrets: SecretStore, body: Body) -> dict[str, str]:
    user = parse_resource(body, StoreUser)
    namespace = user.metadata.namespace
    values = {}
    for field in filter(body["spec"].get, PASSWORD_FIELDS):
        reference = body["spec"][field]["secretRef"]
        values[field] = secret_texts(await secrets.find(namespace, reference["name"]) or {}).get(reference["key"])
    if not user.spec.has_credentials:
        own = await secrets.find(namespace, user_secret_name(user.metadata.name))
        if own and own["metadata"].get("annotations", {}).get(GENERATED) == "true":
            values["passwordFrom"] = secret_texts(own).get(PASSWORD)
    return {
        field: value
        for field, value in values.items()
        if value is not None and (len(value.encode()) <= MAX_PASSWORD_BYTES or not is_foreign(body))
    }
