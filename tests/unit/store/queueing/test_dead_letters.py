"""Dead letters: history, TTL and cycles."""

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.queueing.dead_letters import deaths
from forebay.store.queueing.dead_letters.deaths import EXPIRED, MAXLEN, REJECTED, make_dead_letter, origin, would_cycle


def serialized(**fields):
    return pb.Message(**fields).SerializeToString()


def history(message):
    return [(death.queue, death.reason, death.count) for death in message.deaths]


def dead_letter_again(message, queue, reason, now=2000):
    return make_dead_letter(message.SerializeToString(), queue, reason, "dead", now)


def test_dead_letter_keeps_the_content_and_gets_a_new_address_and_history():
    content = serialized(address="a.b", body=b"x", headers={"h": "v"}, priority=3, publisher="p", number=9, ttl_ms=77)
    message = make_dead_letter(content, "q", EXPIRED, "dead", 1000)
    assert (message.address, message.body, message.headers["h"], message.priority) == ("dead", b"x", "v", 3)
    assert (message.publisher, message.number, message.HasField("ttl_ms")) == ("", 0, False)
    (death,) = message.deaths
    expected = pb.Death(
        queue="q", reason=EXPIRED, count=1, first_ms=1000, last_ms=1000, address="a.b", original_ttl_ms=77
    )
    assert death == expected


def test_repeated_dead_lettering_increments_its_history_entry_and_moves_it_first():
    message = make_dead_letter(serialized(address="a"), "q", REJECTED, "dead", 1000)
    message = dead_letter_again(message, "wait", EXPIRED)
    message = dead_letter_again(message, "q", REJECTED, 3000)
    assert history(message) == [("q", REJECTED, 2), ("wait", EXPIRED, 1)]
    assert (message.deaths[0].first_ms, message.deaths[0].last_ms) == (1000, 3000)
    message = dead_letter_again(message, "q", MAXLEN)
    assert history(message) == [("q", MAXLEN, 1), ("q", REJECTED, 2), ("wait", EXPIRED, 1)]


def test_history_records_a_zero_ttl_and_clears_it_at_the_next_dead_lettering():
    message = make_dead_letter(serialized(address="a", ttl_ms=0), "q", EXPIRED, "dead", 1)
    assert message.deaths[0].HasField("original_ttl_ms")
    message = dead_letter_again(message, "q", EXPIRED)
    assert not message.deaths[0].HasField("original_ttl_ms")


def test_dead_letter_loop_without_a_rejection_is_detected_as_a_cycle():
    def deaths(*pairs):
        return [pb.Death(queue=queue, reason=reason) for queue, reason in pairs]

    assert not would_cycle([], "a")
    assert not would_cycle(deaths(("b", EXPIRED)), "a")
    assert would_cycle(deaths(("a", MAXLEN)), "a")
    assert would_cycle(deaths(("b", EXPIRED), ("a", EXPIRED)), "a")
    assert not would_cycle(deaths(("b", EXPIRED), ("a", REJECTED)), "a")
    assert not would_cycle(deaths(("b", REJECTED), ("a", EXPIRED)), "a")
    assert would_cycle(deaths(("b", EXPIRED), ("a", EXPIRED), ("c", REJECTED)), "a")


def test_origin_returns_the_publisher_and_number_of_a_stored_message():
    assert origin(serialized(publisher="p", number=7)) == (b"p", 7)
    assert origin(serialized()) == (b"", 0)
    assert deaths.DELIVERY_LIMIT == pb.DEATH_REASON_DELIVERY_LIMIT
