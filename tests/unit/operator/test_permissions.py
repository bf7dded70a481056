from forebay_operator.handlers import OPTIONAL, OWNED
from forebay_operator.kube.kinds import RESOURCES, SECRET
from forebay_operator.permissions import PERMISSIONS, Scope


def test_no_permission_uses_a_wildcard():
    for permission in PERMISSIONS:
        assert permission.verbs
        assert "*" not in (permission.group, permission.resource, *permission.verbs)


def test_secret_permissions_apply_only_to_listed_and_own_namespaces():
    assert {permission.scope for permission in PERMISSIONS if permission.resource == "secrets"} == {
        Scope.LISTED,
        Scope.OWN,
    }


def test_list_and_watch_permissions_match_the_watched_kinds():
    watched = {
        (permission.group, permission.resource)
        for permission in PERMISSIONS
        if {"list", "watch"} <= set(permission.verbs)
    }
    assert watched == {(kind.group, kind.plural) for kind in (*RESOURCES, *OWNED, *OPTIONAL, SECRET)}


def test_permission_list_has_no_duplicates():
    named = [(permission.scope, permission.group, permission.resource) for permission in PERMISSIONS]
    assert len(named) == len(set(named))
