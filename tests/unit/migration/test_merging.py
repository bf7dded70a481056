"""Imports into a directory that has manifests already."""

import json
import stat

import pytest
import yaml

from forebay.api import ManifestError, read_files
from forebay.api.v1alpha1 import Store, StoreUser
from forebay.cli.errors import InputError
from forebay.cli.manifests.importers import import_files
from forebay.cli.options import Output
from support.common.imported_manifests import MOSQUITTO, contents


def export(word="first-word", queues=("orders",), users=("shop",), write=".*", hosts=("shop",)):
    return {
        "rabbit_version": "4.2.0",
        "vhosts": [{"name": name} for name in ("/", *hosts)],
        "users": [{"name": name, "password": word} for name in users],
        "permissions": [{"user": name, "vhost": "/", "write": write} for name in users],
        "queues": [{"name": name, "vhost": "/"} for name in queues],
    }


@pytest.fixture
def to(tmp_path):
    return tmp_path / "broker"


@pytest.fixture
def run(tmp_path, to, capsys):
    def run(source):
        file = tmp_path / ("mosquitto.conf" if isinstance(source, str) else "definitions.json")
        file.write_text(source if isinstance(source, str) else json.dumps(source))
        import_files([file], to, "", Output.JSON)
        printed = capsys.readouterr().out
        assert "-word" not in printed
        return {(each["action"], each["subject"]): each["detail"] for each in json.loads(printed)["changes"]}

    return run


def edit(file, old, new):
    assert old in file.read_text()
    file.write_text(file.read_text().replace(old, new))


@pytest.mark.slow
@pytest.mark.parametrize("sources", [(export(), MOSQUITTO), (MOSQUITTO, export())], ids=["rabbitmq", "mosquitto"])
def test_two_brokers_merge_into_one_store_without_each_others_limits(run, to, sources):
    for source in sources:
        run(source)
    manifests = read_files([to])
    [store] = manifests.of(Store)
    assert all((store.spec.listeners.amqp, store.spec.listeners.mqtt, store.spec.mqtt.anonymous_user))
    assert {user.spec.username for user in manifests.of(StoreUser)} == {"shop", "anonymous"}
    assert store.spec.messages.max_size == 16 << 20
    assert "maxConnections" not in (to / "store.yaml").read_text()
    assert stat.S_IMODE((to / "secrets.yaml").stat().st_mode) == 0o600
    before = contents(to)
    assert [run(source) for source in sources] == [{}, {}]
    assert contents(to) == before


def test_an_import_does_not_override_a_json_manifest(run, to):
    run(export())
    [store] = yaml.safe_load_all((to / "store.yaml").read_text())
    store["spec"]["listeners"]["amqp"] = {"port": 5673}
    (to / "store.yaml").unlink()
    (to / "store.json").write_text(json.dumps(store))
    assert ("added", "queue refunds") in run(export(queues=("orders", "refunds")))
    before = contents(to)
    with pytest.raises(InputError, match=r"store\.json is JSON, so nothing was written"):
        run(MOSQUITTO)
    assert contents(to) == before
    (to / "store.json").rename(to / "store.yaml")
    run(MOSQUITTO)
    assert read_files([to]).of(Store)[0].spec.listeners.amqp.port == 5673


def test_a_later_import_applies_and_lists_the_changes_and_keeps_edits(run, to):
    run(export(users=("shop", "mail")))
    edit(to / "store.yaml", "amqp: {}", "amqp: {port: 5673}")
    edit(to / "users.yaml", "  name: mail\n", "  name: mail  # ask Ann\n")
    changes = run(export("second-word", ("refunds",), ("shop", "mail"), hosts=("shop", "lab")))
    assert changes.keys() == {
        ("changed", "Secret/main-user-shop"),
        ("changed", "Secret/main-user-mail"),
        ("changed", "Store/main"),
        ("added", "queue refunds"),
        ("removed", "queue orders"),
    }
    manifests = read_files([to])
    [store] = manifests.of(Store)
    assert (store.spec.listeners.amqp.port, [each.name for each in store.spec.virtual_hosts]) == (5673, ["shop", "lab"])
    assert {each["password"] for each in manifests.secrets.values()} == {"second-word"}
    assert "# ask Ann" in (to / "users.yaml").read_text()


def test_a_conflict_keeps_the_edit_and_is_reported_until_it_is_resolved(run, to):
    run(export())
    edit(to / "users.yaml", "write: .*", "write: mine")
    for _ in range(2):
        assert "permissions" in run(export(write="theirs"))["kept", "StoreUser/shop"]
    assert "write: mine" in (to / "users.yaml").read_text()
    (to / "users.yaml").unlink()
    assert run(export(write="theirs")) == {("added", "StoreUser/shop"): ""}


def test_users_and_virtual_hosts_that_the_broker_has_lost_remain(run, to):
    run(export())
    assert "no longer has it" in run(export(users=(), hosts=()))["kept", "StoreUser/shop"]
    manifests = read_files([to])
    assert (len(manifests.of(StoreUser)), len(manifests.of(Store)[0].spec.virtual_hosts)) == (1, 1)


def test_a_store_that_a_person_wrote_keeps_its_settings_namespace_and_a_copy_of_its_comments(run, to):
    to.mkdir()
    text = "apiVersion: forebay.dev/v1alpha1\nkind: Store\nmetadata: {name: main, namespace: shop}\n"
    text += "spec:\n  # our own\n  queueDefaults: {ackTimeout: 5m}\n"
    (to / "mine.yaml").write_text(text)
    assert 'stays "5m"' in run(export())["kept", "Store/main"]
    assert {each.metadata.namespace for each in read_files([to]).resources} == {"shop"}
    assert (to / "mine.yaml.orig").read_text() == text
    assert not (to / "store.yaml").exists()


@pytest.mark.parametrize("step", [1, -1], ids=["rabbitmq", "mosquitto"])
def test_a_login_of_both_brokers_is_named(run, tmp_path, step):
    hashed = f"$7$101${'A' * 16}${'A' * 86}=="
    (tmp_path / "passwords").write_text(f"shop:{hashed}\nmeter:{hashed}\n")
    first, second = (export(), "listener 1883\npassword_file passwords\n")[::step]
    run(first)
    assert [subject for action, subject in run(second) if action == "conflict"] == ["login shop"]


def test_logins_that_collide_change_nothing(run, to):
    run(MOSQUITTO)
    before = contents(to)
    with pytest.raises(InputError, match=r"nothing was written.*anonymous"):
        run(export(users=("anonymous",)))
    assert contents(to) == before


@pytest.mark.parametrize(
    ("name", "content", "problem"),
    [
        (".forebay-imports", b"[", "is damaged"),
        ("other.yaml", b"a: 1\n---\nb: [\n", r"other\.yaml:4"),
        ("other.yaml", b"\xff\xfe\xff", "not UTF-8 text"),
        ("store.yaml", b"{kind: Store, metadata: {name: main}, spec: [1]}", "is invalid"),
    ],
)
def test_a_damaged_file_in_the_directory_is_named(run, to, name, content, problem):
    run(export())
    (to / name).write_bytes(content)
    with pytest.raises((InputError, ManifestError), match=problem):
        run(export())
