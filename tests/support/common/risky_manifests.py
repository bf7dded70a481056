"""Manifests whose defaults can lose or stop messages, and the warnings about them."""

from forebay.api import Manifests
from forebay.api.manifests import read_object
from forebay.api.v1alpha1 import API_VERSION
from forebay.hosting.risky_settings import cluster_risks

MAIN = {"name": "main"}
BUCKET = {"location": "s3://backups/main", "objectStorage": {"secretRef": MAIN}}


def manifest(kind, name="main", **spec):
    return {"apiVersion": API_VERSION, "kind": kind, "metadata": {"name": name}, "spec": spec}


def queue(name="jobs", **spec):
    return manifest("StoreQueue", name, storeRef=MAIN, **spec)


def policy(**spec):
    return manifest("StorePolicy", storeRef=MAIN, pattern=".", **spec)


def outfeed(*backlogs, **spec):
    peers = [
        manifest("Peerfeed", f"peer-{number}", outfeedRef=MAIN, hosts=["news.example"], **backlog)
        for number, backlog in enumerate(backlogs)
    ]
    return [manifest("Outfeed", spillRef=MAIN, **spec), *peers]


def shovel(source, **destination):
    store = MAIN | destination
    dead_letter = store if "queue" in store else store | {"address": "failed"}
    source = {"store": MAIN | {"queue": source}}
    return manifest("Shovel", source=source, destination={"store": store}, deadLetter=dead_letter)


def archive(**fields):
    target = {"kind": "Store", **MAIN}
    return manifest("Compaction", job="archive", targetRef=target, output="/lake", archive={"queues": ["a"], **fields})


def backup(**spec):
    return manifest("ScheduledBackup", targetRef={"kind": "Store", **MAIN}, schedule="0 3 * * *", **BUCKET, **spec)


def risky_store(name="main", **spec):
    """Return a Store that is warned about `minInSyncReplicas`."""
    return manifest("Store", name, mirrors=1, **spec)


def risks(values):
    parsed = [read_object(value) for value in values]
    assert [each.violations for each in parsed if each.violations] == []
    return cluster_risks(Manifests(tuple(each.resource for each in parsed)))


COMPANY = {"secretRef": MAIN}
SERVICES = [*map(manifest, ("Store", "Router", "Announcer", "ConduitNode")), *outfeed(), shovel("jobs", queue="done")]
REPLACED = {"tls": COMPANY, "serverNames": ["mq.example.com"]}
CASES = [
    *(([each | {"spec": each["spec"] | REPLACED}], ["serverNames"]) for each in SERVICES),
    ([manifest("Store", tls=COMPANY)], []),
    ([manifest("Store", tls=COMPANY | {"trustClients": False}, serverNames=["mq.example.com"])], []),
    ([manifest("Store", mirrors=2)], []),
    ([manifest("Store", mirrors=1, minInSyncReplicas=1)], []),
    ([manifest("Store", restoreFrom=BUCKET | {"allowEmpty": True})], ["restoreFrom.allowEmpty"]),
    ([manifest("Store", restoreFrom=BUCKET)], []),
    ([queue(maxLength=5, deliveryLimit=3), policy(maxLength=5, deliveryLimit=3)], []),
    (outfeed({}, {}), []),
    (outfeed(restoreFrom=BUCKET | {"allowEmpty": True}), ["restoreFrom.allowEmpty"]),
    ([shovel("shop::orders")], []),
    ([archive()], []),
    ([backup()], []),
    ([manifest("Store", mirrors=1)], ["minInSyncReplicas"]),
    ([manifest("Store", listeners={"ws": {}})], []),
    ([manifest("ConduitNode"), manifest("Announcer")], []),
]
"""Manifests, and the fields that they are warned about."""
