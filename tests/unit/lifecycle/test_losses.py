"""The record of losses adds up, is bounded, and is stored in the catalog."""

from forebay.lifecycle import catalog_file, losses
from forebay.lifecycle.catalog import Catalog
from forebay.lifecycle.losses import MAX_NAMED, MESSAGES_LOST, Loss, merged

SERVICE = ("Store", "shop", "main")
ORDERS = Loss(MESSAGES_LOST, "orders", "StoreQueue", messages=2, records=1)


def test_losses_of_one_queue_add_up():
    assert merged(merged((), [ORDERS], 5), [ORDERS], 7) == (Loss(MESSAGES_LOST, "orders", "StoreQueue", 4, 2, 7),)


def test_losses_of_many_queues_are_counted_in_a_bounded_record():
    record = merged((), (Loss(MESSAGES_LOST, f"job-{number}", messages=1) for number in range(500)), 0)
    assert (len(record), sum(loss.messages for loss in record)) == (MAX_NAMED + 1, 500)


def test_loss_of_a_declared_queue_degrades_the_service_and_names_the_queue():
    resource, declared = losses.degradations([ORDERS, Loss(MESSAGES_LOST, "jobs", messages=3)])
    assert (resource.kind, resource.name, declared.kind) == ("StoreQueue", "orders", "")
    assert declared.message.startswith("queue 'jobs': 3 messages could not be read")


def test_metrics_count_messages_and_records():
    values = {sample.name: sample.value for family in losses.collect([ORDERS]) for sample in family.samples}
    assert values == {"forebay_lost_messages": 2, "forebay_lost_records": 1}


def test_catalog_keeps_the_losses(tmp_path):
    catalog = Catalog(*SERVICE, losses=(ORDERS,))
    catalog_file.write(tmp_path, catalog_file.CatalogEncoder().encode(catalog))
    assert catalog_file.read(tmp_path, SERVICE) == catalog
