"""A plan names the resources from which a change takes access away, and no others."""

import pytest

from forebay.runtime.config.document import ConfigDocument
from forebay.runtime.config.narrowing import revoking
from forebay.runtime.security.secret import Secret

STORE = "Store", "default", "main"


def manifest(kind, name, **spec):
    metadata = {"name": name, "namespace": "default"}
    return {"apiVersion": "forebay.dev/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec}


def user(name, read="orders", **spec):
    password = {"secretRef": {"name": "keys", "key": name}}
    return manifest(
        "StoreUser", name, storeRef={"name": "main"}, passwordFrom=password, permissions=[{"read": read}], **spec
    )


def document(*users, **passwords):
    keys = {name: Secret(value) for name, value in {"shop": "1", "other": "2", "new": "3", **passwords}.items()}
    return ConfigDocument(1, (manifest("Store", "main"), user("other"), *users), {"default/keys": keys})


@pytest.mark.parametrize(
    ("new", "names"),
    [
        (document(), ["shop"]),
        (document(user("shop"), shop="changed"), ["shop"]),
        (document(user("shop", read="")), ["shop"]),
        (document(user("shop")), []),
        (document(user("shop"), user("new")), []),
        (document(user("shop", read="orders|returns")), []),
        (document(user("shop", secondPasswordFrom={"secretRef": {"name": "keys", "key": "new"}})), []),
    ],
    ids=["removed", "new password", "narrowed", "unchanged", "another user", "widened", "second password"],
)
def test_only_a_change_that_takes_access_away_is_named(new, names):
    assert [name for *_, name in revoking(document(user("shop")), new, STORE)] == names
