"""Repeated client events are merged without hiding the cause of a failed login."""

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.listeners.events import MAX_EVENTS, ClientEvents


def recorded(reason, messages):
    events = ClientEvents()
    for message in messages:
        events.add("127.0.0.1", pb.ClientEvent(reason=reason, message=message))
    return [(event.message, event.count) for event in events.newest_first()]


def test_failed_logins_from_one_host_keep_their_own_causes():
    shop = "wrong password for 'shop'"
    billing = "wrong password for 'billing'"
    assert recorded("LOGIN_FAILED", [shop, billing, shop]) == [(shop, 2), (billing, 1)]


def test_other_events_of_one_client_are_merged_whatever_their_messages():
    assert recorded("ACCESS_DENIED", ["topic a", "topic b"]) == [("topic b", 2)]


def test_a_client_that_tries_many_names_displaces_no_other_events():
    events = ClientEvents()
    events.add("127.0.0.1", pb.ClientEvent(reason="ACCESS_DENIED", message="same host"))
    events.add("127.0.0.2", pb.ClientEvent(reason="LOGIN_FAILED", message="other host"))
    for number in range(MAX_EVENTS + 1):
        events.add("127.0.0.1", pb.ClientEvent(reason="LOGIN_FAILED", message=f"user {number}"))
    messages = [event.message for event in events.newest_first()]
    assert messages[0] == f"user {MAX_EVENTS}"
    assert messages[-2:] == ["other host", "same host"]
