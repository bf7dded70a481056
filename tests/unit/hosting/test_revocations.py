"""A reload from invalid files applies their revocations, and nothing else."""

import json
from ipaddress import ip_network

import pytest

from forebay.api import read_files, read_objects
from forebay.api.access.principals import NOBODY
from forebay.api.manifests import read_object
from forebay.api.password_file import parse_password_file
from forebay.api.v1alpha1.store_grant import Grant
from forebay.hosting.documents import build_document
from forebay.hosting.revocations import read_stated
from forebay.runtime.config.narrowing import narrowed

NETWORKS = ["10.0.0.0/8", "192.0.2.0/24"]
STORE_SERVICE = "forebay.store.v1.StoreService"


def manifest(kind, name, **spec):
    return {"apiVersion": "forebay.dev/v1alpha1", "kind": kind, "metadata": {"name": name}, "spec": spec}


def outfeed(**spec):
    return [manifest("Outfeed", "main", spillRef={"name": "s"}, **spec), manifest("Spill", "s", url="redis://redis")]


def store(password, *users):
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "login"}, "stringData": {"key": password}}
    spec = {"storeRef": {"name": "main"}, "passwordFrom": {"secretRef": {"name": "login", "key": "key"}}}
    return [manifest("Store", "main"), secret, *(manifest("StoreUser", name, **spec) for name in users)]


def value(document, source):
    return document.secrets[f"default/{source['secretRef']['name']}"][source["secretRef"]["key"]].reveal()


@pytest.fixture
def reload(tmp_path):
    """Return the documents before and after a reload."""

    def reload(before, after, other_file=""):
        file = tmp_path / "main.yaml"
        file.write_text("\n---\n".join(map(json.dumps, before)))
        document = build_document(read_files([tmp_path]), 1)
        file.write_text("\n---\n".join(map(json.dumps, after)))
        (tmp_path / "other.yaml").write_text(other_file)
        service = (before[0]["kind"], "default", "main")
        result = narrowed(document, read_stated([tmp_path]), service)
        assert not [each.violations for each in read_objects(result.manifests) if each.violations]
        assert narrowed(result, read_stated([tmp_path]), service) == result
        return document, result

    return reload


@pytest.mark.quick("spec2-allowed2", "spec3-allowed3")
@pytest.mark.parametrize(
    ("spec", "allowed"),
    [
        ({"listeners": {"nntp": {"allow": NETWORKS[:1]}}}, NETWORKS[:1]),
        ({"listeners": {"nntp": {"allowed": NETWORKS[:1]}}}, NETWORKS),
        ({"listeners": {"nttp": {}}}, NETWORKS),
        ({"listener": {}}, NETWORKS),
        ({"listeners": {"nntp": {"allow": NETWORKS[0]}}}, NETWORKS[:1]),
        ({"listeners": {"nntp": {"allow": ["0.0.0.0/0"], "user": []}}}, NETWORKS),
        ({"listeners": {"nntp": {"allow": ["10.1.0.0/16", "::/0"]}}}, ["10.1.0.0/16"]),
        ({}, None),
    ],
)
def test_invalid_outfeed_restricts_or_removes_its_listener_but_never_opens_it(reload, spec, allowed):
    _, after = reload(outfeed(listeners={"nntp": {"allow": NETWORKS}}), outfeed(articles="wrong", **spec))
    listener = after.manifests[0]["spec"]["listeners"].get("nntp")
    assert (listener and listener["allow"]) == allowed


def test_other_changes_are_not_applied(reload):
    listeners = {"nntp": {"allow": NETWORKS}}
    before, after = reload(outfeed(listeners=listeners), outfeed(listeners=listeners, pathIdentity="hub"), "{")
    assert after == before


@pytest.mark.parametrize(("rule", "names"), [({"names": ["a"]}, ["a"]), ({"nmes": ["a"]}, ["a", "b"])])
def test_rules_apply_only_if_they_are_valid(reload, rule, names):
    _, after = reload(
        [manifest("Router", "main", names=[{"principal": "*", "names": ["a", "b"]}])],
        [manifest("Router", "main", names=[{"principal": "*", **rule}], maxThreads="wrong")],
    )
    assert after.manifests[0]["spec"]["names"][0]["names"] == names


