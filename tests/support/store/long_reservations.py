"""A Store for tests whose workers must reconnect in time, also on a busy machine."""

from functools import partial

from forebay.store.queueing.delivery import reservations
from support.common.harness import Factory
from support.store.server import StoreServer

RESERVATION_SECONDS = 30.0
"""After a crash, new jobs wait this long too."""


def _create(factory: Factory):
    reservations.RESERVATION_SECONDS = RESERVATION_SECONDS
    return factory()


class LongReservationServer(StoreServer):
    def factory(self) -> Factory:
        return partial(_create, super().factory())
