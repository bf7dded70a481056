"""A crash between the writes of two priority levels makes no missing message look like a duplicate."""

import pytest

from forebay.store.queueing.publishing.publisher_sequences import PublisherSequences
from support.common.power_loss import PowerLossDisk
from support.store.backing_queues import Stores


@pytest.mark.parametrize("written", [0, 1])
async def test_mark_written_to_only_one_priority_level_is_ignored_on_recovery(written):
    stores = Stores(PowerLossDisk())
    queue = await stores.open_levels(1)
    queue.mark(b"known", 3)
    queue.write(queue.take())
    queue.mark(b"known", 7)
    queue.mark(b"new", 2)
    level = queue._levels[written]
    level.write(level.take())
    reopened = await Stores(stores.disk.after_power_loss()).open_levels(1)
    assert reopened.marks() == {b"known": 3}


def test_numbers_between_recovered_messages_are_not_treated_as_duplicates():
    numbers = PublisherSequences(lambda name, value: None)
    numbers.restore({b"p": 3}, [(b"p", 6), (b"p", 4)])
    assert numbers.known(b"p", 0, range(9)) == {0, 1, 2, 3, 4, 6}
