"""Addresses in the form of a URL."""

import traceback

import pytest

from forebay.client import OutfeedClient, Store
from forebay.client.sync import SyncStore
from forebay.client.urls import Destination, parse_destination
from forebay.common.errors import AddressError


@pytest.mark.parametrize(
    ("url", "expected"),
    [
        ("host:1", Destination("host:1")),
        ("grpc://host:1/", Destination("host:1")),
        ("grpcs://app:a%40b@[::1]:1/shop", Destination("[::1]:1", "app", "a@b", "shop")),
        ("grpc://app:a/b:@c#@host:1/%2F", Destination("host:1", "app", "a/b:@c#", "/")),
    ],
)
def test_url_gives_the_address_the_login_and_the_virtual_host(url, expected):
    assert parse_destination(url, has_tls=True) == expected


def test_arguments_replace_the_parts_of_a_url():
    destination = parse_destination("grpc://app:old@host:1/shop", has_tls=False, password="new", virtual_host="lab")
    assert destination == Destination("host:1", "app", "new", "lab")
    assert "new" not in repr(destination)


@pytest.mark.parametrize("connect", [Store.connect, SyncStore, OutfeedClient.connect])
@pytest.mark.parametrize(
    "address",
    [
        "amqp://app:hunter2@host:5672",
        "grpc://app:hunter2@host",
        "grpc://app:hunter2",
        "grpc://host:1/?password=hunter2",
        "app:hunter2@host:1",
        b"grpc://app:hunter2@host:1",
    ],
)
def test_error_for_an_invalid_address_shows_no_password(connect, address):
    with pytest.raises(AddressError) as raised:
        connect(address)
    assert "hunter2" not in "".join(traceback.format_exception(raised.value))


def test_client_of_a_service_without_logins_refuses_one():
    with pytest.raises(AddressError, match=r"^the URL of host:1 has a login"):
        OutfeedClient.connect("grpc://app:hunter2@host:1")
