"""Which samples a peer still owes, at the edges of what it has acknowledged."""

import pytest

from forebay.protocols.conduit.reliability.discards import DiscardTally
from forebay.protocols.conduit.reliability.publisher import Publisher, PublisherSettings
from forebay.protocols.conduit.reliability.receipts import Origin, OriginLog

PEER = 3


@pytest.mark.parametrize("fragmented", [False, True])
@pytest.mark.parametrize("acked", [13, 14])
def test_run_is_owed_until_its_last_number_is_acknowledged(acked, fragmented):
    publisher = Publisher(0, PublisherSettings(7))
    origin, log = Origin(publisher, "/a", (PEER,), DiscardTally(1)), OriginLog()
    log.add(origin, 10, 14, 100, fragmented=fragmented)
    last = (100, 101) if fragmented else (103, 104)
    is_owed = acked < 14
    assert list(log.unacknowledged(PEER, acked, publisher)) == [(origin, last)] * is_owed
    assert list(log.forfeit(PEER, acked).items()) == [(origin, 1)] * is_owed
    assert list(log.forfeited) == [(PEER, acked, 14)] * is_owed