@pytest.mark.parametrize(("other_file", "users"), [(json.dumps(manifest("StoreQueue", "q")), ["a"]), ("{", ["a", "b"])])
def test_user_is_removed_unless_it_may_be_in_an_unreadable_file(reload, other_file, users):
    _, after = reload(store("old", "a", "b"), store("new", "a"), other_file)
    assert [each["metadata"]["name"] for each in after.manifests[1:]] == users
    assert value(after, after.manifests[1]["spec"]["passwordFrom"]) == "new"


def test_outdated_copy_does_not_undo_a_revocation(reload):
    before, after = reload(store("new", "a"), store("old", "a") + store("new", "a") + store("old", "a"))
    assert after == before


def test_syntax_error_in_another_document_does_not_delay_a_revocation(reload):
    changed = json.dumps(outfeed(listeners={"nntp": {"allow": NETWORKS[:1]}})[0])
    _, after = reload(outfeed(listeners={"nntp": {"allow": NETWORKS}}), [], f"{{\n---\n{changed}\n---\n[")
    assert after.manifests[0]["spec"]["listeners"]["nntp"]["allow"] == NETWORKS[:1]


def rule(principal, *methods):
    return {"principal": principal, "methods": list(methods or "*")}


def torrents(mode, *digits):
    return {"mode": mode, "infoHashes": [each * 40 for each in digits]}


def grant(names, read=()):
    return [Grant(namespace="red", names=names, read=read).model_dump(mode="json", by_alias=True)]


@pytest.mark.parametrize(
    ("kind", "field", "before", "stated", "expected"),
    [
        ("Store", "access", [], [rule("a")], [rule("a")]),
        ("Store", "access", [rule("a")], [], [rule("a")]),
        ("Store", "access", [rule("a", "Get*"), rule("b")], [rule("a"), rule("c")], [rule("a", "Get*")]),
        ("Store", "access", [rule("*.x", "Get*")], [rule("a.x", "GetQueue", "Purge")], [rule("a.x", "GetQueue")]),
        ("Store", "access", [rule("?")], [rule("*")], [rule("?")]),
        ("Store", "access", [rule("a")], [rule("b")], [{"principal": NOBODY}]),
        ("Store", "access", [rule("a", "Get")], [rule("a", "role/receiver")], [rule("a", f"{STORE_SERVICE}/Get")]),
        ("Store", "access", [rule("a", "role/sender")], [rule("a", "Send")], [rule("a", f"{STORE_SERVICE}/Send")]),
        ("Store", "access", [rule("a", "r*")], [rule("a", "role/sender")], [{"principal": NOBODY}]),
        ("Store", "access", [rule("*y")], [rule("@clients")], [{"principal": NOBODY}]),
        ("Store", "access", [rule("@forebay")], [rule("*"), rule("a")], [rule("@forebay")]),
        ("Store", "clients", ["a", "b"], ["b", "c"], ["b"]),
        ("Store", "grants", grant(["a.*"]), grant(["a.b", "c"], ["a.c", "d"]), grant(["a.b"], ["a.c"])),
        (
            "Router",
            "domains",
            [{"domain": "a"}],
            [{"domain": "b"}],
            [{"domain": "*", "principals": [NOBODY]}],
        ),
        ("Announcer", "torrents", torrents("allow", "1", "2"), torrents("allow", "2", "3"), torrents("allow", "2")),
        ("Announcer", "torrents", torrents("deny", "1"), torrents("deny", "2"), torrents("deny", "1", "2")),
        ("Announcer", "torrents", torrents("deny", "1"), torrents("allow", "1", "2"), torrents("allow", "2")),
        ("Announcer", "torrents", torrents("deny", "1"), torrents("off"), torrents("deny", "1")),
    ],
)
def test_service_keeps_what_both_forms_allow(reload, kind, field, before, stated, expected):
    _, after = reload([manifest(kind, "main", **{field: before})], [manifest(kind, "main", wrong=1, **{field: stated})])
    assert after.manifests[0]["spec"][field] == expected


def with_user(text="text", **spec):
    return [*store(text), manifest("StoreUser", "app", storeRef={"name": "main"}, **spec)]


def may(**permission):
    return {"permissions": [permission]}


LOGIN = {"secretRef": {"name": "login", "key": "key"}}
MONITOR = {"tags": ["monitoring"]}
EVERYTHING = {"read": ".*", "write": ".*"}
CLOSED = [{"exchange": "amq.topic"}]


def fleet(*revoked):
    return {"devices": {"caFrom": LOGIN, "revoked": list(revoked)}}


