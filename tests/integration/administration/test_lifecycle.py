"""Everyday mistakes with the configuration of a Store or an Outfeed, and the commands that undo them."""

import shutil
import signal

import pytest

from forebay.client import ConfigClient
from forebay.runtime import ConfigDocument
from forebay.runtime.config.document import encode
from integration.cli.command import forebay
from support.common.eventually import eventually

pytestmark = pytest.mark.slow

store_only = pytest.mark.parametrize("deployment", ["store"], indirect=True)
outfeed_only = pytest.mark.parametrize("deployment", ["outfeed"], indirect=True)


async def assert_delivers(deployment, name, count=10):
    await deployment.workload.drain()
    assert deployment.workload.delivered_to(name) == count


def changes(result):
    found = result.json()[0]["changes"]
    return {each["name"]: (each["action"], each["messages"]) for each in found if each["action"] != "unchanged"}


async def test_partial_apply_detaches_data_and_full_apply_adopts_it(populated):
    result = await populated.apply(only=["service"])
    assert "10 messages are retained" in result.out
    assert "no longer served: orders" in result.err
    assert await populated.workload.depths() == {}
    assert "orders (10 messages)" in (await populated.degradations())["DetachedData"]
    assert 'name="orders"} 10.0' in await populated.page("metrics")
    assert "data detached" in populated.log()
    assert changes(await populated.apply("-o", "json")) == {"orders": ("adopt", 10)}
    assert "DetachedData" not in await populated.degradations()
    assert not (populated.root / "elsewhere").exists()
    await assert_delivers(populated, "orders")


async def test_a_dry_run_changes_nothing_and_a_merge_removes_nothing(populated):
    populated.spec["storage"] = {"detachedRetention": "1d"}
    populated.configure("bills")
    before = (await populated.status()).revision, (populated.directory / "catalog.json").read_bytes()
    planned = changes(await populated.apply("--dry-run", "-o", "json"))
    assert planned == {"main": ("change", 0), "orders": ("detach", 10), "bills": ("add", 0)}
    assert ((await populated.status()).revision, (populated.directory / "catalog.json").read_bytes()) == before
    assert changes(await populated.apply("--merge", "-o", "json", only=["bills"])) == {"bills": ("add", 0)}
    await populated.workload.send("bills")
    populated.configure("orders", "bills")
    await populated.restart()
    assert await populated.workload.depths() == {"orders": 10, "bills": 1}


async def test_data_detached_by_a_name_typo_is_adopted_after_restart_with_new_uids(populated):
    populated.configure("ordres")
    await populated.restart()
    assert [(each["name"], each["messages"], each["adoptable"]) for each in await populated.detached()] == [
        ("orders", 10, True)
    ]
    await populated.stop(signal.SIGKILL)
    populated.configure("orders")
    populated.new_uids()
    await populated.start()
    assert [status.uid for status in await populated.workload.statuses()] == [f"{populated.uid_prefix}-orders"]
    assert await populated.detached() == []
    await assert_delivers(populated, "orders")


async def test_detached_data_can_be_reattached_under_another_name_or_purged(populated):
    populated.configure("sales")
    await populated.apply()
    await populated.workload.send("sales", "sales")
    refused = await populated.command("detached", "reattach", "orders", "--to", "sales", status=1)
    assert "holds 2 messages" in refused.err
    assert "target: " in (await populated.command("detached", "reattach", "orders", "--to", "../X", status=1)).err
    await populated.command("detached", "reattach", "orders", "--to", "sales", "--swap")
    await populated.restart()
    assert "reattach it" in (await populated.command("detached", "list")).out
    assert "To delete 2 messages" in (await populated.command("detached", "purge", "sales", status=1)).err
    assert "Purged 2 messages" in (await populated.command("detached", "purge", "sales", "--yes")).out
    assert 'forebay_detached_purged_messages_total{reason="command"} 2.0' in await populated.page("metrics")
    await assert_delivers(populated, "sales")


async def test_detached_data_is_deleted_when_its_retention_expires(populated):
    populated.spec["storage"] = {"detachedRetention": "1s"}
    populated.configure()
    await populated.apply()

    async def expired():
        return "DetachedDataExpired" in await populated.degradations()

    await eventually(expired)
    populated.configure("orders")
    await populated.apply()
    assert await populated.workload.depths() == {"orders": 0}


async def test_a_lost_catalog_loses_no_message(populated):
    await populated.stop()
    (populated.directory / "catalog.json").write_text("{")
    refused = await forebay("up", "-f", populated.files, "--data", populated.data)
    assert (refused.status, "catalog.json is damaged" in refused.err) == (1, True)
    (populated.directory / "catalog.json").unlink()
    populated.new_uids()
    await populated.start()
    (found,) = await populated.detached()
    await populated.command("detached", "reattach", found["id"], "--to", "orders")
    await assert_delivers(populated, "orders")


