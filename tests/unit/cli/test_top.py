"""The rates and tables of `forebay top`."""

from types import SimpleNamespace

import pytest

from forebay.cli.options import DEFAULT_ADDRESS
from forebay.cli.rich_classes import PlainConsole
from forebay.cli.top.sampler import Sampler, readings
from forebay.cli.top.view import as_json, as_tables
from forebay.console.kinds.peer import peer_item
from forebay.console.kinds.queue import queue_item
from forebay.console.source import Ref
from forebay.pb.outfeed.v1.outfeed_pb2 import PeerStatus
from forebay.pb.store.v1.store_pb2 import QueueStatus


def queue(name, **fields):
    item = queue_item(Ref("Store", "default", "main"), QueueStatus(name=name, **fields))
    item.readings = readings(item, {}, 1)
    return item


def sampled(items):
    sampler = Sampler(DEFAULT_ADDRESS, None)
    sampler.items = items
    return [sampler]


def test_counters_become_rates_that_a_restart_does_not_make_negative():
    found = readings(queue("jobs", ready=7, counters={"published": 30}), {"published": 10, "acked": 5}, 2)
    assert found == {"total": 7, "ready": 7, "unacked": 0, "consumers": 0, "failed": 0, "published": 10, "acked": 0}


def test_screen_shows_the_longest_queues_that_fit_with_literal_names(capsys):
    queues = [queue(f"[bold]\n{number}", ready=number) for number in range(100)]
    PlainConsole(width=100).print(as_tables(sampled(queues), [], "now", height=10))
    lines = capsys.readouterr().out.splitlines()
    assert len(lines) == 10
    assert lines[3].startswith("[bold]\\")
    assert lines[3].split()[0].endswith("99")
    assert lines[-1] == "and 94 more"


def test_json_has_the_status_of_each_peer():
    peer = peer_item(Ref("Outfeed", "default", "hub"), PeerStatus(name="west"))
    assert [each["name"] for each in as_json(sampled([peer]), [], "now")["peers"]] == ["west"]


@pytest.mark.parametrize(("ports", "outfeeds"), [([1], [None]), ([1, 2], ["hub:1", "hub:2"])])
def test_json_names_the_outfeed_of_each_peer_if_there_are_several(ports, outfeeds):
    hub = Ref("Outfeed", "default", "hub")
    items = [peer_item(hub, PeerStatus(name="west"))]
    samplers = [SimpleNamespace(kind="Outfeed", address=f"hub:{port}", items=items, problems=()) for port in ports]
    assert [peer.get("outfeed") for peer in as_json(samplers, [], "now")["peers"]] == outfeeds
