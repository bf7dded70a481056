"""Commands against one running quick start deployment, which all of these tests share."""

import json
import os
import signal

import pytest

from integration.cli.command import ARTICLES, forebay, started
from support.common.eventually import eventually
from support.common.ports import free_port

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="module")]

FILES = sorted(ARTICLES.glob("*.article"))


async def test_articles_are_offered_and_reach_the_peers(deployment):
    result = await deployment.outfeed("offer", *FILES[:20], "-o", "json")
    assert result.status == 0, result.err
    assert result.json() == {
        "offered": 20,
        "accepted": 20,
        "duplicate": 0,
        "no_peer": 0,
        "rejected": 0,
        "rejections": [],
    }
    await eventually(lambda: accepted(deployment, 20))
    shown = await deployment.outfeed("peers")
    assert [line.split()[:4] for line in shown.out.splitlines()[1:]] == [
        ["east", "connected", "20", "20"],
        ["west", "connected", "20", "20"],
    ]
    again = await deployment.outfeed("offer", FILES[0])
    assert [line.split() for line in again.out.splitlines()] == [
        ["offered", "accepted", "duplicate", "no", "peer", "rejected"],
        ["1", "0", "1", "0", "0"],
    ]


async def accepted(deployment, count):
    return all(peer["counters"]["accepted"] >= count for peer in (await deployment.peers()).values())


async def test_offer_names_a_file_that_exceeds_the_grpc_message_limit(deployment, tmp_path):
    (tmp_path / "huge.article").write_bytes(b"x" * 17_000_000)
    result = await deployment.outfeed("offer", FILES[0], tmp_path)
    assert result.status == 1
    assert f"{tmp_path}/huge.article: has an article over the gRPC limit of 16711680" in result.err


async def test_offer_exits_with_status_1_when_an_article_is_rejected(deployment):
    result = await deployment.outfeed("offer", "-", stdin=b"Subject: nothing else\r\n\r\nbody\r\n")
    assert result.status == 1
    assert "rejected: -: " in result.err
    assert "1 of 1 articles were rejected" in result.err


async def test_explain_shows_the_outcome_and_the_peers_that_want_an_article(deployment):
    result = await deployment.outfeed("explain", FILES[-1], "-o", "json")
    assert result.json()["outcome"] == "accepted"
    assert [(peer["peer"], peer["wanted"]) for peer in result.json()["peers"]] == [("east", True), ("west", True)]


async def test_paused_peer_spools_and_drains_articles_after_valkey_was_killed(deployment):
    await eventually(lambda: is_drained(deployment))  # of the articles of earlier tests
    assert "paused" in (await deployment.outfeed("pause", "west")).out
    os.kill(int((deployment.data / "valkey" / "default.main" / "lock").read_text().split()[0]), signal.SIGKILL)
    await deployment.running.logged("valkey is up", times=2)
    assert (await deployment.outfeed("offer", FILES[30])).status == 0
    await eventually(lambda: has_backlog(deployment, 1))
    assert (await deployment.outfeed("flush", "west")).status == 0
    assert (await deployment.outfeed("resume", "west", "-o", "json")).status == 0
    await eventually(lambda: has_backlog(deployment, 0))


async def is_drained(deployment):
    west = (await deployment.peers())["west"]
    return not (west["counters"]["queued"] or west["counters"]["in_flight"] or west["backlog"]["entries"])


async def has_backlog(deployment, entries):
    return (await deployment.peers())["west"]["backlog"]["entries"] == entries


async def test_dead_letter_list_and_replay_report_nothing_for_a_healthy_peer(deployment):
    assert (await deployment.outfeed("dead-letters", "west", "-o", "json")).json() == []
    assert (await deployment.outfeed("replay", "west")).out == "0 articles requeued for west\n"


async def test_pausing_an_unknown_peer_fails_with_not_found(deployment):
    result = await deployment.outfeed("pause", "nobody")
    assert result.status == 1
    assert result.err.startswith("Error: peer nobody not found")


async def test_top_prints_peers_periodically_until_interrupted(deployment):
    arguments = (
        "outfeed",
        "top",
        "west",
        "--interval",
        "0.1",
        "-o",
        "json",
        "--address",
        f"127.0.0.1:{deployment.port}",
    )
    async with started(*arguments) as top:
        await eventually(lambda: len(top.out) >= 3)
        assert await top.ended(signal.SIGINT) == 130
    assert [peer["name"] for peer in json.loads(top.out[0])["peers"]] == ["west"]