@pytest.mark.parametrize(
    ("before", "stated", "expected"),
    [
        (may(read="^a$"), may(read=".*", write=".*"), may(read="^a$")),
        (may(read=".*"), may(read="^a$"), may(read="^a$")),
        (may(read="^a$|^b"), may(read="^bc|^d$"), may(read="^bc")),
        (may(read="^(a|b)$"), may(read="^(b|c)$"), may()),
        (may(read="(?i)x|a"), may(read="a|b"), may()),
        ({}, may(read=".*"), {}),
        (may(read=".*"), {}, {}),
        (may(read=".*"), {"permission": []}, may(read=".*")),
        (may(read=".*"), may(read="^a$") | {"tags": 1}, may(read="^a$")),
        (may(topics=CLOSED), may(), may(topics=CLOSED)),
        (may(), may(topics=CLOSED), may(topics=CLOSED)),
        (may(), may(mqtt=[{"publish": ["#"]}]), may(topics=CLOSED)),
        (may(mqtt=[{"publish": ["a"]}]), may(), may(topics=CLOSED)),
        (may(mqtt=[{"publish": ["a"]}]), may(**EVERYTHING), may(mqtt=[{"publish": ["a"]}])),
        (
            may(mqtt=[{"publish": ["a/+", "b"], "deny": ["x"]}, {"usernames": ["d", "e"], "subscribe": ["s"]}]),
            may(mqtt=[{"publish": ["+/c"], "subscribe": ["#"]}, {"usernames": ["e", "f"], "subscribe": ["#"]}]),
            may(mqtt=[{"publish": ["a/c"], "deny": ["x"]}, {"usernames": ["e"], "subscribe": ["s"]}]),
        ),
        ({"tags": ["administrator"]}, {"tags": ["management", "impersonator"]}, {"tags": ["management"]}),
        ({}, {"tags": ["administrator"]}, {}),
        ({}, {"rabbitmqTags": True}, {"rabbitmqTags": True}),
        ({"rabbitmqTags": True}, {}, {"rabbitmqTags": True}),
        (MONITOR, MONITOR | {"rabbitmqTags": True}, MONITOR),
        (MONITOR | {"rabbitmqTags": True}, MONITOR, MONITOR),
        ({}, {"loopbackOnly": True}, {"loopbackOnly": True}),
        ({"loopbackOnly": True}, {}, {"loopbackOnly": True}),
        ({"certificateName": "a"}, {"certificateName": "b"}, {}),
        ({}, {"passwordFrom": LOGIN} | fleet(), {}),
        ({"passwordFrom": LOGIN}, {}, {}),
        (fleet("a"), fleet("b"), fleet("a", "b")),
    ],
)
def test_user_keeps_what_both_forms_allow(reload, before, stated, expected):
    _, after = reload(with_user(**before), with_user(**stated))
    assert read_object(after.manifests[1]).resource.spec == read_object(with_user(**expected)[2]).resource.spec


def test_renamed_user_has_no_access_under_either_name(reload):
    _, after = reload(with_user(), with_user(username="other"))
    assert len(after.manifests) == 1


def test_password_file_loses_devices_and_gains_none(reload):
    def devices(*names):
        text = "".join(f"{name}:$6${'A' * 16}${'B' * 24}\n" for name in names)
        return with_user(text, devices={"passwordsFrom": [LOGIN]})

    _, after = reload(devices("kept", "stolen"), devices("kept", "new"))
    [source] = after.manifests[1]["spec"]["devices"]["passwordsFrom"]
    assert list(parse_password_file(value(after, source)).hashes) == ["kept"]


def test_fleet_loses_authorities_and_gains_none(reload):
    def pem(*bodies):
        return "\n".join(f"-----BEGIN CERTIFICATE-----\n{each}\n-----END CERTIFICATE-----" for each in bodies)

    _, after = reload(with_user(pem("A", "B"), **fleet()), with_user(pem("B", "C"), **fleet()))
    assert value(after, after.manifests[1]["spec"]["devices"]["caFrom"]) == pem("B")


@pytest.mark.parametrize(
    "nntp",
    [
        {"allow": ["0.0.0.0/0", "::/0"]},
        {"users": [{"username": "us", "passwordFrom": {"secretRef": {"name": "us", "key": "us"}}}]},
    ],
)
def test_invalid_change_opens_no_default_listener_to_other_machines(reload, nntp):
    _, after = reload(outfeed(listeners={"nntp": {}}), outfeed(articles="wrong", listeners={"nntp": nntp}))
    assert all(ip_network(each).is_loopback for each in after.manifests[0]["spec"]["listeners"]["nntp"]["allow"])
