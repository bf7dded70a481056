"""An import into a Store that has other users changes only what it imports, and lists what it changes or withholds."""

import json

import pytest

from forebay.api import read_files
from forebay.api.v1alpha1 import API_VERSION, Store, StorePolicy, StoreQueue
from forebay.cli.errors import InputError
from forebay.cli.manifests.importers import import_files
from forebay.cli.options import Output
from forebay.common.qualified_names import qualify
from forebay.store.policies.matching import Policy
from forebay.store.policies.policy_set import PolicySet
from forebay.store.queueing.spec import QueueSpec
from support.common.imported_manifests import MOSQUITTO, contents

CAP = {"name": "cap", "vhost": "/", "pattern": ".*", "definition": {"max-length": 5}}


def export(host="shop", version="4.2.0", **sections):
    hosts = [{"name": host, "limits": {"max-queues": 3}}, {"name": "/"}]
    return {"rabbit_version": version, "vhosts": hosts, "queues": [{"name": "mail", "vhost": host}], **sections}


class Directory:
    """The manifests of the Store `main`."""

    def __init__(self, root, capsys):
        self.path = root / "manifests"
        self.path.mkdir()
        self._capsys = capsys

    def add(self, kind, name, **spec):
        reference = {} if kind == "Store" else {"storeRef": {"name": "main"}}
        manifest = {"apiVersion": API_VERSION, "kind": kind, "metadata": {"name": name}, "spec": reference | spec}
        (self.path / f"{name}.yaml").write_text(json.dumps(manifest))

    def run(self, source):
        """Import a broker, and return the fields of the Store that the report lists, by action."""
        file = self.path.parent / ("mosquitto.conf" if isinstance(source, str) else "definitions.json")
        file.write_text(source if isinstance(source, str) else json.dumps(source))
        import_files([file], self.path, "", Output.JSON)
        listed = {"changed": set(), "kept": set()}
        for each in json.loads(self._capsys.readouterr().out)["changes"]:
            if each["subject"] == "Store/main":
                listed[each["action"]].add(each["detail"].split()[0].removeprefix("spec.").rstrip(":"))
        return listed

    @property
    def store(self):
        return read_files([self.path]).of(Store)[0].spec

    def settings(self, queue):
        """Return the delivery limit, acknowledgement timeout and length limit of a declared quorum queue."""
        policies = PolicySet(map(Policy.of, read_files([self.path]).of(StorePolicy)), self.store)
        spec = policies.apply(QueueSpec(queue, "uid", declared=True, stated={"always_persistent": True}))
        return spec.delivery_limit, spec.ack_timeout_ms, spec.max_length


UNLIMITED = (0, 0, None)
AS_IN_RABBITMQ = (21, 1_800_000, None)


@pytest.fixture
def directory(tmp_path, capsys):
    return Directory(tmp_path, capsys)


@pytest.fixture
def shared(directory):
    directory.add("Store", "main")
    directory.add("StoreQueue", "invoices", alwaysPersistent=True)
    return directory


def test_defaults_apply_only_to_the_imported_virtual_host(shared):
    listed = shared.run(export())
    assert (shared.settings("invoices"), shared.settings(qualify("shop", "mail"))) == (UNLIMITED, AS_IN_RABBITMQ)
    defaults = {f"queueDefaults.{name}" for name in ("ackTimeout", "quorumDeliveryLimit", "quorumPriorities")}
    of_host = {f"virtualHosts.shop.{field}" for field in (*defaults, "limits.maxQueues")}
    assert listed == {"changed": {"listeners.amqp", "listeners.management", *of_host}, "kept": set()}

    before = contents(shared.path)
    assert shared.run(export()) == {"changed": set(), "kept": set()}
    assert contents(shared.path) == before


@pytest.mark.parametrize("host", ["/", "shop"])
def test_settings_of_a_shared_virtual_host_are_withheld_in_every_import(directory, host):
    directory.add("Store", "main", virtualHosts=[{"name": "shop"}])
    before = directory.store.virtual_hosts
    for _ in range(2):
        kept = directory.run(export(host))["kept"]
        assert {
            f"virtualHosts.{host}.queueDefaults.quorumDeliveryLimit",
            f"virtualHosts.{host}.limits.maxQueues",
        } < kept
        assert directory.store.virtual_hosts == before
        assert directory.settings("declared") == UNLIMITED