async def test_top_can_print_once_as_a_table(deployment):
    result = await deployment.outfeed("top", "--once", "--interval", "0.1")
    head, *rows = result.out.rstrip().split("\n\n")[-1].splitlines()
    assert {"state", "accepted", "refused", "rejected", "oldest"} <= set(head.split())
    assert sorted(row.split()[0] for row in rows) == ["east", "west"]


async def test_top_of_several_outfeeds_labels_each_peer_with_the_outfeed_address(deployment):
    addresses = [f"127.0.0.1:{deployment.port}", f"localhost:{deployment.port}"]
    options = [word for address in addresses for word in ("--address", address)]
    result = await forebay("top", "west", "--once", "--interval", "0.1", *options)
    rows = [line.split() for line in result.out.splitlines() if line.startswith("west")]
    assert sorted(row[-1] for row in rows) == addresses
    result = await forebay("outfeed", "top", "west", "--once", "--interval", "0.1", "-o", "json", *options)
    assert sorted(peer["outfeed"] for peer in json.loads(result.out)["peers"]) == addresses


async def test_top_once_fails_when_the_service_is_unavailable(deployment):
    result = await forebay("top", "--once", "--address", f"127.0.0.1:{free_port()}")
    assert result.status == 3


async def test_refusals_command_reports_none_for_a_peer_that_accepts_everything(deployment):
    result = await deployment.outfeed("refusals", "west")
    assert (result.status, result.out.splitlines()[0]) == (0, "no peer has refused anything")


async def test_a_second_process_on_the_same_data_is_refused(deployment):
    result = await forebay("up", "-f", deployment.files, "--data", deployment.data)
    assert result.status == 2
    assert f"is in use by process {deployment.running.process.process.pid}" in result.err


async def test_sighup_with_invalid_manifests_keeps_the_current_configuration(deployment):
    deployment.rewrite("peerfeeds.yaml", "reconnect:", "recnonect:")
    deployment.running.process.send(signal.SIGHUP)
    entry = await deployment.running.logged("reload failed, keeping the current configuration")
    assert "did you mean reconnect?" in entry["problems"][0]
    assert set(await deployment.peers()) == {"east", "west"}
    deployment.rewrite("peerfeeds.yaml", "recnonect:", "reconnect:")


async def test_apply_sends_the_files_to_all_services(deployment):
    uids = {name: peer["uid"] for name, peer in (await deployment.peers()).items()}
    deployment.rewrite("peerfeeds.yaml", "reconnect:", "window: 7\n  reconnect:")
    result = await forebay("apply", "-f", deployment.files, "--data", deployment.data)
    assert result.status == 0, result.err
    assert "revision 2" in result.out
    peers = await deployment.peers()
    assert {peer["window"] for peer in peers.values()} == {7}
    assert {name: peer["uid"] for name, peer in peers.items()} == uids


async def test_apply_reaches_the_running_services_while_another_is_down(deployment):
    down = f"127.0.0.1:{free_port()}"
    addresses = ("--address", down, "--address", f"127.0.0.1:{deployment.port}")
    deployment.rewrite("peerfeeds.yaml", "window: 7", "window: 9")
    result = await forebay("apply", "-f", deployment.files, "--data", deployment.data, *addresses)
    assert (result.status, "1 service did not get the files" in result.err, down in result.err) == (1, True, True)
    assert {peer["window"] for peer in (await deployment.peers()).values()} == {9}
    deployment.rewrite("peerfeeds.yaml", "window: 9", "window: 7")


async def test_sighup_applies_changed_manifests(deployment):
    deployment.rewrite("peerfeeds.yaml", "window: 7", "window: 8")
    deployment.running.process.send(signal.SIGHUP)
    await eventually(lambda: has_new_window(deployment))


async def has_new_window(deployment):
    return {peer["window"] for peer in (await deployment.peers()).values()} == {8}


async def test_top_names_each_service_of_the_process(deployment):
    result = await forebay("top", "--once", "--interval", "0.1", "--data", deployment.data, "-o", "json")
    names = {each["address"]: each["name"] for each in json.loads(result.out)["items"] if each["kind"] == "Outfeed"}
    assert sorted(names.values()) == ["east", "hub", "west"]
    assert names[f"127.0.0.1:{deployment.port}"] == "hub"
