"""Standalone components of the declaration registry."""

import pytest

from forebay.protocols.conduit.declarations.declaration_sender import DeclarationLog, LogEntry
from forebay.protocols.conduit.declarations.declared_qos import (
    UNSPECIFIED_QOS,
    DeclaredQos,
    declared_qos_properties,
    merge_qos,
    qos_conflict,
    read_declared_qos,
)
from forebay.protocols.conduit.declarations.events import ResourceSpec
from forebay.protocols.conduit.declarations.resources import CHOSEN_RIDS, ResourceTable
from forebay.protocols.conduit.declarations.sample_buffer import opens_at
from forebay.protocols.conduit.declarations.settings import DeclarationSettings
from forebay.protocols.conduit.errors import SettingError
from forebay.protocols.conduit.wire.messages import Period, PublisherDeclaration
from forebay.protocols.conduit.wire.properties import Durability, PropertyId, number_property


def test_declaration_log_is_read_in_order_without_removed_entries():
    log = DeclarationLog()
    serials = [log.add(PublisherDeclaration(rid)) for rid in range(100)]
    for serial in serials[10:]:
        log.remove(serial)
    assert log.after(0, 3) == [LogEntry(serial, PublisherDeclaration(serial - 1)) for serial in (1, 2, 3)]
    assert [entry.serial for entry in log.after(8, 100)] == [9, 10]
    assert log.after(50, 3) == []
    assert log.add(PublisherDeclaration(7)) == 101
    assert log.after(10, 3) == [LogEntry(101, PublisherDeclaration(7))]
    assert len(log._order) <= 40


@pytest.mark.parametrize(
    ("period", "now", "opens"),
    [
        pytest.param(None, 7.0, 7.0, id="always"),
        pytest.param(Period(0, 0, 0), 7.0, 7.0, id="no period"),
        pytest.param(Period(2000, 0, 0), 1.0, 3.0, id="from then on"),
        pytest.param(Period(1000, 2000, 500), 1.5, 2.0, id="before the first"),
        pytest.param(Period(1000, 2000, 500), 2.4, 2.4, id="within"),
        pytest.param(Period(1000, 2000, 500), 2.5, 4.0, id="between"),
        pytest.param(Period(0, 2000, 0), 2.5, 2.5, id="no duration"),
    ],
)
def test_opens_at_returns_the_next_time_within_a_period(period, now, opens):
    assert opens_at(period, 1.0, now) == pytest.approx(opens)


@pytest.mark.parametrize(
    "qos",
    [UNSPECIFIED_QOS, DeclaredQos(reliable=True), DeclaredQos(reliable=False, durability=Durability.TRANSIENT)],
    ids=str,
)
def test_declared_qos_round_trips_through_properties(qos):
    assert read_declared_qos(declared_qos_properties(qos)) == qos


def test_invalid_qos_property_value_is_read_as_none():
    assert read_declared_qos((number_property(PropertyId.DURABILITY, 9),)) is None


def test_unspecified_qos_fields_never_conflict():
    assert not qos_conflict(DeclaredQos(reliable=True), DeclaredQos(durability=Durability.PERSISTENT))
    assert qos_conflict(DeclaredQos(reliable=True), DeclaredQos(reliable=False))
    assert merge_qos(DeclaredQos(reliable=True), DeclaredQos(False, Durability.PERSISTENT)) == DeclaredQos(
        True, Durability.PERSISTENT
    )


def test_chosen_resource_id_is_deterministic_and_avoids_collisions():
    resources, others = ResourceTable(), ResourceTable()
    rid = resources.choose("/a")
    assert rid == others.choose("/a") <= CHOSEN_RIDS
    resources.hold(0, rid, ResourceSpec("/other", UNSPECIFIED_QOS))
    assert resources.choose("/a") == rid % CHOSEN_RIDS + 1
    resources.hold(0, 9999, ResourceSpec("/a", UNSPECIFIED_QOS))
    assert resources.choose("/a") == 9999


@pytest.mark.slow
def test_larger_resource_ids_are_chosen_when_the_small_ones_are_exhausted():
    resources = ResourceTable()
    for rid in range(1, CHOSEN_RIDS + 1):
        resources.hold(0, rid, ResourceSpec(f"/{rid}", UNSPECIFIED_QOS))
    assert resources.choose("/a") > CHOSEN_RIDS


def test_zero_declaration_batch_size_is_rejected():
    with pytest.raises(SettingError, match="batch is 0"):
        DeclarationSettings(batch=0)
