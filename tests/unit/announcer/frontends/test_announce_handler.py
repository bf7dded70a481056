import pytest

from forebay.announcer.access import AccessList, AccessMode
from forebay.announcer.announce import Event
from forebay.announcer.errors import RefusedError
from forebay.announcer.forwarding.load_control import Refusal, RefusalReason
from forebay.announcer.swarms.swarm_stats import EMPTY_STATS
from support.announcer.swarms import NOW, announce, make_announce_handler, padded_id


class RecordingForwarder:
    """Records calls instead of forwarding."""

    def __init__(self, refusal=None):
        self.refusal = refusal
        self.calls = []

    def __call__(self, announce, knows, now):
        initial = not knows(announce)
        self.calls.append((announce, initial))
        return self.refusal if initial else None


@pytest.mark.parametrize(
    ("requested", "event", "expected"),
    [
        pytest.param(None, Event.NONE, 50, id="not-told"),
        pytest.param(7, Event.NONE, 7, id="some"),
        pytest.param(0, Event.NONE, 0, id="none"),
        pytest.param(200, Event.STARTED, 200, id="most"),
        pytest.param(10**9, Event.NONE, 200, id="too-many"),
        pytest.param(50, Event.STOPPED, 0, id="stopped"),
    ],
)
def test_numwant_defaults_to_50_and_is_capped_at_200(requested, event, expected):
    assert make_announce_handler().numwant(announce(numwant=requested, event=event)) == expected


@pytest.mark.parametrize(("mode", "torrent"), [(AccessMode.DENY, "listed"), (AccessMode.ALLOW, "other")])
def test_a_torrent_that_is_not_permitted_is_refused(mode, torrent):
    forwarder = RecordingForwarder()
    handler = make_announce_handler(access=AccessList(mode, [padded_id("listed")]), forward=forwarder)
    with pytest.raises(RefusedError, match="not tracked here") as caught:
        handler.register(announce(torrent=torrent), NOW)
    assert (caught.value.retry_after, forwarder.calls, handler.table.peers) == (None, [], 0)


def test_swarm_of_a_newly_denied_torrent_is_hidden_from_scrapes_and_other_announcers():
    handler = make_announce_handler()
    handler.register(announce(), NOW)
    handler.access = AccessList(AccessMode.DENY, [padded_id("torrent")])
    assert handler.scrape([padded_id("torrent")]) == [EMPTY_STATS]
    with pytest.raises(RefusedError, match="not tracked here"):
        handler.handle(announce(via=handler.id + bytes(len(handler.id))), NOW, lambda *_: None)


def test_announces_are_forwarded_with_a_clients_first_marked_initial():
    forwarder = RecordingForwarder()
    handler = make_announce_handler(forward=forwarder)
    sent = [announce(1), announce(1), announce(2), announce(1, "other")]
    for each in sent:
        handler.register(each, NOW)
    assert forwarder.calls == list(zip(sent, [True, False, True, True], strict=True))


def test_refused_first_announce_does_not_register_the_peer():
    handler = make_announce_handler(forward=RecordingForwarder(Refusal(RefusalReason.QUEUE_FULL, 300.0)))
    for _ in range(2):
        with pytest.raises(RefusedError, match="busy") as caught:
            handler.register(announce(1), NOW)
        assert (caught.value.retry_after, handler.table.peers) == (300.0, 0)


def test_scrape_returns_empty_stats_for_an_unknown_torrent():
    handler = make_announce_handler()
    handler.register(announce(1, left=0), NOW)
    assert handler.scrape([padded_id("other"), padded_id("torrent")]) == [EMPTY_STATS, (1, 0, 0, 0)]