def test_default_that_the_store_states_applies_to_the_import_too(directory):
    directory.add("Store", "main", queueDefaults={"ackTimeout": "2h"})
    assert directory.run(export())["kept"] == {"queueDefaults.ackTimeout"}
    assert directory.settings(qualify("shop", "mail")) == (21, 7_200_000, None)


def test_virtual_host_that_the_broker_has_lost_keeps_its_defaults(shared):
    shared.run(export())
    shared.run(export("lab"))
    assert shared.settings(qualify("shop", "mail")) == shared.settings(qualify("lab", "mail")) == AS_IN_RABBITMQ


@pytest.mark.parametrize("is_recorded_by_0_6_0", [False, True])
def test_repeated_import_keeps_the_meaning_of_the_first(directory, is_recorded_by_0_6_0):
    directory.run(export(policies=[CAP]))
    if is_recorded_by_0_6_0:
        record = json.loads((directory.path / ".forebay-imports").read_text())
        for each in record["imports"]["main"].values():
            del each["created_store"]
        (directory.path / ".forebay-imports").write_text(json.dumps(record))
    directory.add("StoreQueue", "invoices", alwaysPersistent=True)
    assert directory.run(export(policies=[CAP])) == {"changed": set(), "kept": set()}
    assert directory.settings("invoices") == (21, 1_800_000, 5)


def test_repeated_import_gives_no_new_limit_to_a_queue_that_was_added_meanwhile(directory):
    directory.run(export(version="3.13.0"))
    directory.add("StoreQueue", "invoices", alwaysPersistent=True)
    directory.run(export())
    assert (directory.settings("invoices")[0], directory.settings(qualify("shop", "mail"))[0]) == (0, 21)


def test_imported_policy_skips_the_queues_and_exchanges_of_others(shared):
    shared.add("StoreQueue", "dotted", queueName="a.b")
    shared.add("StoreExchange", "events", type="topic")
    shared.add("StoreQueue", "mail")  # The broker has it too, so it is no other user's.
    for _ in range(2):
        shared.run(export("/", policies=[CAP]))
        limits = {name: shared.settings(name)[2] for name in ("invoices", "a.b", "events", "mail", "a-b")}
        assert limits == {"invoices": None, "a.b": None, "events": None, "mail": 5, "a-b": 5}


def test_policy_that_cannot_exclude_all_other_queues_changes_nothing_until_it_is_narrowed(shared):
    for number in range(5):
        shared.add("StoreQueue", f"long-{number}", queueName=str(number) * 250)
    before = contents(shared.path)
    with pytest.raises(InputError, match="would also apply to 6 queues"):
        shared.run(export("/", policies=[CAP]))
    assert contents(shared.path) == before

    shared.run(export("/", policies=[CAP | {"pattern": "^mail"}]))
    assert (len(read_files([shared.path]).of(StoreQueue)), shared.settings("mail")[2]) == (6, 5)


def test_mosquitto_brings_its_mqtt_settings_but_limits_no_other_client(shared):
    before = shared.store
    assert shared.run(MOSQUITTO)["kept"] == {"messages.maxSize", "virtualHosts./.limits.maxConnections"}
    after = shared.store
    assert (after.messages, after.virtual_hosts) == (before.messages, before.virtual_hosts)
    assert after.mqtt.anonymous_user == "anonymous"
    assert shared.run(MOSQUITTO + "max_inflight_messages 7\n")["changed"] >= {"mqtt.maxInflightMessages"}


def test_mosquitto_leaves_the_settings_of_other_mqtt_clients(directory):
    directory.add("Store", "main", listeners={"mqtt": {}})
    before = directory.store
    for _ in range(2):
        kept = directory.run(MOSQUITTO.replace("1883", "1884"))["kept"]
        assert {"listeners.mqtt.port", "mqtt.dropRefusedMessages", "mqtt.backlogOverflow", "mqtt.anonymousUser"} < kept
        assert directory.store == before
