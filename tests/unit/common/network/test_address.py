import pytest

from forebay.common.errors import AddressError, InsecureBindError
from forebay.common.network.address import Address, check_plaintext, parse_address


@pytest.mark.parametrize(
    ("text", "address"),
    [
        ("127.0.0.1:80", Address("127.0.0.1", 80)),
        ("localhost:0", Address("localhost", 0)),
        ("[::1]:443", Address("::1", 443)),
        ("unix:/run/forebay.sock", Address("unix:/run/forebay.sock", 0)),
    ],
)
def test_address_round_trips_through_parse_and_str(text, address):
    assert parse_address(text) == address
    assert str(address) == text


@pytest.mark.parametrize("text", ["", "host", ":80", "host:", "host:http", "host:65536", "host:-1", "host:٣"])
def test_malformed_address_error_shows_the_expected_format(text):
    with pytest.raises(AddressError, match=r"invalid address .*: expected host:port"):
        parse_address(text)


@pytest.mark.parametrize("host", ["127.0.0.1", "127.9.9.9", "::1", "localhost", "unix:/x"])
def test_plaintext_is_allowed_on_loopback(host):
    check_plaintext(Address(host, 1), allowed=False)


@pytest.mark.parametrize("host", ["0.0.0.0", "::", "192.0.2.1", "localhost.example"])
def test_plaintext_on_a_non_loopback_address_is_refused_with_a_remedy(host):
    with pytest.raises(InsecureBindError, match=r"tls\.crt.*127\.0\.0\.1.*insecure"):
        check_plaintext(Address(host, 1), allowed=False)


def test_plaintext_on_a_non_loopback_address_can_be_explicitly_allowed():
    check_plaintext(Address("0.0.0.0", 1), allowed=True)
