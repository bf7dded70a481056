from ipaddress import ip_address
from random import Random

from forebay.announcer.wire.peer_messages import encode_peers
from forebay.pb.announcer.v1 import announcer_pb2 as pb

PORTS = (1, 127, 128, 255, 256, 6881, 16383, 16384, 32768, 65535)


def random_address(random):
    """Zeros are common, because they decide how an IPv6 address is abbreviated."""
    groups = [random.choice([bytes(2), bytes(2), b"\xff\xff", random.randbytes(2)]) for _ in range(8)]
    return b"".join(groups[: random.choice([2, 8])])


def test_encoded_peers_equal_their_messages():
    random = Random(1)
    addresses = [bytes(15) + b"\1", bytes(12) + b"\1\2\3\4", bytes(10) + b"\xff\xff\1\2\3\4", b"\xff" * 16]
    addresses += [random_address(random) for _ in range(500)]
    peers = [(each, random.choice(PORTS), random.choice([b"", random.randbytes(20)])) for each in addresses]
    expected = [pb.Peer(ip=str(ip_address(address)), port=port, peer_id=peer_id) for address, port, peer_id in peers]
    encoded = encode_peers((address + port.to_bytes(2), peer_id) for address, port, peer_id in peers)
    answer = pb.AnnounceAnswer.FromString(encoded)
    assert answer.SerializeToString() == pb.AnnounceAnswer(peers=expected).SerializeToString()