@store_only
async def test_immutable_field_edited_while_stopped_is_rejected_until_data_is_purged(populated):
    populated.configure("orders", durable=False)
    await populated.restart()
    assert await populated.refused() == ["spec.durable"]
    assert await populated.workload.depths() == {"orders": 10}
    await populated.apply(only=["service"])
    assert "detached purge" in (await populated.apply(status=1)).out
    await populated.command("detached", "purge", "orders", "--yes")
    assert not await populated.refused()
    assert await populated.workload.depths() == {"orders": 0}


@store_only
async def test_a_queue_directory_that_has_vanished_is_reported_until_the_loss_is_cleared(populated):
    await populated.stop()
    shutil.rmtree(populated.directory / "data" / "queues")
    await populated.start()
    await populated.restart()
    assert "DataMissing" in await populated.degradations()
    assert 'forebay_data_missing{name="orders"} 1.0' in await populated.page("metrics")
    assert "loss: StoreQueue 'orders'" in (await populated.command("store", "status")).out
    for command in ("list", "clear"):
        assert "DataMissing" in (await populated.command("losses", command)).out
    await populated.restart()
    assert "DataMissing" not in await populated.degradations()


@store_only
async def test_the_directory_of_a_mistyped_service_is_reported(populated):
    former, populated.namespace = populated.directory, "defualt"  # codespell:ignore
    populated.write()
    await populated.restart()
    assert f'"directory": "{former}"' in populated.log()


@outfeed_only
async def test_peer_with_invalid_password_queues_articles_until_it_is_corrected(populated):
    populated.workload.peers["orders"].login = (b"feeder", b"word")
    populated.secrets = {"password": "wo\nrd"}
    auth = {"username": "feeder", "passwordFrom": {"secretRef": {"name": "secret", "key": "password"}}}
    populated.configure("orders", auth=auth, tls={"mode": "none"})
    validated = await forebay("validate", "-f", populated.files)
    assert (validated.status, "orders.yaml:1: Peerfeed/orders: spec.auth.passwordFrom" in validated.err) == (1, True)
    await populated.restart()
    await populated.workload.send("orders")
    (peer,) = await populated.workload.statuses()
    assert (peer.counters.queued, peer.reason.startswith("misconfigured: spec.auth")) == (11, True)
    assert "PeerMisconfigured" in await populated.degradations()
    populated.secrets = {"password": "word\r\n"}
    populated.write()
    assert changes(await populated.apply("-o", "json")) == {"orders": ("change", 0)}
    await assert_delivers(populated, "orders", 11)


def document_of(deployment, revision):
    return ConfigDocument(revision, tuple(each for file in deployment.manifests().values() for each in file))


async def restart_as_pod(deployment):
    await deployment.stop()
    (deployment.root / "revision").write_text("1")
    (deployment.root / "document").write_bytes(encode(document_of(deployment, 1)))
    await deployment.start(
        "serve", deployment.workload.kind.lower(), "--config", deployment.root, "--name", f"{deployment.namespace}/main"
    )


async def test_a_pod_adopts_a_restored_volume_but_not_the_data_of_a_deleted_resource(populated):
    populated.namespace = "restored"
    populated.new_uids()
    await restart_as_pod(populated)
    assert await populated.workload.depths() == {"orders": 10}
    document = document_of(populated, 2)
    document.manifests[-1]["metadata"]["uid"] = "created-again"
    async with ConfigClient.connect(populated.address) as client:
        await client.apply(document)
    assert await populated.workload.depths() == {"orders": 0}
    assert [(each["messages"], each["adoptable"]) for each in await populated.detached()] == [(10, False)]


async def test_a_renamed_resource_gets_the_backlog_when_the_old_one_is_pruned(populated):
    populated.new_uids()
    await restart_as_pod(populated)
    populated.children["prod-orders"] = dict(populated.children["orders"])
    if populated.workload.kind == "Store":
        populated.children["prod-orders"]["queueName"] = served_as = "orders"
    else:
        served_as = "prod-orders"
        populated.workload.peers[served_as] = populated.workload.peers["orders"]
    both = document_of(populated, 2)
    del populated.children["orders"]
    async with ConfigClient.connect(populated.address) as client:
        await client.apply(both)
        await client.apply(document_of(populated, 3))
    assert await populated.workload.depths() == {served_as: 10}
    assert not await populated.detached()
    assert not await populated.refused()
    await assert_delivers(populated, served_as)


async def test_a_resource_that_is_invalid_at_start_keeps_receiving(populated):
    populated.configure("orders", **{"maxLength": -1} if populated.workload.kind == "Store" else {"groups": ["to.["]})
    populated.new_uids()
    await restart_as_pod(populated)
    assert await populated.refused()
    await populated.workload.send("orders", "bills")
    assert await populated.workload.depths() == {"orders": 11}
