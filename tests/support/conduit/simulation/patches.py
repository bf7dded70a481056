"""Replaces the clocks, the sources of randomness and the network of the product, and observes its subscriptions."""

import logging
import sys
import time
from contextlib import ExitStack, contextmanager
from functools import cache
from unittest.mock import patch

import structlog

from forebay.client.conduit import Subscription
from forebay.conduit.durable.subscription import DurableSubscription
from forebay.conduit.streams.subscriber_queue import SubscriberQueue
from forebay.protocols.conduit.transport.incarnation_counter import INCARNATIONS
from support.conduit.simulation.checks import checking_patches
from support.conduit.simulation.checks.facts import is_excused_now
from support.store.simulation.loop import PROCESS

TRANSPORT = "forebay.protocols.conduit.transport"
SIMULATED_PACKAGES = ("forebay.protocols.conduit.", "forebay.conduit.", "forebay.client.conduit")
SMALL_LIMITS = {
    "forebay.client.conduit.publisher.UNSPILL_BATCH": 3,
    "forebay.client.conduitservice.drain_calls.MAX_SEPARATE_CALLS": 2,
    "forebay.conduit.durable.subscription.BATCH": 3,
    "forebay.conduit.durable.subscription.BUFFER_SAMPLES": 24,
    "forebay.conduit.streams.publish_stream.BATCHES_PER_TURN": 3,
    "forebay.conduit.streams.publish_stream.MAX_UNSENT_OUTCOMES": 8,
    "forebay.protocols.conduit.reliability.discards.MAX_RANGES": 4,
    "forebay.protocols.conduit.reliability.receive.MAX_DISCARDED_RANGES": 2,
    "forebay.protocols.conduit.reliability.transmit.MAX_REPEATED_DISCARDS": 1,  # It must stay below the previous one.
}


@contextmanager
def simulated(world):
    loop = world.loop
    random = loop.random
    *other_defaults, _clock = SubscriberQueue.__init__.__defaults__
    patches = [
        patch.multiple(time, monotonic=loop.read_clock, time=loop.wall, time_ns=lambda: int(loop.wall() * 1e9)),
        patch("forebay.client.conduit.gatherer.monotonic", loop.read_clock),
        patch.object(SubscriberQueue.__init__, "__defaults__", (*other_defaults, loop.read_clock)),
        patch.multiple(INCARNATIONS, _wall=loop.wall, _latest=-1),
        patch(f"{TRANSPORT}.node_runtime.SystemRandom", lambda: random),
        patch("forebay.client.retrying.Random", lambda: random),
        patch("forebay.shovel.sender.Random", lambda: random),
        patch("os.urandom", random.randbytes),
        patch("secrets.token_bytes", random.randbytes),
        patch(f"{TRANSPORT}.socket_engine.open_unicast", world.udp.open),
        patch(f"{TRANSPORT}.membership.open_group", world.udp.open_group),
        patch.multiple(f"{TRANSPORT}.network_watch", has_route=lambda _: True, is_unassigned=lambda _: False),
        patch("forebay.client.service_client.open_channel", world.grpc.open_channel),
        patch.object(SubscriberQueue, "put", _observed(SubscriberQueue.put, world.ledger)),
        patch.object(Subscription, "take", _observed(Subscription.take, world.ledger)),
        *_observed_archives(world.ledger),
        *(patch(name, limit) for name, limit in SMALL_LIMITS.items() if world.plan.has_small_limits),
    ]
    with ExitStack() as stack:
        for replacement in patches:
            stack.enter_context(replacement)
        for replacement in checking_patches(world):
            stack.enter_context(replacement)
        stack.enter_context(_repeatable_hashes())
        stack.enter_context(_captured_logs(world))
        yield


def _observed(take, ledger):
    def take_and_record(queue, delivery):
        taken = take(queue, delivery)
        ledger.record_taken(queue, delivery.payloads[:taken], PROCESS.get().machine)
        return taken

    return take_and_record


def _observed_archives(ledger):
    take, release = DurableSubscription.__call__, DurableSubscription._release

    def take_and_record(subscription, delivery):
        taken = take(subscription, delivery)
        ledger.record_buffered(subscription, delivery.payloads[:taken])
        if is_excused_now(subscription):
            ledger.excuse(subscription)
        return taken

    def excuse_and_release(subscription, count):
        if is_excused_now(subscription):
            ledger.excuse(subscription)
        release(subscription, count)

    yield patch.object(DurableSubscription, "__call__", take_and_record)
    yield patch.object(DurableSubscription, "_release", excuse_and_release)


@contextmanager
def _repeatable_hashes():
    """Hash the product's objects by first use instead of by address, so that their sets iterate alike in every run."""
    numbers = {}
    hashed = []  # Keeps the objects alive, so that no address is used twice.

    def number_of(instance):
        try:
            return numbers[id(instance)]
        except KeyError:
            hashed.append(instance)
            return numbers.setdefault(id(instance), len(numbers))

    for kind in _classes_hashed_by_address():
        kind.__hash__ = number_of
    try:
        yield
    finally:
        for kind in _classes_hashed_by_address():
            del kind.__hash__


@cache
def _classes_hashed_by_address():
    modules = [module for name, module in sys.modules.items() if name.startswith(SIMULATED_PACKAGES)]
    return [
        member
        for module in modules
        for member in vars(module).values()
        if isinstance(member, type) and member.__module__ == module.__name__ and member.__hash__ is object.__hash__
    ]


@contextmanager
def _captured_logs(world):
    """Add the logs of the services and of the client library to the log of the world."""

    def record(line):
        if process := PROCESS.get():
            world.log(f"{process.machine.name}: {line}")

    def record_service_event(_logger, _level, event):
        record(event)
        raise structlog.DropEvent

    def record_library_event(_logger, _level, event, fields, exc_info=False):
        record({"event": event, **fields})

    configuration = structlog.get_config()
    structlog.configure(processors=[record_service_event], cache_logger_on_first_use=False)
    logging.disable(logging.CRITICAL)
    try:
        with patch("forebay.common.library_log.LibraryLogger._log", record_library_event):
            yield
    finally:
        logging.disable(logging.NOTSET)
        structlog.configure(**configuration)
