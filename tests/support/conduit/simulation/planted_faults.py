"""Mistakes in the code that confirms, stores, counts and repeats. The simulation must notice each of them.

Each function returns a patch of the product, to be used as a context manager.
"""

from unittest.mock import AsyncMock, patch

from forebay.client.conduitservice.sample_counter import SampleCounter
from forebay.conduit.durable.manager import DurableManager
from forebay.protocols.conduit.deliver_call import DeliverCall
from forebay.protocols.conduit.reliability.ack_holds import AckHolds
from forebay.protocols.conduit.reliability.discards import DiscardTally
from forebay.protocols.conduit.reliability.publisher import Publisher
from forebay.protocols.conduit.reliability.publisher_route import PublisherRoute
from forebay.protocols.conduit.reliability.receive import ReceiveConduit
from forebay.protocols.conduit.reliability.writer import ConduitWriter
from forebay.protocols.conduit.wire.messages import DiscardAck


def loss_does_not_void_an_attempt():
    return _altered_reports(lambda report: report._replace(lost=0))


def several_resends_count_as_one():
    return _altered_reports(lambda report: report._replace(resends=min(report.resends, 1)))


def repetition_skips_the_first_untaken_sample():
    return _altered_reports(lambda report: report._replace(taken=report.taken + 1))


def repetition_is_not_counted():
    record = DeliverCall.record

    def record_without_counting(call, report):
        verdict = record(call, report)
        call.attempts -= verdict.must_repeat
        return verdict

    return patch.object(DeliverCall, "record", record_without_counting)


def discards_are_ignored():
    return patch.object(DiscardTally, "add", lambda *_: None)


def any_subscriber_confirms_a_durable_call():
    return patch.object(Publisher, "require_storage", lambda *_: None)


def suspended_peer_counts_as_having_acknowledged():
    return patch.object(PublisherRoute, "suspended_conduits", lambda _: [])


def confirmation_in_the_stream_covers_later_batches():
    def is_confirmed(counter, position, _count):
        return bool(counter._confirmed_positions) and position >= counter._confirmed_positions.start

    return patch.object(SampleCounter, "is_confirmed", is_confirmed)


def peer_is_acknowledged_before_redis_has_its_samples():
    return patch.object(AckHolds, "take", lambda *_: None)


def client_is_confirmed_before_redis_has_its_samples():
    return patch.object(DurableManager, "stored", AsyncMock())


def arrival_report_omits_discards():
    arrival_report = ReceiveConduit.arrival_report

    def report_without_discards(conduit, withheld):
        report = arrival_report(conduit, withheld)
        return report.ack if isinstance(report, DiscardAck) else report

    return patch.object(ReceiveConduit, "arrival_report", report_without_discards)


def blocked_writes_are_not_reported_as_lost():
    return patch.object(ConduitWriter, "leave", lambda writer, peer: writer.conduit.leave(peer))


def _altered_reports(alter):
    record = DeliverCall.record
    return patch.object(DeliverCall, "record", lambda call, report: record(call, alter(report)))
