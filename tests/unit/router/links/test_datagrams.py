from forebay.router.links.datagrams import Datagram, DatagramCodec, Kind


def test_datagram_decodes_only_if_unmodified_and_with_the_right_key():
    codec = DatagramCodec(b"secret")
    datagram = Datagram(Kind.SEGMENT, True, 2**63, 7, 5, b"payload")
    data = codec.seal(codec.header(datagram) + datagram.payload)
    assert codec.decode(data) == datagram
    assert DatagramCodec(b"other").decode(data) is None
    for position in range(len(data)):
        assert codec.decode(data[:position] + bytes([data[position] ^ 1]) + data[position + 1 :]) is None
    assert codec.decode(b"") is None
    assert codec.decode(data[:20]) is None


def test_authenticated_datagram_with_an_invalid_header_is_discarded():
    codec = DatagramCodec(b"secret")
    for content in (b"XXX" + bytes(27), b"FR1\x09" + bytes(26)):
        assert codec.decode(codec.seal(content)) is None
