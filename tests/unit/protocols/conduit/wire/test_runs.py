"""A run holds exactly what the general decoder finds in its datagrams."""

from random import Random

import pytest

from forebay.protocols.conduit.wire.decoder import decode
from forebay.protocols.conduit.wire.encoder import conduit_marker, encode
from forebay.protocols.conduit.wire.messages import Data, Fragment
from forebay.protocols.conduit.wire.runs import read_fragment_run, read_sample_run

TOTAL = 100


def datagram(messages):
    out = bytearray(conduit_marker(messages[0].conduit))
    for message in messages:
        encode(out, message)
    return bytes(out)


def random_previous(random, mask):
    number = random.choice([0, 125, 16380, (1 << 21) - 3, mask - 2, random.getrandbits(28)]) & mask
    return Data(random.choice([0, 1, 9]), True, False, number, random.choice([1, -3, 5000]), None, bytes(130))


def damage(random, datagrams):
    """Lose, repeat, cut or change one datagram, or none."""
    at = random.randrange(len(datagrams))
    data = datagrams[at]
    offset = random.randrange(min(len(data), 20))
    changed = data[:offset] + bytes([data[offset] ^ 1 << random.randrange(8)]) + data[offset + 1 :]
    datagrams[at : at + 1] = random.choice([[data], [], [data, data], [data[:offset]], [data + b"G"], [changed]])


def decoded_run(datagrams, previous, bits, unwrap):
    """Return the samples of each datagram of the run according to the general decoder. `unwrap` finds them."""
    run, first = [], previous.number + 1
    for data in datagrams:
        messages, malformed = decode(data, bits)
        found = unwrap(messages)
        expected = [
            previous._replace(number=number % (1 << bits), s=each.s, payload=each.payload)
            for number, each in enumerate(found, first)
        ]
        # Flags that the general decoder ignores end a run too.
        if malformed or not found or found != expected or datagram(messages) != data:
            break
        run.append(found)
        first += len(found)
    return run


def content(samples):
    return [each.payload for each in samples], any(each.s for each in samples)


@pytest.mark.parametrize("bits", [7, 14, 28])
def test_run_of_samples_matches_the_general_decoder(bits):
    random, mask = Random(bits), (1 << bits) - 1

    def unwrap(messages):
        return messages if all(type(each) is Data for each in messages) else []

    for _ in range(200):
        previous = random_previous(random, mask)
        samples = [
            previous._replace(
                number=previous.number + 1 + at & mask,
                s=random.random() < 0.1,
                payload=random.randbytes(random.choice([0, 1, 5, 127, 128, 300])),
            )
            for at in range(9)
        ]
        datagrams = [datagram(samples[at : at + 3]) for at in (0, 3, 6)]
        damage(random, datagrams)
        expected = decoded_run(datagrams, previous, bits, unwrap)
        assert list(read_sample_run(datagrams, previous, mask)) == list(map(content, expected))


@pytest.mark.parametrize("bits", [7, 14, 28])
def test_run_of_fragments_matches_the_general_decoder(bits):
    random, mask = Random(bits), (1 << bits) - 1

    def unwrap(messages):
        match messages:
            case [Fragment(base, total, Data() as chunk)] if (base, total, len(chunk.payload)) == (5, TOTAL, 130):
                return [chunk]
        return []

    for _ in range(200):
        previous = random_previous(random, mask)
        chunks = [
            previous._replace(
                number=previous.number + at & mask, s=random.random() < 0.2, payload=random.randbytes(130)
            )
            for at in range(1, 6)
        ]
        datagrams = [datagram([Fragment(5, TOTAL, chunk)]) for chunk in chunks]
        damage(random, datagrams)
        expected = [chunk for (chunk,) in decoded_run(datagrams, previous, bits, unwrap)]
        assert read_fragment_run(datagrams, 5, TOTAL, previous, mask) == content(expected)
